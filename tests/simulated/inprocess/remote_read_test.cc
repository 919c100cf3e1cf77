// Tests reads through a member that the layout does not assign the blob to, and the extra copies that they leave.
#include <algorithm>
#include <set>
#include <span>

#include "base/io/peer_deadline.h"
#include "catalog/placement/placement.h"
#include "host/node/testing/test_cluster.h"

namespace hansa::registry::testing::remote_read_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t remote_layer_size = 3'000'000;

class RemoteRead : public ::testing::Test {
 protected:
  RemoteRead() {
    fixture.set_layout(ids, 2, 2);
    fixture.settle();
    content = push_elsewhere(remote_layer_size);
    stored_on = placed(content);
    wanted = digest(content);
  }
  std::vector<std::string> placed(const std::string& blob) {
    return catalog::Placement(fixture.shared.now().layout().value()->record).members_of(digest(blob));
  }
  // Pushes a new blob that is not assigned to n1, and stores it on both of its members.
  std::string push_elsewhere(std::size_t size) {
    std::string blob(size, '\0');
    for (std::size_t i = 0; i < size; ++i) blob[i] = static_cast<char>(i % 251);
    do {
      blob[0] = ++variant;
    } while (std::ranges::count(placed(blob), "n1") > 0);
    for (const std::string& id : placed(blob)) {
      EXPECT_TRUE(fixture[id].run(fixture[id].blobs->put(digest(blob), blob)));
    }
    EXPECT_TRUE(fixture[placed(blob)[0]].push_blob("team/app", blob));
    // The upload may have been relayed to any member.
    for (const std::string& id : ids) {
      if (std::ranges::count(placed(blob), id) > 0) continue;
      EXPECT_TRUE(fixture[id].run(fixture[id].blobs->drop(digest(blob), [] { return true; })));
    }
    fixture.shared.world.run_for(std::chrono::seconds(2));
    return blob;
  }
  void restart_with(cluster::ExtraCopySettings copies) {
    fixture.stop("n1", false);
    entry.extra_copies = copies;
    entry.start();
    fixture.settle();
  }
  std::shared_ptr<blob::BlobReader> open(std::uint64_t offset, std::uint64_t length) {
    BlobPull pull;
    pull.offset = offset;
    pull.length = length;
    return entry.get_blob("team/app", wanted, pull).value().reader;
  }
  std::string read(blob::BlobReader& reader, std::uint64_t offset, std::size_t length) {
    std::string bytes(std::min<std::uint64_t>(length, reader.size() - std::min(reader.size(), offset)), '\0');
    for (std::size_t at = 0; at < bytes.size();) {
      const auto count = entry.run(reader.read(offset + at, std::as_writable_bytes(std::span(bytes)).subspan(at)));
      if (!count) return std::string(to_string(count.error().code));
      at += *count;
    }
    return bytes;
  }

  const std::vector<std::string> ids{"n1", "n2", "n3", "n4", "n5"};
  TestCluster fixture{5};
  Member& entry = fixture["n1"];
  char variant = 0;
  std::string content;
  std::vector<std::string> stored_on;
  oci::Digest wanted;
};

TEST_F(RemoteRead, CopyServesLaterPullsAndExpiresWithoutEnteringTheStore) {
  restart_with({.idle_time = std::chrono::seconds(4)});
  for (int i = 0; i < 5; ++i) {
    EXPECT_TRUE(entry.pull_blob("team/app", wanted) == content);
    fixture.shared.world.run_for(std::chrono::milliseconds(1500));
  }
  EXPECT_EQ(entry.remote->received_bytes(), content.size());
  EXPECT_FALSE(entry.has_file(wanted));
  fixture.shared.world.run_for(std::chrono::seconds(5));
  EXPECT_EQ(entry.remote->copy_bytes(), 0U);
}

