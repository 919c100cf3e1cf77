// The limits on running work: they cannot deadlock, and one upstream cannot use up those of another.
#include <deque>

#include "cluster/routing/choose.h"
#include "extensions/mirror/blobs/passed_blobs.h"
#include "extensions/mirror/images/mirrored_manifests.h"
#include "extensions/mirror/shared_calls.h"
#include "extensions/mirror/testing/mirror_fixture.h"

namespace hansa::mirror::testing::limits_test {
namespace {

constexpr std::size_t download_permits = 256;

// A base class, because the downloads must outlive the world, which ends them.
struct Clients {
  std::deque<Download> clients;
};

// "hung.example" serves the repositories below "hung/", and `hub` those below "good/".
class MirrorLimits : public ::testing::Test, public Clients, public MirrorWorld {
 public:
  MirrorLimits() : MirrorWorld(Plane::local_disk) {
    configure(Upstreams{make_upstream(hung, {.on_demand = true, .content = {{.prefix = "hung/**"}}}),
                        make_upstream(hub, {.on_demand = true, .content = {{.prefix = "good/**"}}})});
    hung->piece_delay = std::chrono::hours(1);
  }

  void begin_pull(std::string repository, std::string tag) {
    spawn(pull_unawaited(std::move(repository), std::move(tag)));
  }
  void expect_hub_to_work() {
    const std::string body = publish(*hub, "good/app", {"v1"}, {"layer"});
    ASSERT_EQ(pull("good/app", "v1"), body);
    EXPECT_TRUE(completes("good/app", body));
  }

  std::shared_ptr<MemoryUpstream> hung = std::make_shared<MemoryUpstream>("hung.example");

