// Tests etcd::Store against a simulated etcd with injected faults.
#include "store/meta/etcd/packed_values.h"
#include "store/meta/etcd/testing/store_fixture.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::meta::etcd::testing::store_test {
namespace {

using sim::TxnFate;

const std::string tag_json = R"({"d":"sha256:)" + std::string(64, 'a') + R"(","f":1,"unknown":[1.50, "ABCDEF0123"]})";

TEST(PackedValues, RestoreEveryByte) {
  sim::SimRandom random(1);
  std::vector<std::string> values{"", "{}", tag_json + '\0', tag_json + '\1', tag_json + "\xf5"};
  values.emplace_back(max_commit_bytes - 1, 'x');
  values.emplace_back(max_commit_bytes, 'x');
  for (std::size_t digits = 0; digits < 600; ++digits) values.push_back(tag_json + random.hex(300).substr(0, digits));
  for (const std::string& value : values) EXPECT_EQ(unpack_value("tag/a:b", pack_value("tag/a:b", value)), value);
  EXPECT_EQ(pack_value("node/a", tag_json), tag_json);
}

TEST(PackedValues, DamageNeverYieldsAnotherRecord) {
  const std::string packed = pack_value("tag/a:b", tag_json);
  for (std::size_t at = 0; at < packed.size(); ++at) {
    std::string damaged = packed;
    damaged[at] ^= 4;
    const std::string read = unpack_value("tag/a:b", damaged);
    EXPECT_TRUE(read == damaged || read == tag_json) << at;
  }
}

// This value repeats the whole dictionary, so its checksum fails after a change that would make records unreadable.
TEST(PackedValues, ValuesOfFormatOneStayReadable) {
  constexpr char stored[] =
      "\xf5\x64\x69\x06\x6d\x00\x00\x10\x00\xab\x02\x00\xf8\x38\x15"
      "\xd3\x7a\xeb\xcf\x41\xa9\xc9\x1b\xfd";
  const std::string json = unpack_value("tag/a:b", std::string(stored, sizeof stored - 1));
  EXPECT_EQ(json.size(), 2352U);
  EXPECT_TRUE(json.ends_with(R"("when":abababababab)"));
}

TEST_F(EtcdStoreTest, ValuesArePackedInEtcdAndPlainInViews) {
  const auto stored = [this](const std::string& key) { return etcd_.state().keys.at("hansa/" + key).value; };
  start();
  // The store follows the write, then reopens its view, and then loads a new one.
  for (const char* next_view : {"/data/view.db", "/data/other.db", "/data/other.db"}) {
    committed("tag/a:new", tag_json);
    EXPECT_LT(stored("tag/a:new").size(), tag_json.size());
    stop();
    view_ = next_view;
    start();
    EXPECT_EQ(get("tag/a:new"), tag_json);
    EXPECT_EQ(store_->health().resyncs, 0U);
  }
}

TEST_F(EtcdStoreTest, AServerThatIsTooOldEndsReadyWithAClearError) {
  etcd_.version = "3.3.27";
  open();
  const auto ready = run(store_->ready());
  ASSERT_FALSE(ready);
  EXPECT_EQ(ready.error().code, ErrorCode::unsupported);
}

TEST_F(EtcdStoreTest, LostNewestEventIsFetchedAgain) {
  start();
  committed("a", "1");
  etcd_.lose(etcd_.state().revision + 1);
  EXPECT_EQ(put("a", "2")->status, CommitStatus::committed) << "the commit succeeds although the view lags";
  pass();
  EXPECT_EQ(get("a"), "2");
}

TEST_F(EtcdStoreTest, AnEventLostInBetweenIsNoticedAtTheNextHead) {
  start();
  committed("a", "1");
  etcd_.lose(etcd_.state().revision + 1);
  (void)put("a", "2");
  (void)put("b", "3");
  pass();
  expect_view_matches_etcd();
  EXPECT_EQ(store_->health().resyncs, 1U);
}

// The lease expiry does not write `head`, but it moves the view past the lost revision.
TEST_F(EtcdStoreTest, EventLostBeforeLeaseExpiryIsNotMistakenForRollback) {
  start();
  auto lease = run(store_->lease(3s)).value();
  (void)run(
      store_->commit({.operation = "op", .compares = {}, .puts = {{"liveness/x", "1", lease->id()}}, .deletes = {}}));
  etcd_.lose(etcd_.state().revision + 1);
  (void)put("a", "lost");
  lease.reset();
  world_.run_for(1s);
  etcd_.break_watches();
  world_.run_for(5s);
  pass();
  expect_view_matches_etcd();
  EXPECT_EQ(get("a"), "lost");
  EXPECT_EQ(store_->health().alarm, "");
  EXPECT_EQ(store_->health().resyncs, 1U);
}

TEST_F(EtcdStoreTest, LostLeaseExpiryIsFoundByPeriodicCheck) {
  start();
  auto lease = run(store_->lease(3s)).value();
  (void)run(
      store_->commit({.operation = "op", .compares = {}, .puts = {{"liveness/x", "1", lease->id()}}, .deletes = {}}));
  etcd_.set_faults({.lost_lease_expiry = 1000});
  lease.reset();
  world_.run_for(1s);
  EXPECT_EQ(get("liveness/x"), "1") << "the view has received no event";
  world_.run_for(10s);
  pass();
  expect_view_matches_etcd();
  EXPECT_EQ(store_->health().resyncs, 1U);
  EXPECT_EQ(store_->health().alarm, "");
}

TEST_F(EtcdStoreTest, LiveLeasedKeysCauseNoReload) {
  start();
  auto lease = run(store_->lease(3s)).value();
  for (int i = 0; i < 30; ++i) {
    (void)run(store_->commit(
        {.operation = "op", .compares = {}, .puts = {{"liveness/x", std::to_string(i), lease->id()}}, .deletes = {}}));
    world_.run_for(2s);
  }
  EXPECT_EQ(store_->health().resyncs, 0U);
}

TEST_F(EtcdStoreTest, ViewIsReloadedIfHistoryWasCompactedWhileStopped) {
  start();
  committed("a", "1");
  stop();
  auto other = etcd_.channels()(endpoint("one")).value();
  TxnRequest request;
  request.success.push_back({TxnOperation::Kind::remove, "hansa/a", {}, 0});
  request.success.push_back({TxnOperation::Kind::put, "hansa/z", "2", 0});
  request.success.push_back({TxnOperation::Kind::put, "hansa/head", head_value("other", 2), 0});
  ASSERT_TRUE(run(other->txn(std::move(request), 1s))->succeeded);
  etcd_.compact(etcd_.state().revision);
  start();
  expect_view_matches_etcd();
  EXPECT_EQ(store_->health().alarm, "") << "compaction must not raise an alarm";
}

TEST_F(EtcdStoreTest, RedeliveredEventsAreIgnored) {
  start();
  committed("a", "1");
  committed("a", "2");
  etcd_.repeat_all();
  committed("b", "3");
  pass();
  expect_view_matches_etcd();
  EXPECT_EQ(store_->health().resyncs, 0U);
}

TEST_F(EtcdStoreTest, CommitsThatMayHaveHappenedAreUnknownAndNeverSentTwice) {
  start();
  etcd_.next_txn(TxnFate::unknown_applied);
  EXPECT_EQ(put("a", "1")->status, CommitStatus::unknown);
  etcd_.next_txn(TxnFate::unknown_lost);
  EXPECT_EQ(put("b", "1")->status, CommitStatus::unknown);
  pass();
  EXPECT_EQ(get("a"), "1");
  EXPECT_EQ(get("b"), "absent");
  EXPECT_EQ(etcd_.state().keys.at("hansa/a").version, 1U);
}

TEST_F(EtcdStoreTest, AnotherEndpointServesWhenOneIsCutOff) {
  start();
  etcd_.set_down_endpoints({"one"});
  committed("a", "1");
  pass();
  etcd_.set_down_endpoints({"two"});
  committed("a", "2");
  pass();
  EXPECT_EQ(get("a"), "2");
}

TEST_F(EtcdStoreTest, OutageFailsFastAndRecoversQuickly) {
  start();
  etcd_.set_available(false);
  auto before = world_.now();
  EXPECT_EQ(run(store_->barrier()).error().code, ErrorCode::unavailable);
  EXPECT_LE(world_.now() - before, 4s);
  before = world_.now();
  EXPECT_EQ(run(store_->barrier()).error().code, ErrorCode::unavailable);
  EXPECT_EQ(put("a", "1").error().code, ErrorCode::unavailable) << "nothing happened";
  EXPECT_LE(world_.now() - before, 2s);
  world_.run_for(10s);
  before = world_.now();
  EXPECT_EQ(run(store_->barrier()).error().code, ErrorCode::unavailable);
  EXPECT_LE(world_.now() - before, 10ms) << "pulls must not wait during a long outage";
  etcd_.set_available(true);
  before = world_.now();
  pass();
  committed("a", "1");
  EXPECT_LE(world_.now() - before, 2s);
}

TEST_F(EtcdStoreTest, AHundredBarriersAtOnceMakeFewReads) {
  start();
  const auto reads = etcd_.head_reads();
  std::map<std::uint64_t, int> passed;  // The number of barriers in each round.
  {
    io::TaskScope scope(executor_);
    auto one = [](MetadataStore* store, std::map<std::uint64_t, int>* rounds) -> io::Task<void> {
      const auto barrier = co_await store->barrier();
      if (barrier) ++(*rounds)[barrier->round];
    };
    for (int i = 0; i < 100; ++i) scope.spawn("barrier", one(store_.get(), &passed));
    ASSERT_TRUE(world_.run_until([&] { return scope.running() == 0; }));
  }
  const auto used = etcd_.head_reads() - reads;
  EXPECT_LE(used, 3U);
  int together = 0;
  for (const auto& [round, count] : passed) together += count;
  EXPECT_EQ(together, 100);
  EXPECT_LE(passed.size(), used) << "barriers that share a read must share a round";
  EXPECT_FALSE(passed.contains(0));
  const auto later = run(store_->barrier());
  ASSERT_TRUE(later);
  EXPECT_FALSE(passed.contains(later->round)) << "a later barrier must get a new round";
}

TEST_F(EtcdStoreTest, RepeatedCallersShareOneRoundDespiteSlowReads) {
  constexpr int readers = 50;
  constexpr int times = 40;
  start();
  etcd_.set_faults({.min_delay = 3ms, .max_delay = 4ms});
  const auto reads = etcd_.head_reads();
  {
    io::TaskScope scope(executor_);
    auto reader = [](MetadataStore* store, io::Duration first) -> io::Task<void> {
      auto slept = co_await io::sleep_for(first);
      for (int i = 0; slept && i < times; ++i) {
        auto passed = co_await store->barrier();
        EXPECT_TRUE(passed);
        slept = co_await io::sleep_for(100us);
      }
    };
    // The readers start while reads are in progress.
    for (int i = 0; i < readers; ++i) scope.spawn("reader", reader(store_.get(), i * 300us));
    ASSERT_TRUE(world_.run_until([&] { return scope.running() == 0; }));
  }
  EXPECT_LE(etcd_.head_reads() - reads, times + times / 4);
}

// With 50 members, the gap between two rounds is 10 ms.
class BarrierPacing : public EtcdStoreTest {
 protected:
  static constexpr int times = 20;
  static constexpr io::Duration gaps = (times - 1) * 10ms;

  // Returns how long the callers take to pass `times` barriers each, with this delay to etcd in each direction.
  io::Duration time_of(int callers, io::Duration delay) {
    members_ = 50;
    start();
    etcd_.set_faults({.min_delay = delay, .max_delay = delay});
    world_.run_for(1s);
    const auto before = world_.now();
    io::TaskScope scope(executor_);
    auto caller = [](MetadataStore* store, io::Duration first) -> io::Task<void> {
      auto slept = co_await io::sleep_for(first);
      for (int i = 0; slept && i < times; ++i) EXPECT_TRUE(co_await store->barrier());
    };
    for (int i = 0; i < callers; ++i) scope.spawn("caller", caller(store_.get(), i * delay));
    EXPECT_TRUE(world_.run_until([&] { return scope.running() == 0; }));
    return world_.now() - before;
  }
};

TEST_F(BarrierPacing, LoneCallerWaitsOnlyForEtcd) {
  EXPECT_EQ(time_of(1, 200us), times * 400us);
}

TEST_F(BarrierPacing, OverlappingCallersArePaced) {
  EXPECT_GE(time_of(2, 200us), gaps);
}

TEST_F(BarrierPacing, LoneCallerIsPacedWhileEtcdIsSlow) {
  EXPECT_GE(time_of(1, 2ms), gaps);
}

TEST_F(EtcdStoreTest, WaitingBarriersAreLimitedDuringOutage) {
  start();
  etcd_.set_available(false);
  EXPECT_FALSE(run(store_->barrier()));
  std::map<ErrorCode, int> codes;
  const auto before = world_.now();
  {
    io::TaskScope scope(executor_);
    auto one = [](MetadataStore* store, std::map<ErrorCode, int>* seen) -> io::Task<void> {
      auto passed = co_await store->barrier();
      if (!passed) ++(*seen)[passed.error().code];
    };
    for (int i = 0; i < 2100; ++i) scope.spawn("barrier", one(store_.get(), &codes));
    ASSERT_TRUE(world_.run_until([&] { return scope.running() == 0; }));
  }
  EXPECT_EQ(codes[ErrorCode::too_many], 100);
  EXPECT_EQ(codes[ErrorCode::unavailable], 2000);
  EXPECT_LE(world_.now() - before, 1s);
}

// One put per barrier would exhaust the quota of a busy cluster within hours.
TEST_F(EtcdStoreTest, BarrierUsesRaftLogWithoutWritingIfReadsCanBeStale) {
  etcd_.version = "3.4.23";
  start();
  committed("a", "1");
  const Revision before = etcd_.state().revision;
  const auto reads = etcd_.head_reads();
  pass();
  EXPECT_TRUE(store_->health().barrier_by_log);
  EXPECT_EQ(etcd_.head_reads(), reads) << "a read could be stale";
  EXPECT_EQ(etcd_.state().revision, before);
  etcd_.no_space = true;
  pass();
  expect_view_matches_etcd();
  EXPECT_EQ(store_->health().resyncs, 0U);
}

// Regression test: the first read after a failover relied on the version of the previous endpoint.
TEST_F(EtcdStoreTest, AMemberOfAnOlderVersionIsNotTrustedAfterAFailOver) {
  etcd_.versions["two"] = "3.5.16";
  start();
  committed("a", "1");
  pass();
  const auto reads = etcd_.head_reads();
  etcd_.set_down_endpoints({"one"});
  pass();
  EXPECT_EQ(etcd_.head_reads(), reads);
  world_.run_for(10s);
  EXPECT_TRUE(store_->health().barrier_by_log);
  etcd_.heal();
}

TEST_F(EtcdStoreTest, NearQuotaNewKeysAreRejectedButDeletesSucceed) {
  start();
  committed("a", "1");
  etcd_.db_size = StoreOptions().quota_bytes / 100 * 85;
  world_.run_for(10s);
  EXPECT_EQ(put("b", "1").error().code, ErrorCode::out_of_space);
  committed("tick", "1");
  const auto removed = run(store_->commit({.operation = "op", .compares = {}, .puts = {}, .deletes = {"a"}}));
  EXPECT_EQ(removed->status, CommitStatus::committed);
  etcd_.db_size = 0;
  world_.run_for(10s);
  etcd_.no_space = true;
  EXPECT_EQ(put("b", "1").error().code, ErrorCode::out_of_space) << "etcd itself reports that it is full";
}

TEST_F(EtcdStoreTest, ALeaseOutlivesAnEndpointThatFallsSilent) {
  start();
  auto lease = run(store_->lease(2s)).value();
  world_.run_for(1s);
  etcd_.pause("one");
  for (int i = 0; i < 60; ++i) {
    world_.run_for(100ms);
    ASSERT_TRUE(lease->alive()) << i;
  }
  etcd_.resume("one");
}

TEST_F(EtcdStoreTest, ALeaseWithoutAnAnswerForItsTtlIsNotAlive) {
  start();
  auto lease = run(store_->lease(3s)).value();
  world_.run_for(10s);
  EXPECT_TRUE(lease->alive());
  etcd_.set_available(false);
  world_.run_for(3s);
  EXPECT_FALSE(lease->alive());
}

// Applies random faults in random order. The parameter is the seed.
class EtcdStoreSeeds : public EtcdStoreTest, public ::testing::WithParamInterface<std::uint64_t> {};
INSTANTIATE_TEST_SUITE_P(Drawn, EtcdStoreSeeds, ::testing::Range<std::uint64_t>(1, 41));

TEST_P(EtcdStoreSeeds, ViewMatchesEtcdAfterBarrierUnderRandomFaults) {
  sim::SimRandom draw(GetParam());
  if (draw.one_in(3)) etcd_.version = "3.4.23";
  constexpr int rounds = 400;
  start();
  for (int i = 0; i < rounds; ++i) {
    const std::string key = "k/" + std::to_string(draw.below(12));
    switch (draw.below(13)) {
      case 12: etcd_.repeat_all(); break;
      case 0: etcd_.lose(etcd_.state().revision + 1 + draw.below(2)); break;
      case 1: etcd_.break_watches(); break;
      case 2: etcd_.next_txn(draw.one_in(2) ? TxnFate::unknown_applied : TxnFate::unknown_lost); break;
      case 3: etcd_.compact(etcd_.state().revision); break;
      case 4: etcd_.set_down_endpoints({draw.one_in(2) ? "one" : "two"}); break;
      case 5: etcd_.put_foreign("elsewhere/x", "x"); break;
      case 6:
        if (draw.one_in(5)) {
          stop();
          open();
        }
        break;
      case 7:
        (void)run(store_->commit({.operation = random_.hex(8), .compares = {}, .puts = {}, .deletes = {key}}));
        break;
      default: (void)put(key, std::to_string(i)); break;
    }
    if (!draw.one_in(8)) continue;
    pass();
    expect_view_matches_etcd();
  }
  EXPECT_EQ(store_->health().alarm, "");
}

// Enables all kinds of faults at random rates. After a barrier, the view must contain every commit that was
// acknowledged before it.
TEST_P(EtcdStoreSeeds, AcknowledgedCommitsAreVisibleAfterBarrierUnderAllFaults) {
  sim::SimRandom draw(GetParam() + 1000);
  if (draw.one_in(3)) etcd_.version = "3.4.23";
  start();
  etcd_.set_faults(sim::draw_etcd_faults(draw));
  std::map<std::string, Revision> acknowledged;
  for (int i = 0; i < 150; ++i) {
    const std::string key = "k/" + std::to_string(draw.below(6));
    const auto outcome = put(key, std::to_string(i));
    if (outcome && outcome->status == CommitStatus::committed) acknowledged[key] = outcome->revision;
    if (!draw.one_in(4) || !run(store_->barrier())) continue;
    const auto view = store_->snapshot();
    if (!view) continue;  // The view is being reloaded.
    for (const auto& [name, revision] : acknowledged) {
      const auto record = (*view)->get(name).value();
      EXPECT_TRUE(record && record->mod >= revision) << name;
    }
  }
  etcd_.set_faults({});
  etcd_.heal();
  world_.run_for(10s);
  pass();
  expect_view_matches_etcd();
  EXPECT_EQ(store_->health().alarm, "");
}

}  // namespace
}  // namespace hansa::meta::etcd::testing::store_test
