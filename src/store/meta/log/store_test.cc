// Tests commits, barriers, leases and peers of log::Store under faults.
#include <gmock/gmock.h>

#include <algorithm>
#include <list>

#include "base/crypto/digest.h"
#include "store/meta/log/frame.h"
#include "store/meta/log/testing/log_cluster.h"

namespace hansa::meta::log::testing::store_test {
namespace {

using ::testing::HasSubstr;

class LogStoreTest : public LogCluster {
 protected:
  void SetUp() override {
    ASSERT_TRUE(a.start());
    ASSERT_TRUE(b.start());
    a.get("k");
  }
  using Requests = std::map<std::string, std::size_t>;
};

TEST_F(LogStoreTest, ACommitCostsOneCreateAndOneReadAndABarrierTwoReads) {
  bucket.requests.clear();
  a.put("k", "1");
  EXPECT_EQ(bucket.requests, (Requests{{"create", 1}, {"get", 1}}));
  bucket.requests.clear();
  const io::Duration began = world.now();
  a.get("k");
  EXPECT_EQ(bucket.requests, (Requests{{"get", 2}}));
  EXPECT_EQ(world.now() - began, 2 * a.items.latency);
}

TEST_F(LogStoreTest, ConcurrentCommitsShareEntriesOfLimitedSize) {
  const std::uint64_t before = a.store->status().entry;
  std::list<BackgroundCommit> commits;
  for (int i = 0; i < 30; ++i) commits.emplace_back(a, put_commit(std::to_string(i), std::string(30 * KiB, 'x')));
  for (auto& commit : commits) EXPECT_EQ(commit.wait().value().status, CommitStatus::committed);
  EXPECT_THAT(a.store->status().entry - before, ::testing::AnyOf(3U, 4U));
}

TEST_F(LogStoreTest, AnIdleNodeWritesEvery45SecondsAndUnusedLeasesCostNothing) {
  bucket.requests.clear();
  for (int i = 0; i < 60; ++i) {
    a.lease();
    world.run_for(5s);
  }
  EXPECT_LE(bucket.requests["create"] + bucket.requests["put"], 2U * (7U + 5U)) << "renewals and checks of the store";
  EXPECT_EQ(a.store->status().node_leases, 2U);
}

TEST_F(LogStoreTest, ALostAnswerKeepsTheOutcomeOfTheFirstCopy) {
  a.items.next_create = [this](ItemName name, io::SharedBytes value) -> io::Task<Result<void>> {
    HANSA_CO_RETURN_IF_ERROR(co_await a.items.real.create(name, value));
    co_return make_error(ErrorCode::exists, "a retry in a proxy met the first write");
  };
  EXPECT_EQ(a.commit(put_commit("k", "1", {{"k", 0}})), CommitStatus::committed);
  EXPECT_EQ(b.get("k").version, 1U);
}

TEST_F(LogStoreTest, ARefusalOfAnEmptySlotIsFollowedByTheSameBytes) {
  io::SharedBytes refused;
  a.items.next_create = [&refused](ItemName, io::SharedBytes value) -> io::Task<Result<void>> {
    refused = value;
    co_return make_error(ErrorCode::exists, "a concurrent write, which then failed");
  };
  a.put("k", "1");
  EXPECT_EQ(*bucket.objects.at(key_of(Series::entry, a.store->status().entry)), *refused);
}

TEST_F(LogStoreTest, AWriteThatArrivesAfterAnUnknownOutcomeIsAppliedOnce) {
  std::pair<ItemName, io::SharedBytes> late;
  a.items.next_create = [&](ItemName name, io::SharedBytes value) -> io::Task<Result<void>> {
    late = {name, value};
    a.items.outage = ErrorCode::unavailable;
    co_return make_error(ErrorCode::timeout, "no answer");
  };
  const Commit commit = put_commit("k", "1", {{"k", 0}});
  EXPECT_EQ(a.commit(commit), CommitStatus::unknown);
  ASSERT_TRUE(a.run(a.items.real.create(late.first, late.second)));
  a.items.outage.reset();
  world.run_for(3s);
  EXPECT_EQ(a.commit(commit), CommitStatus::conflict);
  EXPECT_EQ(b.get("k").version, 1U);
}

TEST_F(LogStoreTest, ASlowReadIsRepeated) {
  a.items.before_next_get = [] { return io::sleep_for(3s); };
  const io::Duration began = world.now();
  a.get("k");
  EXPECT_LT(world.now() - began, 300ms);
}

TEST_F(LogStoreTest, ASlowCreateIsRepeatedAndItsLateCopyChangesNothingEvenAfterATrim) {
  std::pair<ItemName, io::SharedBytes> late;
  a.items.next_create = [&late](ItemName name, io::SharedBytes value) {
    late = {name, value};
    return io::sleep_for(1h);
  };
  const io::Duration began = world.now();
  a.put("k", "old");
  EXPECT_LT(world.now() - began, 300ms);
  const std::string key = key_of(Series::entry, late.first.number);
  EXPECT_EQ(*bucket.objects.at(key), *late.second);
  b.executor.pause(3h);
  a.put("k", "new");
  trim(a);
  world.run_for(2h);
  ASSERT_TRUE(a.run(a.items.real.create(late.first, late.second)));
  world.run_for(1h + 10s);
  EXPECT_EQ(b.get("k").value, "new");
  EXPECT_EQ(b.get("k").version, 2U);
}

TEST_F(LogStoreTest, ASecondCopyThatIsRefusedReadsWhoseEntryIsStored) {
  a.items.next_create = [this](ItemName name, io::SharedBytes value) -> io::Task<Result<void>> {
    HANSA_CO_RETURN_IF_ERROR(co_await a.items.real.create(name, value));
    co_return co_await io::sleep_for(1h);
  };
  const io::Duration began = world.now();
  EXPECT_EQ(a.commit(put_commit("k", "1", {{"k", 0}})), CommitStatus::committed);
  a.items.next_create = [](ItemName, io::SharedBytes) { return io::sleep_for(1h); };
  BackgroundCommit loser(a, put_commit("contested", "a", {{"contested", 0}}));
  b.put("contested", "b");
  EXPECT_EQ(loser.wait().value().status, CommitStatus::conflict);
  EXPECT_LT(world.now() - began, 1s);
}

TEST_F(LogStoreTest, CallersThatReturnAtAlmostTheSameTimeShareAnEntryAndALoneOneDoesNotWait) {
  a.items.latency = 30ms;
  const auto entries_for_three_commits = [this] {
    const std::uint64_t before = a.store->status().entry;
    std::list<BackgroundCommit> commits;
    for (int i = 0; i < 3; ++i, world.run_for(2ms)) commits.emplace_back(a, put_commit(std::to_string(i), "x"));
    commits.clear();
    return a.store->status().entry - before;
  };
  EXPECT_EQ(entries_for_three_commits(), 2U);
  EXPECT_EQ(entries_for_three_commits(), 1U);
  for (int i = 0; i < 4; ++i) a.put("k", "x");
  const io::Duration began = world.now();
  a.put("k", "x");
  EXPECT_LT(world.now() - began, 2 * a.items.latency + 5ms);  // The wait would take 10 ms.
}

TEST_F(LogCluster, ALargeCheckpointIsReadInRanges) {
  a.options.checkpoint_part_bytes = 2 * MiB;
  ASSERT_TRUE(a.start());
  sim::SimRandom random(world.random("values"));
  std::map<std::string, std::string> values;  // Compression halves them.
  for (const char* key : {"a", "b", "c", "d", "e"}) a.put(key, values[key] = random.hex(125 * KiB));
  a.checkpoint();
  int reads = 0;
  bucket.before = [&reads](std::string, std::string key) -> io::Task<Result<void>> {
    if (key.contains("/part-")) ++reads;
    co_return {};
  };
  ASSERT_TRUE(b.start());
  EXPECT_EQ(reads, 3);
  for (const auto& [key, value] : values) EXPECT_TRUE(b.get(key).value == value);
  bucket.before = nullptr;
}

TEST_F(LogStoreTest, CallsFailFastDuringAnOutageWhileSnapshotsWork) {
  a.put("k", "1");
  for (const ErrorCode code : {ErrorCode::denied, ErrorCode::unavailable, ErrorCode::timeout}) {
    a.items.outage = code;
    io::Duration began = world.now();
    EXPECT_EQ(a.run(a.store->barrier()).error().code, ErrorCode::unavailable);
    EXPECT_LE(world.now() - began, a.options.timings.barrier_deadline);
    world.run_for(2s);
    began = world.now();
    EXPECT_EQ(a.run(a.store->barrier()).error().code, ErrorCode::unavailable);
    EXPECT_EQ(a.run(a.store->commit(put_commit("k", "2"))).error().code, ErrorCode::unavailable);
    EXPECT_EQ(world.now(), began);
    EXPECT_FALSE(a.store->health().reachable);
    EXPECT_EQ(a.peek("k").value, "1");
    a.items.outage.reset();
    world.run_for(8s);
    EXPECT_TRUE(a.store->health().reachable);
    a.put("other", "x");
  }
}

TEST_F(LogStoreTest, AFetchOfCredentialsThatOutlastsAReadEndsTheOutage) {
  a.items.credential_fetch = 25s;
  EXPECT_FALSE(a.run(a.store->barrier()));
  world.run_for(32s);
  EXPECT_TRUE(a.store->health().reachable);
  a.put("k", "1");
}

TEST_F(LogStoreTest, AThrottledNodeCatchesUp) {
  b.items.entry_reads_per_failure = 10;
  for (int i = 0; i < 100; ++i) a.put("k", "x");
  world.run_for(30s);
  EXPECT_EQ(b.peek("k").version, 100U);
}

TEST_F(LogStoreTest, TheViewFollowsOtherNodesByPolling) {
  std::vector<Revision> seen;
  const auto subscription = b.store->follow(0, [&seen](const ChangeSet& set) { seen.push_back(set.revision); }).value();
  a.put("k", "1");
  a.put("k", "2");
  world.run_for(6s);
  EXPECT_EQ(seen, (std::vector<Revision>{1, 2}));
}

TEST_F(LogStoreTest, ThePreferredWriterAppendsForAllAndSendsThemItsEntries) {
  ASSERT_TRUE(c.start());
  for (TestNode* node : {&a, &b}) node->get("k");
  connect();
  const LogStatus sender = b.store->status();
  const LogStatus third = c.store->status();
  b.put("k", "1");
  world.run_for(100ms);
  EXPECT_EQ(c.peek("k").value, "1");
  EXPECT_EQ(b.store->status().creates + b.store->status().reads, sender.creates + sender.reads);
  EXPECT_EQ(c.store->status().reads, third.reads);
}

TEST_F(LogStoreTest, AFallbackAfterALostAnswerOfTheWriterDoesNotApplyTheBatchAgain) {
  a.peer = std::make_unique<sim::SimPeer>(network, a.id, a.executor);
  a.peer->serve([this](io::NodeId, io::PeerRequest request) -> io::Task<Result<io::PeerResponse>> {
    auto response = co_await a.store->handle_peer(request);
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(1h));
    co_return response;
  });
  b.peer = std::make_unique<sim::SimPeer>(network, b.id, b.executor);
  b.store->set_peers({.network = b.peer.get(),
                      .self = b.id,
                      .ranked = [this] { return std::vector{a.id, b.id}; },
                      .records = &b.records});
  BackgroundCommit commit(b, put_commit("k", "old", {{"k", 0}}));
  world.run_for(1s);
  ASSERT_EQ(a.peek("k").value, "old");
  a.put("k", "new");
  EXPECT_EQ(commit.wait().value().status, CommitStatus::committed);
  EXPECT_EQ(b.get("k").value, "new");
  EXPECT_EQ(b.records.of(a.id).penalty.causes, std::set{io::PeerCause::failed_writer});
  const io::Duration began = world.now();
  b.put("k", "newer");
  EXPECT_LT(world.now() - began, 1s) << "the silent writer is avoided";
}

// An attacker on the network path can replace bodies, but not the signed arguments and results.
class AlteredPeerBodies : public LogStoreTest {
 protected:
  // Makes `a` the preferred writer of `b`. Its entries reach `b` only in responses.
  void route_through(io::PeerNetwork::Handler handler) {
    a.peer = std::make_unique<sim::SimPeer>(network, a.id, a.executor);
    a.peer->serve(std::move(handler));
    b.peer = std::make_unique<sim::SimPeer>(network, b.id, b.executor);
    b.store->set_peers({.network = b.peer.get(),
                        .self = b.id,
                        .ranked = [this] { return std::vector{a.id, b.id}; },
                        .records = &b.records});
  }
  static std::string forge(std::string bytes) { return bytes.replace(bytes.find("honest"), 6, "forged"); }