 private:
  io::Task<void> pull_unawaited(std::string repository, std::string tag) {
    [[maybe_unused]] const auto ignored =
        co_await registry().get_manifest(as("bob"), name(repository), ref(std::string_view(tag)));
  }
};

TEST_F(MirrorLimits, HungManifestRequestsDoNotBlockAnotherUpstream) {
  hung->latency = std::chrono::hours(1);
  for (std::size_t i = 0; i < max_shared_calls; ++i) begin_pull("hung/app", "v" + std::to_string(i));
  world().run_for(std::chrono::seconds(1));
  EXPECT_EQ(pull("hung/app", "more"), "too_many");
  expect_hub_to_work();
}

TEST_F(MirrorLimits, HungDownloadsAndCompletionsDoNotBlockAnotherUpstream) {
  for (int i = 0; i < 8; ++i) {
    const std::string body = publish(*hung, "hung/app", {}, {std::to_string(i)});
    ASSERT_EQ(pull("hung/app", digest(body).text()), body);
  }
  hung->latency = std::chrono::hours(1);
  for (std::size_t i = 0; i < download_permits; ++i) {
    begin_download("hung/app", "blob " + std::to_string(i), clients.emplace_back());
  }
  world().run_for(std::chrono::seconds(1));
  expect_hub_to_work();
}

TEST_F(MirrorLimits, LargeManifestsWaitInMemoryOnlyWithinABudget) {
  const std::string padding(max_held_manifest_bytes / 5, ' ');
  const std::string body = publish(*hung, "hung/app", {"a", "b", "c", "d", "e"}, {"layer"}, padding);
  hung->piece_delay = std::chrono::seconds(20);
  for (const char* tag : {"a", "b", "c", "d"}) begin_pull("hung/app", tag);
  world().run_for(std::chrono::seconds(1));
  EXPECT_TRUE(pull("hung/app", "e") == "unavailable");
  ASSERT_TRUE(completes("hung/app", body));
  world().run_for(std::chrono::seconds(1));
  EXPECT_TRUE(pull("hung/app", "e") == body);
}

TEST_F(MirrorLimits, BeyondTheTotalOfIncompleteRecordsAPullWaitsForItsBlobs) {
  hung->background_delay = std::chrono::hours(1);
  const std::string body = image("{}", {"layer"});
  for (std::size_t i = 0; i < max_incomplete_in_total; ++i) {
    const std::string repository = "hung/" + std::to_string(i);
    hung->add_manifest(repository, body);
    ASSERT_EQ(pull(repository, digest(body).text()), body);
  }
  hub->piece_delay = std::chrono::seconds(1);
  publish(*hub, "good/app", {"v1"}, {"layer"});
  ASSERT_EQ(pull("good/app", "v1"), body);
  EXPECT_TRUE(is_complete("good/app", body));
}

TEST_F(MirrorLimits, TheResponseBeginsWhileADeclaredBlobWaits) {
  const std::string body = publish(*hub, "good/app", {"v1"}, {"layer"});
  hub->piece_delay = std::chrono::seconds(35);
  ASSERT_EQ(pull("good/app", "v1"), body);
  const auto content = run(registry().get_blob(as("bob"), name("good/app"), digest("layer"), {})).value();
  EXPECT_EQ(content.head.size, 5U);
  EXPECT_EQ(hub->sent_bytes, 0U);
  std::vector<std::byte> bytes(5);
  ASSERT_EQ(run(content.reader->read(0, bytes)).value(), 5U);
  EXPECT_EQ(as_text(bytes), "layer");
  EXPECT_LE(hub->sent_bytes, 7U) << "the layer and the config, once each";
}

TEST(MirrorLimitsOnABucket, BlobsThatCannotBeStoredWaitForTheirTurn) {
  std::deque<Download> clients(max_passed_blobs + 20);
  MirrorWorld fixture(Plane::bucket);
  for (std::size_t i = 0; i < 3; ++i) {
    fixture.node(i).stop();
    (*fixture.buckets)[MirrorWorld::id_of(i)].cache.max_bytes = 0;
    fixture.node(i).start();
  }
  fixture.hub->add_blob("app", "layer");
  fixture.hub->piece_delay = std::chrono::seconds(1);
  for (Download& client : clients) fixture.begin_download("app", "layer", client);
  fixture.world().run_for(std::chrono::seconds(20));
  EXPECT_EQ(std::ranges::count(clients, std::string("layer"), &Download::bytes), std::ssize(clients));
}

TEST(MirrorLimitsInACluster, NodesThatStreamFromEachOtherDoNotDeadlock) {
  std::deque<Download> clients;
  MirrorWorld fixture(Plane::replicated_disks);
  std::vector<cluster::Source> members;
  for (std::size_t i = 0; i < 3; ++i) members.push_back({.id = io::NodeId(MirrorWorld::id_of(i))});
  // Each of two nodes asks for blobs that the other owns. The upstream lacks them, which keeps the test cheap.
  for (std::size_t at = 0; at < 2; ++at) {
    for (int i = 0; clients.size() < (at + 1) * download_permits; ++i) {
      const std::string blob = std::to_string(i);
      if (*cluster::choose_source(members, cluster::source_key(digest(blob), 0), 0) != 1 - at) continue;
      fixture.begin_download("app", blob, clients.emplace_back(), at);
    }
  }
  fixture.world().run_for(std::chrono::seconds(10));
  EXPECT_EQ(std::ranges::count(clients, std::string("not_found"), &Download::outcome), std::ssize(clients));
}

TEST(MirrorLimitsInACluster, AClientDoesNotWaitForTheDelaysOfABackgroundRequest) {
  Download client;
  MirrorWorld fixture(Plane::replicated_disks);
  fixture.hub->background_delay = std::chrono::minutes(5);
  const std::string body = MirrorWorld::publish(*fixture.hub, "app", {"v1"}, {"layer"});
  ASSERT_EQ(fixture.pull("app", "v1"), body);
  fixture.world().run_for(std::chrono::seconds(3));
  ASSERT_EQ(fixture.hub->sent_bytes, 0U);
  fixture.begin_download("app", "layer", client, 1);
  fixture.world().run_for(std::chrono::seconds(2));
  EXPECT_EQ(client.bytes, "layer");
}

}  // namespace
}  // namespace hansa::mirror::testing::limits_test
