// Tests each fault of the etcd model in isolation, as a client observes it.
#include "sim/ports/etcd_model.h"

#include <gtest/gtest.h>

namespace hansa::sim::etcd_model_test {
namespace {

using namespace std::chrono_literals;
using meta::LeaseId;
using meta::Revision;
using meta::etcd::Channel;
using meta::etcd::RangeReply;
using meta::etcd::RangeRequest;
using meta::etcd::TxnCompare;
using meta::etcd::TxnOperation;
using meta::etcd::TxnReply;
using meta::etcd::TxnRequest;
using meta::etcd::Watch;
using meta::etcd::WatchReply;

constexpr unsigned always = 1000;

class EtcdModelTest : public ::testing::Test {
 protected:
  std::shared_ptr<Channel> channel(const std::string& client, const std::string& endpoint = "one") {
    return etcd_.channels(client)({.endpoint = endpoint, .tls = {}, .user = {}, .password = {}}).value();
  }
  template <class T>
  T run(io::Task<T> task) {
    return sim::run(world_, executor_, std::move(task));
  }
  static TxnRequest put_request(const std::string& key, const std::string& value, LeaseId lease = 0) {
    TxnRequest request;
    request.success.push_back({.kind = TxnOperation::Kind::put, .key = key, .value = value, .lease = lease});
    return request;
  }
  Result<TxnReply> put(const std::string& key, const std::string& value, LeaseId lease = 0) {
    return run(channel_->txn(put_request(key, value, lease), 1s));
  }
  Revision must_put(const std::string& key, const std::string& value, LeaseId lease = 0) {
    auto reply = put(key, value, lease);
    EXPECT_TRUE(reply && reply->succeeded);
    return reply ? reply->header.revision : 0;
  }
  Result<RangeReply> read(const std::string& key, bool serializable = false, Revision at = 0) {
    return run(channel_->range({.key = key, .end = {}, .revision = at, .serializable = serializable}, 1s));
  }
  // Returns the value, "absent", or the name of the error code.
  std::string get(const std::string& key, bool serializable = false) {
    auto reply = read(key, serializable);
    if (!reply) return std::string(to_string(reply.error().code));
    return reply->values.empty() ? "absent" : reply->values.front().value;
  }
  template <class T>
  static std::string outcome(const Result<T>& result) {
    return result ? "ok" : std::string(to_string(result.error().code));
  }

  // Opens a watch on all keys that start with a lower-case letter, and consumes its "created" reply.
  std::unique_ptr<Watch> watch(Revision from, const std::string& client = "n") {
    auto watch = run(channel(client)->watch("a", "{", from)).value();
    EXPECT_TRUE(run(watch->next())->created);
    return watch;
  }
  static io::Task<Result<WatchReply>> next_of(Watch* watch) {
    auto next = watch->next();
    co_return co_await io::with_deadline(1s, std::move(next));
  }
  // Describes the next reply: its events ("a@2 b@3", plus "..." if more fragments follow), an error code, or "silence".
  std::string next_reply(Watch& watch) {
    auto reply = run(next_of(&watch));
    if (!reply)
      return reply.error().code == ErrorCode::timeout ? "silence" : std::string(to_string(reply.error().code));
    if (reply->canceled) return "compacted@" + std::to_string(reply->compacted);
    std::string out;
    for (const auto& event : reply->events) {
      out += (out.empty() ? "" : " ") + event.now.key + (event.deleted ? "-" : "@") + std::to_string(event.now.mod);
    }
    if (reply->events.empty()) out = "progress@" + std::to_string(reply->header.revision);
    return out + (reply->fragment ? "..." : "");
  }