TEST_F(RemoteRead, CopiesStayWithinTheirLimitAndLargerBlobsPassThrough) {
  const std::vector<std::string> blobs{push_elsewhere(900'000), push_elsewhere(900'000), push_elsewhere(900'000),
                                       content};
  restart_with({.max_bytes = 2'000'000});
  for (const std::string& blob : blobs) {
    EXPECT_TRUE(entry.pull_blob("team/app", digest(blob)) == blob);
    EXPECT_FALSE(entry.has_file(digest(blob)));
    EXPECT_LE(entry.remote->copy_bytes(), 2'000'000U);
  }
  EXPECT_GT(entry.remote->copy_bytes(), 1'800'000U);
}

TEST_F(RemoteRead, RangeTransfersOnlyItsBytesAndFurtherRangesWork) {
  const auto reader = open(2'000'000, 1000);
  EXPECT_EQ(read(*reader, 2'000'000, 1000), content.substr(2'000'000, 1000));
  EXPECT_EQ(entry.remote->received_bytes(), 1000U);
  EXPECT_EQ(read(*reader, 7, 100), content.substr(7, 100));
  EXPECT_EQ(open(remote_layer_size + 1, 10)->size(), remote_layer_size);
  EXPECT_EQ(entry.remote->copy_bytes(), 0U);
}

TEST_F(RemoteRead, StreamContinuesFromAnotherReplicaWhenItsSourceStops) {
  restart_with({.max_bytes = 0});
  const auto reader = open(0, remote_layer_size);
  EXPECT_EQ(read(*reader, 0, 1000), content.substr(0, 1000));
  fixture.stop(stored_on[fixture[stored_on[0]].replication->chains().served_whole() > 0 ? 0 : 1], false);
  EXPECT_TRUE(read(*reader, 1000, remote_layer_size) == content.substr(1000));
}

// A pusher skips the upload after a 200, and a mount makes the same promise.
TEST_F(RemoteRead, PusherIsToldOnlyOfReplicasAndMovesNoData) {
  const auto head = [this] { return entry.run(entry.registry->head_blob(entry.alice(), name("team/app"), wanted)); };
  EXPECT_TRUE(head());
  EXPECT_EQ(entry.remote->received_bytes(), 0U);
  EXPECT_FALSE(entry.has_file(wanted));
  EXPECT_TRUE(entry.pull_blob("team/app", wanted) == content);
  for (const std::string& id : stored_on) fixture.stop(id);
  EXPECT_TRUE(entry.pull_blob("team/app", wanted) == content) << "from the extra copy";
  EXPECT_FALSE(head());
}

TEST_F(RemoteRead, PushersShareAQuestionForASecond) {
  const auto head = [this] { return entry.run(entry.registry->head_blob(entry.alice(), name("team/app"), wanted)); };
  for (const std::string& id : stored_on) fixture[id].asked.clear();
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(head());
  EXPECT_EQ(fixture[stored_on[0]].asked["blob.get"] + fixture[stored_on[1]].asked["blob.get"], 1);
  for (const std::string& id : stored_on)
    EXPECT_TRUE(fixture[id].run(fixture[id].blobs->drop(wanted, [] { return true; })));
  fixture.shared.world.run_for(cluster::replica_answer_lifetime);
  EXPECT_FALSE(head());
}

TEST_F(RemoteRead, BlobWithoutLiveReplicaIsUnavailableAndNotMissing) {
  for (const std::string& id : stored_on) fixture.stop(id);
  EXPECT_EQ(entry.pull_blob("team/app", wanted), to_string(ErrorCode::unavailable));
}

TEST_F(RemoteRead, RedirectsGoToReplicasUntilTheBlobIsHot) {
  for (const std::string& id : ids) fixture.publish_watermark(id);
  entry.start_probes();
  fixture.shared.world.run_for(std::chrono::seconds(3));
  const auto servers_of = [this](int pulls) {
    std::set<std::string> servers;
    BlobPull pull;
    pull.may_redirect = true;
    for (int i = 0; i < pulls; ++i) {
      const auto target = entry.get_blob("team/app", wanted, pull).value().elsewhere;
      servers.insert(target ? target->url.substr(7, 2) : "n1");
    }
    return servers;
  };
  const std::set<std::string> replicas(stored_on.begin(), stored_on.end());
  EXPECT_TRUE(std::ranges::includes(replicas, servers_of(3)));
  EXPECT_EQ(servers_of(30).size(), ids.size());
  fixture.shared.world.run_for(cluster::demand_half_life * 6);
  EXPECT_TRUE(std::ranges::includes(replicas, servers_of(3)));
}

TEST_F(RemoteRead, HotBlobIsCopiedOnceOverSeveralConnectionsOnAFullLink) {
  entry.set_backlog(remote_layer_size, true);
  fixture.network.set_rate(io::NodeId("n1"), 500'000);
  std::vector<std::shared_ptr<blob::BlobReader>> readers;
  while (readers.size() < 6) readers.push_back(open(0, remote_layer_size));
  for (const auto& reader : readers) EXPECT_TRUE(entry.run(Member::read_all(reader)) == content);
  EXPECT_GT(fixture[stored_on[0]].asked["blob.get"] + fixture[stored_on[1]].asked["blob.get"], 8);
  EXPECT_EQ(entry.remote->received_bytes(), content.size());
}

TEST_F(RemoteRead, FurtherRangeMayLieBeforeTheEndOfABlobThatPassesThrough) {
  restart_with({.max_bytes = 0});
  BlobPull pull;
  pull.further = {{5, 6}};
  const auto reader = entry.get_blob("team/app", wanted, pull).value().reader;
  EXPECT_TRUE(read(*reader, 0, remote_layer_size) == content);
  EXPECT_EQ(read(*reader, 5, 6), content.substr(5, 6));
}

TEST_F(RemoteRead, LaterPiecesOfAPullFollowItsCopy) {
  fixture.network.set_rate(io::NodeId("n1"), 500'000);
  const auto first = open(0, remote_layer_size);
  for (const std::uint64_t offset : {1'000'000U, 2'000'000U}) {
    EXPECT_EQ(read(*open(offset, std::numeric_limits<std::uint64_t>::max()), offset, 1), content.substr(offset, 1));
  }
  EXPECT_TRUE(entry.run(Member::read_all(first)) == content);
  EXPECT_EQ(entry.remote->received_bytes(), content.size());
}

TEST_F(RemoteRead, ReaderWaitsUntilABusyReplicaCanServeIt) {
  restart_with({.max_bytes = 0});
  std::vector<std::shared_ptr<blob::BlobReader>> others;
  while (others.size() < 2 * entry.replication_options.max_serves) others.push_back(open(1, remote_layer_size));
  const auto waiting = open(1, remote_layer_size);
  entry.executor.start_timer(1min, [&others] { others.clear(); });
  EXPECT_TRUE(read(*waiting, 1, remote_layer_size) == content.substr(1));
  EXPECT_TRUE(others.empty());
}

TEST_F(RemoteRead, ReaderFailsIfTheQueuesOfAllReplicasAreStuck) {
  restart_with({.max_bytes = 0});
  std::vector<std::shared_ptr<blob::BlobReader>> others;
  while (others.size() < 2 * entry.replication_options.max_serves) others.push_back(open(1, remote_layer_size));
  EXPECT_EQ(read(*open(1, remote_layer_size), 1, 1), "unavailable");
}

TEST_F(RemoteRead, LateReplicasAreAwaitedOnlyWhileTheyAnswerHeartbeats) {
  for (const std::string& id : stored_on) fixture[id].executor.pause(3 * io::peer_deadline);
  EXPECT_EQ(entry.pull_blob("team/app", wanted), "unavailable");
  fixture.shared.world.run_for(3 * io::peer_deadline);

  const io::Duration until = fixture.shared.world.now() + 3 * io::peer_deadline;
  for (const std::string& id : stored_on) {
    Member& member = fixture[id];
    member.peer->serve(
        [this, &member, until](io::NodeId from, io::PeerRequest request) -> io::Task<Result<io::PeerResponse>> {
          const io::Duration left = until - fixture.shared.world.now();
          if (request.verb != "ping" && left > 0s) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(left));
          co_return co_await member.dispatch.handle(std::move(from), std::move(request));
        });
  }
  EXPECT_TRUE(entry.pull_blob("team/app", wanted) == content);
  EXPECT_GE(fixture.shared.world.now(), until);
}

}  // namespace
}  // namespace hansa::registry::testing::remote_read_test