  int altered = 0;
};

TEST_F(AlteredPeerBodies, BatchIsNotAppended) {
  route_through([this](io::NodeId, io::PeerRequest request) -> io::Task<Result<io::PeerResponse>> {
    HANSA_CO_TRY(const std::string body, co_await io::read_to_end(request.body, max_peer_body_bytes));
    request.body = std::make_shared<io::BufferedSource>(forge(body));
    ++altered;
    co_return co_await a.store->handle_peer(request);
  });
  b.put("k", "honest");
  EXPECT_EQ(altered, 1);
  EXPECT_EQ(a.get("k").value, "honest");
}

TEST_F(AlteredPeerBodies, EntryIsNotApplied) {
  route_through([this](io::NodeId, io::PeerRequest request) -> io::Task<Result<io::PeerResponse>> {
    HANSA_CO_TRY(io::PeerResponse response, co_await a.store->handle_peer(request));
    if (request.verb != append_verb) co_return response;
    HANSA_CO_TRY(const std::string body, co_await io::read_to_end(response.body, max_peer_body_bytes));
    Decoder in(body);
    std::vector<std::string> entries;
    in.repeat([&] { entries.push_back(in.text()); });
    // The checksum at the end of an entry has no key, so the attacker can compute it.
    const std::string content = forge(entries.back().substr(0, entries.back().size() - crypto::sha256_bytes));
    entries.back() = content + crypto::sha256(content);
    Encoder out;
    out.count(entries.size());
    for (const std::string& entry : entries) out.text(entry);
    response.body = std::make_shared<io::BufferedSource>(out.take());
    ++altered;
    co_return response;
  });
  b.put("k", "honest");
  EXPECT_EQ(altered, 1);
  EXPECT_EQ(b.peek("k").value, "honest");
}

io::Task<void> commit_until(TestNode* node, const bool* done) {
  while (!*done) EXPECT_TRUE(co_await node->store->commit(put_commit("busy", "x")));
}

TEST_F(LogStoreTest, ANodeWithoutPeersCommitsBesideAWriterThatNeverRests) {
  a.items.latency = b.items.latency = 20ms;
  bool done = false;
  io::TaskScope scope(a.executor);
  scope.spawn("busy", commit_until(&a, &done));
  world.run_for(200ms);
  b.put("k", "1");
  done = true;
  world.run_until([&scope] { return scope.running() == 0; });
}

TEST_F(LogStoreTest, CloseEndsTheLeasesAtOnce) {
  const auto lease = b.lease();
  b.put("alive", "x", lease->id());
  b.stop();
  EXPECT_FALSE(lease->alive());
  EXPECT_EQ(a.get("alive").version, 0U);
  EXPECT_EQ(a.store->status().node_leases, 1U);
}

TEST_F(LogStoreTest, APausedNodeLosesItsLeasesAndContinuesWithNewOnes) {
  const auto lease = b.lease();
  b.put("alive", "x", lease->id());
  b.executor.pause(2min);
  a.clock.jump_wall(24h);
  world.run_for(85s);
  EXPECT_EQ(a.get("alive").version, 1U);
  world.run_for(20s);
  EXPECT_EQ(a.get("alive").version, 0U);
  EXPECT_FALSE(lease->alive());
  b.put("k", "1");
  EXPECT_EQ(b.run(b.store->commit(put_commit("alive", "x", {}, lease->id()))).error().code, ErrorCode::invalid);
  const auto next = b.lease();
  b.put("alive", "y", next->id());
  EXPECT_FALSE(lease->alive());
  EXPECT_EQ(a.get("k").version, 1U);
}

TEST_F(LogStoreTest, AnOutageOfAllNodesEndsNoLease) {
  const auto lease = b.lease();
  b.put("alive", "x", lease->id());
  a.items.outage = b.items.outage = ErrorCode::unavailable;
  world.run_for(5min);
  a.items.outage.reset();
  world.run_for(20s);
  b.items.outage.reset();
  world.run_for(20s);
  EXPECT_TRUE(lease->alive());
  EXPECT_EQ(a.get("alive").version, 1U);
}

TEST_F(LogStoreTest, AReleaseDuringAnOutageIsSentAfterwards) {
  auto lease = b.lease();
  b.put("task", "x", lease->id());
  b.items.outage = ErrorCode::unavailable;
  lease.reset();
  world.run_for(10s);
  b.items.outage.reset();
  world.run_for(5s);
  EXPECT_EQ(a.get("task").version, 0U);
}

TEST_F(LogStoreTest, ANewerFormatStopsRunningAndStartingNodes) {
  EXPECT_TRUE(a.run(a.store->raise_format(newest_format)));
  EXPECT_EQ(a.run(a.store->raise_format(newest_format + 1)).error().code, ErrorCode::unsupported);
  bucket.objects[key_of(Series::entry, a.store->status().entry + 1)] =
      io::share_bytes(encode_frame(FrameKind::entry, newest_format + 1, "c1", "unknown"));
  world.run_for(6s);
  EXPECT_THAT(a.stopped.value().message, HasSubstr("upgrade Hansa"));
  EXPECT_EQ(c.start().error().code, ErrorCode::unsupported);
}

TEST_F(LogCluster, AProviderThatOverwritesIsRefused) {
  a.items.overwrites = true;
  const Error error = a.start().error();
  EXPECT_EQ(error.code, ErrorCode::unsupported);
  EXPECT_THAT(error.message, HasSubstr("DynamoDB"));
  EXPECT_TRUE(bucket.objects.empty());
}

TEST_F(LogCluster, APublicBucketIsRefusedBeforeAnyEntryIsWritten) {
  bucket.public_read = true;
  EXPECT_THAT(a.start().error().message, HasSubstr("without credentials"));
  EXPECT_TRUE(bucket.objects.empty());
}

TEST_F(LogCluster, AMissingPermissionIsNotTakenForAnEmptyLog) {
  a.items.outage = ErrorCode::denied;
  EXPECT_EQ(a.start().error().code, ErrorCode::denied);
}

TEST_F(LogCluster, NodesThatStartTogetherShareOneLog) {
  for (TestNode* node : {&a, &b, &c}) node->store = Store::open(node->ports(), node->options, {}).value();
  for (TestNode* node : {&a, &b, &c}) ASSERT_TRUE(node->run(node->store->ready()));
  for (TestNode* node : {&a, &b, &c}) node->put("k", "x");
  EXPECT_EQ(a.get("k").version, 3U);
}

TEST_F(LogCluster, AViewOfAnotherClusterIsReplaced) {
  ASSERT_TRUE(a.start());
  a.put("k", "1");
  a.stop();
  bucket.objects.clear();
  a.options.cluster_id = "c2";
  ASSERT_TRUE(a.start());
  EXPECT_EQ(a.get("k").version, 0U);
}

}  // namespace
}  // namespace hansa::meta::log::testing::store_test