  World world_{{.seed = 5}};
  SimExecutor executor_{world_, "client"};
  EtcdModel etcd_{world_};
  std::shared_ptr<Channel> channel_ = channel("n");
};

TEST_F(EtcdModelTest, DownEndpointRefusesCallsWhileOthersServe) {
  etcd_.set_down_endpoints({"one"});
  EXPECT_EQ(get("a"), "unavailable");
  EXPECT_EQ(outcome(run(channel("n", "two")->txn(put_request("a", "1"), 1s))), "ok");
  etcd_.heal();
  EXPECT_EQ(get("a"), "1");
}

TEST_F(EtcdModelTest, PausedEndpointTimesOutAndAppliesTheRequestAfterResume) {
  etcd_.pause("one");
  const auto before = world_.now();
  EXPECT_EQ(outcome(put("a", "late")), "ambiguous");
  EXPECT_EQ(world_.now() - before, 1s);
  EXPECT_EQ(outcome(run(channel("n", "two")->txn(put_request("a", "between"), 1s))), "ok");
  etcd_.resume("one");
  world_.run_for(1s);
  EXPECT_EQ(get("a"), "late");
}

TEST_F(EtcdModelTest, PartitionedClientFailsWhileOthersAreServed) {
  etcd_.cut("n");
  std::map<std::string, int> outcomes;
  for (int i = 0; i < 20; ++i) ++outcomes[outcome(put("a", "1"))];
  EXPECT_GT(outcomes["ambiguous"], 0);
  EXPECT_GT(outcomes["unavailable"], 0);
  EXPECT_EQ(outcomes["ok"], 0);
  EXPECT_EQ(outcome(run(channel("other")->txn(put_request("b", "1"), 1s))), "ok");
  etcd_.heal();
  EXPECT_EQ(get("a"), "absent");
  etcd_.cut("n", "two");
  EXPECT_EQ(get("b"), "1") << "only one endpoint is cut off";
}

TEST_F(EtcdModelTest, RequestIsAppliedAfterItsCallerIsCancelled) {
  {
    io::TaskScope scope(executor_);
    auto sending = [](Channel* to, TxnRequest request) -> io::Task<void> {
      auto reply = co_await to->txn(std::move(request), 1s);
      EXPECT_FALSE(reply);
    };
    scope.spawn("caller", sending(channel_.get(), put_request("a", "1")));
    world_.step();  // Sends the request.
    sim::run(world_, executor_, scope.close());
  }
  world_.run_for(1s);
  EXPECT_EQ(get("a"), "1");
}

TEST_F(EtcdModelTest, SlowAnswersComeLateOrNotBeforeTheDeadline) {
  etcd_.set_faults({.slow = always});
  std::map<std::string, int> outcomes;
  for (int i = 0; i < 30; ++i) ++outcomes[outcome(put("a", std::to_string(i)))];
  EXPECT_GT(outcomes["ok"], 0);
  EXPECT_GT(outcomes["ambiguous"], 0);
}

TEST_F(EtcdModelTest, RefusedCallHasNoEffect) {
  etcd_.set_faults({.refused = always});
  EXPECT_EQ(outcome(put("a", "1")), "unavailable");
  etcd_.set_faults({});
  world_.run_for(10s);
  EXPECT_EQ(get("a"), "absent");
}

TEST_F(EtcdModelTest, AnUnknownTransactionWasAppliedOrIsLost) {
  etcd_.next_txn(TxnFate::unknown_applied);
  EXPECT_EQ(outcome(put("a", "1")), "ambiguous");
  EXPECT_EQ(get("a"), "1");
  etcd_.next_txn(TxnFate::unknown_lost);
  EXPECT_EQ(outcome(put("a", "2")), "ambiguous");
  world_.run_for(1min);
  EXPECT_EQ(get("a"), "1");
  for (const unsigned chance : {0U, always}) {
    etcd_.set_faults({.unknown_applied = chance});
    EXPECT_EQ(outcome(put("b", "1")), chance == 0 ? "ok" : "ambiguous");
  }
}

TEST_F(EtcdModelTest, ALateTransactionIsAppliedAfterItsCallerGaveUpIfItsComparesHoldThen) {
  const Revision first = must_put("a", "1");
  etcd_.next_txn(TxnFate::unknown_late);
  EXPECT_EQ(outcome(put("b", "late")), "ambiguous");
  EXPECT_EQ(get("b"), "absent");
  auto compared = put_request("a", "late");
  compared.compares.push_back({.key = "a", .field = TxnCompare::Field::mod, .equals = first});
  etcd_.next_txn(TxnFate::unknown_late);
  EXPECT_EQ(outcome(run(channel_->txn(std::move(compared), 1s))), "ambiguous");
  must_put("a", "in between");
  world_.run_for(5s);
  EXPECT_EQ(get("b"), "late");
  EXPECT_EQ(get("a"), "in between");
}

TEST_F(EtcdModelTest, ALateTransactionDoesNotOutliveARestore) {
  etcd_.next_txn(TxnFate::unknown_late);
  EXPECT_EQ(outcome(put("a", "late")), "ambiguous");
  etcd_.restore(etcd_.save());
  world_.run_for(1min);
  EXPECT_EQ(get("a"), "absent");
}

TEST_F(EtcdModelTest, StaleReadsDependOnReadModeAndServerVersion) {
  for (int i = 0; i < 30; ++i) must_put("a", std::to_string(i));
  etcd_.set_faults({.stale = always});
  EXPECT_EQ(get("a"), "29") << "a linearizable read of a current version";
  EXPECT_NE(get("a", true), "29") << "a serializable one";
  etcd_.version = "3.4.23";
  EXPECT_NE(get("a"), "29");
  const auto reply = read("a");
  EXPECT_LT(reply->header.revision, etcd_.state().revision);
  EXPECT_EQ(outcome(read("a", false, etcd_.state().revision)), "unavailable")
      << "the endpoint has not reached that revision";
}

TEST_F(EtcdModelTest, AReadAtARevisionShowsThatRevision) {
  const Revision first = must_put("a", "1");
  must_put("a", "2");
  EXPECT_EQ(read("a", false, first)->values.front().value, "1");
  EXPECT_EQ(outcome(read("a", false, first + 9)), "unavailable");
  etcd_.compact(first + 1);
  EXPECT_EQ(outcome(read("a", false, first)), "range");
  etcd_.compact(first);
  EXPECT_EQ(outcome(read("a", false, first)), "range") << "compacted history stays unreadable";
}

TEST_F(EtcdModelTest, WatchDeliversEveryEventOnceInOrder) {
  const auto one = watch(2);
  must_put("a", "1");
  EXPECT_EQ(next_reply(*one), "a@2");
  must_put("b", "1");
  must_put("a", "2");
  EXPECT_EQ(next_reply(*one), "b@3 a@4");
  EXPECT_EQ(next_reply(*one), "silence");
}

TEST_F(EtcdModelTest, AWatchLosesEventsOfRevisionsWithAHead) {
  const auto one = watch(2);
  auto request = put_request("a", "1");
  request.success.push_back(put_request("head", "{}").success.front());
  const auto commit = [&] { ASSERT_TRUE(run(channel_->txn(request, 1s))); };
  etcd_.set_faults({.lost_event = always});
  commit();
  EXPECT_EQ(next_reply(*one), "head@2");
  etcd_.set_faults({.lost_revision = always});
  commit();
  EXPECT_EQ(next_reply(*one), "silence");
  must_put("b", "1");
  EXPECT_EQ(next_reply(*one), "b@4") << "lost events are not delivered later";
  etcd_.set_faults({});
  EXPECT_EQ(next_reply(*watch(3)), "a@3 head@3 b@4") << "a new stream delivers all events";
}

TEST_F(EtcdModelTest, WatchCanLoseALeaseExpiry) {
  must_put("a", "mine", run(channel_->lease_grant(0, 2s, 1s)).value());
  const auto one = watch(3);
  etcd_.set_faults({.lost_lease_expiry = always});
  world_.run_for(3s);
  EXPECT_EQ(next_reply(*one), "silence");
  etcd_.set_faults({});
  EXPECT_EQ(next_reply(*watch(3)), "a-3");
}

TEST_F(EtcdModelTest, LostRevisionIsSkippedOnlyByTheFirstStream) {
  const auto one = watch(2);
  etcd_.lose(2);
  must_put("a", "1");
  EXPECT_EQ(next_reply(*one), "silence");
  EXPECT_EQ(next_reply(*watch(2)), "a@2");
}

TEST_F(EtcdModelTest, WatchCanRepeatEvents) {
  const auto one = watch(2);
  must_put("a", "1");
  EXPECT_EQ(next_reply(*one), "a@2");
  etcd_.set_faults({.repeated = always});
  must_put("b", "1");
  EXPECT_EQ(next_reply(*one), "a@2 b@3");
}

TEST_F(EtcdModelTest, WatchCanReportProgressEarly) {
  const auto one = watch(2);
  etcd_.set_faults({.early_progress = always});
  must_put("a", "1");
  must_put("b", "1");
  EXPECT_EQ(next_reply(*one), "progress@3");
  EXPECT_EQ(next_reply(*one), "a@2 b@3");
}

TEST_F(EtcdModelTest, WatchReplyCanBeFragmented) {
  const auto one = watch(2);
  auto request = put_request("a", "1");
  request.success.push_back(put_request("b", "1").success.front());
  ASSERT_TRUE(run(channel_->txn(std::move(request), 1s)));
  etcd_.set_faults({.fragments = always});
  EXPECT_EQ(next_reply(*one), "a@2...");
  EXPECT_EQ(next_reply(*one), "b@2");
}

TEST_F(EtcdModelTest, StreamBreaksRandomlyOnRequestAndAfterAPartition) {
  const auto one = watch(2);
  etcd_.set_faults({.broken = always});
  must_put("a", "1");
  EXPECT_EQ(next_reply(*one), "unavailable");
  etcd_.set_faults({});
  const auto two = watch(2);
  etcd_.break_watches();
  EXPECT_EQ(next_reply(*two), "unavailable");
  const auto three = watch(3, "far");
  etcd_.cut("far");
  must_put("b", "1");
  EXPECT_EQ(next_reply(*three), "silence");
  EXPECT_EQ(next_reply(*three), "unavailable");
}

TEST_F(EtcdModelTest, StreamDeliversPendingEventsAfterAShortPartition) {
  const auto one = watch(2, "far");
  etcd_.cut("far");
  must_put("a", "1");
  EXPECT_EQ(next_reply(*one), "silence");
  etcd_.heal();
  EXPECT_EQ(next_reply(*one), "a@2");
}

TEST_F(EtcdModelTest, CompactionCancelsAWatchOfEarlierRevisions) {
  const Revision first = must_put("a", "1");
  must_put("a", "2");
  etcd_.compact(first + 1);
  EXPECT_EQ(next_reply(*watch(first)), "compacted@" + std::to_string(first + 1));
  EXPECT_EQ(next_reply(*watch(first + 1)), "a@3");
}

TEST_F(EtcdModelTest, NoSpaceAlarmRejectsPutsButAllowsDeletes) {
  must_put("a", "1");
  etcd_.no_space = true;
  EXPECT_EQ(outcome(put("b", "1")), "out_of_space");
  EXPECT_EQ(outcome(run(channel_->lease_grant(0, 1s, 1s))), "out_of_space");
  TxnRequest removing;
  removing.success.push_back({.kind = TxnOperation::Kind::remove, .key = "a", .value = {}, .lease = 0});
  EXPECT_EQ(outcome(run(channel_->txn(std::move(removing), 1s))), "ok");
  EXPECT_EQ(get("a"), "absent");
}

TEST_F(EtcdModelTest, LeaseExpiresOnTimeEarlyOrLateAndDeletesItsKeys) {
  const auto lifetime = [this](EtcdFaults faults) {
    etcd_.set_faults(faults);
    const LeaseId lease = run(channel_->lease_grant(0, 10s, 1s)).value();
    const auto before = world_.now();
    must_put("a", "mine", lease);
    EXPECT_TRUE(world_.run_until([this] { return !etcd_.state().keys.contains("a"); }, 1min));
    return world_.now() - before;
  };
  const auto whole = lifetime({});
  EXPECT_GE(whole, 9s);
  EXPECT_LE(whole, 11s);
  EXPECT_LT(lifetime({.lease_early = always}), 10s);
  EXPECT_GT(lifetime({.lease_late = always}), 10s);
  EXPECT_EQ(outcome(run(channel_->lease_keep_alive(1, 1s))), "not_found");
}

TEST_F(EtcdModelTest, LeaseSurvivesWithKeepAlivesAndWithoutAQuorum) {
  const LeaseId lease = run(channel_->lease_grant(0, 2s, 1s)).value();
  must_put("a", "mine", lease);
  for (int i = 0; i < 5; ++i) {
    world_.run_for(1s);
    EXPECT_EQ(outcome(run(channel_->lease_keep_alive(lease, 1s))), "ok");
  }
  etcd_.set_available(false);
  world_.run_for(1min);
  etcd_.set_available(true);
  world_.run_for(1s);
  EXPECT_EQ(get("a"), "mine") << "a new leader restarts the TTL";
  etcd_.expire(lease);
  EXPECT_EQ(get("a"), "absent");
}

TEST_F(EtcdModelTest, RestoreBreaksStreamsAndReturnsToTheBackup) {
  must_put("a", "kept");
  const auto backup = etcd_.save();
  must_put("a", "gone");
  const auto one = watch(2);
  etcd_.restore(backup);
  EXPECT_EQ(next_reply(*one), "unavailable");
  EXPECT_EQ(get("a"), "kept");
  EXPECT_EQ(must_put("b", "1"), backup.state.revision + 1) << "revision numbers are reused";
}

TEST_F(EtcdModelTest, LoseLastDiscardsAcknowledgedCommits) {
  must_put("a", "1");
  must_put("b", "1");
  must_put("a", "2");
  etcd_.lose_last(2);
  EXPECT_EQ(get("a"), "1");
  EXPECT_EQ(get("b"), "absent");
  EXPECT_EQ(must_put("a", "3"), 3U);
}

TEST_F(EtcdModelTest, ForeignWritesHaveARevisionOfTheirOwn) {
  const auto one = watch(2);
  etcd_.put_foreign("z", "not ours");
  EXPECT_EQ(next_reply(*one), "z@2");
}

TEST_F(EtcdModelTest, TheSameSeedGivesTheSameEvents) {
  const auto trace = [] {
    World world({.seed = 9});
    SimExecutor executor(world, "client");
    EtcdModel etcd(world);
    etcd.set_faults({.refused = 100, .slow = 100, .unknown_applied = 100, .unknown_late = 100});
    auto to = etcd.channels()({.endpoint = "one", .tls = {}, .user = {}, .password = {}}).value();
    for (int i = 0; i < 50; ++i) {
      const auto reply = sim::run(world, executor, to->txn(put_request("a", std::to_string(i)), 1s));
      world.note(outcome(reply));
    }
    return world.trace();
  };
  EXPECT_EQ(trace(), trace());
}

}  // namespace
}  // namespace hansa::sim::etcd_model_test
