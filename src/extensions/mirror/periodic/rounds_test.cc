// Periodic sync on one or several nodes that share a catalog. The copier only asks the upstream and remembers digests.
#include "extensions/mirror/periodic/rounds.h"

#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "catalog/testing/fixture.h"
#include "extensions/mirror/periodic/periodic.h"
#include "extensions/mirror/periodic/round_worker.h"
#include "extensions/mirror/testing/memory_upstream.h"

namespace hansa::mirror::periodic::rounds_test {
namespace {

using namespace std::chrono_literals;

class Rounds : public ::testing::Test {
 protected:
  struct Member final : Copier {
    io::Task<Result<bool>> remove(CopyRequest, bool) override { co_return false; }
    Member(Rounds& test, const std::string& id) : owner(test), clock(test.f.world, id), scope(test.f.executor) {}
    io::Task<Result<CopyOutcome>> copy(CopyRequest request) override {
      const std::string what = request.local.text() + ":" + oci::to_string(request.reference);
      ++copies;
      HANSA_CO_TRY(const auto digest, co_await request.upstream->client->resolve({request.remote}, request.reference));
      if (owner.broken.contains(what)) co_return make_error(owner.broken[what], "bad\nnews");
      const bool same = std::exchange(owner.stored[what], digest) == digest;
      co_return CopyOutcome{.result = same ? CopyResult::unchanged : CopyResult::copied};
    }
    Rounds& owner;
    sim::SimClock clock;
    io::TaskScope scope;
    std::shared_ptr<const Upstreams> own_upstreams;
    std::unique_ptr<Periodic> periodic;
    int copies = 0;
  };

  void TearDown() override {
    while (!members.empty()) stop(members.begin()->first);
  }
  void configure(std::vector<ContentSettings> content, io::Duration interval = 5min) {
    upstreams = std::make_shared<const Upstreams>(
        Upstreams{testing::make_upstream(hub, {.poll_interval = interval, .content = std::move(content)})});
  }
  void add(const std::string& repository, const std::vector<std::string>& tags) {
    for (const std::string& tag : tags) hub->add_manifest(repository, repository + tag, {tag});
  }
  void add_many(int count) {
    for (int i = 0; i < count; ++i) add("app" + std::to_string(i), {"v1"});
  }
  Member& start(const std::string& id) {
    Member& member = *(members[id] = std::make_unique<Member>(*this, id));
    member.clock.jump_wall(f.clock.wall() - member.clock.wall());
    const Peers peers = [this, id] {
      std::vector<std::string> ids;
      for (const auto& [other, running] : members) {
        if (other != id) ids.push_back(other);
      }
      return ids;
    };
    const auto current = [this, &member] { return member.own_upstreams ? member.own_upstreams : upstreams; };
    member.periodic = make_periodic({member, current, {}, *f.catalog, member.clock, f.log, id, peers});
    member.periodic->start(member.scope);
    return member;
  }
  void stop(std::string id) {
    sim::run(f.world, f.executor, members.at(id)->scope.close());
    members.erase(id);
  }
  answers::Upstream status(const std::string& id = "a") {
    const auto all = sim::run(f.world, f.executor, members.at(id)->periodic->status());
    answers::Upstream first;
    EXPECT_TRUE(read_json(json_of(all.value().at(0)), first, Strictness::complete));
    return first;
  }
  Result<Tally> run(const std::string& target, RunObserver observer = {}) {
    return sim::run(f.world, f.executor, members.at("a")->periodic->run(target, std::move(observer)));
  }
  std::string stored_names() const {
    std::string text;
    for (const auto& [what, digest] : stored) text += what + " ";
    return text;
  }

  catalog::testing::Fixture f;
  std::shared_ptr<testing::MemoryUpstream> hub = std::make_shared<testing::MemoryUpstream>("hub.example");
  std::shared_ptr<const Upstreams> upstreams;
  std::map<std::string, oci::Digest> stored;
  std::map<std::string, ErrorCode> broken;
  std::map<std::string, std::unique_ptr<Member>> members;
};

TEST_F(Rounds, CopiesWhatTheRulesSelectWithOneCommitPerRound) {
  add("team/a", {"v1", "latest", "sha256-" + std::string(64, 'a') + ".sig"});
  add("other", {"v1"});
  configure({{.prefix = "team/**", .tag_exclude_regex = "latest", .destination = "hub", .strip_prefix = true}});
  const auto before = f.now().revision();
  start("a");
  f.world.run_for(4min);
  EXPECT_EQ(stored_names(), "hub/a:v1 ");
  add("team/a", {"v2"});
  f.world.run_for(2min);
  EXPECT_EQ(status().last->tally, (Tally{.repositories = 1, .copied = 1, .unchanged = 1, .errors = {}, .skips = {}}));
  EXPECT_EQ(f.now().revision(), before + 2);
}

TEST_F(Rounds, LiteralPrefixesDoNotAskForTheCatalog) {
  add("alpine", {"3"});
  configure({{.prefix = "alpine"}});
  start("a");
  f.world.run_for(10s);
  EXPECT_EQ(stored_names(), "alpine:3 ");
  EXPECT_EQ(hub->calls["list_repositories"], 0);
}

TEST_F(Rounds, BadTagsAndRepositoriesDoNotStopTheOthers) {
  std::vector<std::string> tags{"z"};
  for (int i = 0; i < 20; ++i) {
    tags.push_back("bad" + std::to_string(i));
    broken["app:" + tags.back()] = i % 10 == 0 ? ErrorCode::cancelled : ErrorCode::unavailable;
  }
  add("app", tags);
  configure({{.prefix = "{absent,app}"}});
  start("a");
  f.world.run_for(10s);
  EXPECT_EQ(stored_names(), "app:z ");
  const Tally tally = status().last.value().tally;
  EXPECT_EQ(tally.failed, 21U);
  EXPECT_EQ(tally.errors.size(), max_listed_failures);
  EXPECT_TRUE(tally.errors.back().ends_with("bad?news"));
}

TEST_F(Rounds, RetriesAnUnavailableUpstreamWithGrowingDelays) {
  add("app", {"v1"});
  hub->failure = ErrorCode::unavailable;
  configure({{.prefix = "**"}}, 1h);
  start("a");
  f.world.run_for(5min);
  EXPECT_EQ(hub->calls["list_repositories"], 4);  // After 0, 30, 90 and 210 seconds.
  hub->failure.reset();
  f.world.run_for(3min);
  EXPECT_EQ(stored_names(), "app:v1 ");
  EXPECT_EQ(status().next_ms, status().last->finished_ms + io::milliseconds_in(1h));
}

TEST_F(Rounds, RestartRepeatsNoFinishedRoundAndContinuesAnUnfinishedOne) {
  add_many(60);
  hub->latency = 5s;
  configure({{.prefix = "**"}}, 1h);
  start("a");
  f.world.run_for(report_interval + 30s);
  ASSERT_FALSE(status().last);
  stop("a");
  Member& restarted = start("a");
  f.world.run_for(3min);
  EXPECT_EQ(status().last.value().tally.repositories, 60U);
  EXPECT_LT(restarted.copies, 35);
  stop("a");
  Member& again = start("a");
  f.world.run_for(1min);
  EXPECT_EQ(again.copies, 0);
}

TEST_F(Rounds, NodesShareARoundWithOneCommitEach) {
  add_many(60);
  configure({{.prefix = "**"}});
  const auto before = f.now().revision();
  for (const char* id : {"a", "b", "c"}) start(id);
  f.world.run_for(1min);
  EXPECT_EQ(hub->calls["resolve"], 60);
  EXPECT_EQ(f.now().revision(), before + 3);
  for (const auto& [id, member] : members) {
    EXPECT_GT(member->copies, 5) << id;
    EXPECT_EQ(status(id).last.value().tally.copied, 60U) << id;
  }
}

TEST_F(Rounds, NodesWithoutRepositoriesDoNotWrite) {
  add_many(1);
  configure({{.prefix = "**"}});
  const auto before = f.now().revision();
  for (const char* id : {"a", "b", "c"}) start(id);
  f.world.run_for(1min);
  EXPECT_TRUE(status().last);
  EXPECT_EQ(f.now().revision(), before + 1);
}

TEST_F(Rounds, OthersFinishTheRoundOfALostNode) {
  add_many(60);
  hub->latency = 1s;
  configure({{.prefix = "**"}});
  for (const char* id : {"a", "b", "c"}) start(id);
  f.world.run_for(6s);
  ASSERT_GT(members["c"]->copies, 0);
  stop("c");
  f.world.run_for(1min);
  EXPECT_EQ(stored.size(), 60U);
  EXPECT_EQ(status("b").last.value().tally.repositories, 60U);
}

TEST_F(Rounds, TakesOverFromANodeThatRespondsButHasOtherSettings) {
  add_many(20);
  configure({{.prefix = "**"}});
  start("a");
  start("b").own_upstreams = std::make_shared<const Upstreams>();
  f.world.run_for(1min);
  EXPECT_TRUE(status().running);
  f.world.run_for(takeover_delay);
  EXPECT_EQ(status().last.value().tally.copied, 20U);
}

TEST_F(Rounds, ClocksThatDisagreeDoNotCauseContinuousRounds) {
  add_many(20);
  configure({{.prefix = "**"}}, 2min);
  start("a");
  start("b").clock.jump_wall(24h);
  f.world.run_for(5min);
  EXPECT_LE(hub->calls["resolve"], 20 * 6);
  EXPECT_GE(hub->calls["resolve"], 20 * 2);
}

TEST_F(Rounds, ReloadAppliesNewRulesAtOnceAndRepeatsNothingOtherwise) {
  add("one", {"v1"});
  add("two", {"v1"});
  configure({{.prefix = "one"}});
  start("a");
  f.world.run_for(10s);
  configure({{.prefix = "one"}}, 10min);
  f.world.run_for(10s);
  EXPECT_EQ(hub->calls["resolve"], 1);
  configure({{.prefix = "two"}});
  f.world.run_for(10s);
  EXPECT_EQ(stored_names(), "one:v1 two:v1 ");
  configure({{.prefix = "two"}}, 0s);
  f.world.run_for(6min);
  EXPECT_EQ(hub->calls["resolve"], 2);

  f.clock.jump_wall(std::chrono::days(8));
  configure({{.prefix = "*"}});
  f.world.run_for(10s);
  EXPECT_EQ(f.now().range("sync/", "", 10)->size(), 1U);
}

TEST_F(Rounds, ManualRunReportsProgressAndCountsAsARound) {
  add("app", {"v1", "v2"});
  configure({{.prefix = "app", .tag_regex = "^v", .destination = "hub"}});
  start("a");
  f.world.run_for(10s);
  add("app", {"v3", "v4", "edge"});
  broken["hub/app:v4"] = ErrorCode::invalid;
  std::vector<std::string> events;
  double fraction = 0;
  const auto tally =
      run("", {[&](const RunProgress& now) { EXPECT_LE(std::exchange(fraction, now.fraction), now.fraction); },
               [&](const std::string& line) { events.push_back(line); }});
  EXPECT_EQ(events, (std::vector<std::string>{"copied hub/app:v3", "failed hub/app:v4: bad?news"}));
  EXPECT_DOUBLE_EQ(fraction, 1);
  EXPECT_EQ(json_of(status().last->tally), json_of(tally.value()));

  EXPECT_EQ(run("hub.example")->unchanged, 3U);
  EXPECT_EQ(run("hub/app")->unchanged, 3U);
  EXPECT_EQ(run("hub/app:edge")->copied, 1U);
  EXPECT_EQ(run("hub/app:absent")->failed, 1U);
  for (const char* target : {"app", "Hub", "hub/app:"})
    EXPECT_EQ(run(target).error().code, ErrorCode::invalid) << target;
}

TEST_F(Rounds, AnEntryIsIdleOnlyIfNoNodeHasUsedIt) {
  add_many(30);
  add("rare", {"v1"});
  add("other", {"v1"});
  configure({{.prefix = "rare"},
             {.prefix = "app*"},
             {.prefix = "typo/**"},
             {.prefix = "o*", .tag_regex = "v2"},
             {.prefix = "off", .tag_regex = ""}});
  add("off", {"v1"});
  for (const char* id : {"a", "b", "c"}) start(id);
  f.world.run_for(1min);
  const Tally tally = status().last.value().tally;
  ASSERT_EQ(tally.errors.size(), 2U);
  EXPECT_TRUE(tally.errors[0].starts_with("content[2] of hub.example (typo/**) applies to no repository"));
  EXPECT_TRUE(tally.errors[1].starts_with("content[3] of hub.example (o*) selects no tag in 2 repositories"));
}

TEST_F(Rounds, TemporaryFailuresAreAProblemOnlyIfTheyRecur) {
  const auto problem = [this] {
    return problem_of(f.catalog->read(read_round, round_key(*upstreams->front())).value(), "hub.example");
  };
  add("app", {"v1"});
  hub->failure = ErrorCode::unavailable;
  configure({{.prefix = "app"}}, 1h);
  start("a");
  f.world.run_for(1min);
  EXPECT_EQ(problem(), "");
  f.world.run_for(1min);
  EXPECT_TRUE(problem().ends_with(": the upstream hub.example does not answer")) << problem();
  hub->failure.reset();
  f.world.run_for(3min);
  EXPECT_EQ(problem(), "");
}

TEST(MergeReport, JudgesNoEntryAfterTheReportOfAnOlderNode) {
  RoundRecord record{.done = Shards(1), .running = answers::SyncRound{}, .last = std::nullopt};
  RoundReport report{.number = 0, .if_idle = {{0, Tally{.failed = 1, .errors = {}, .skips = {}}}}};
  for (std::size_t shard = 1; shard < shard_count; ++shard) report.shards[shard] = {};
  EXPECT_EQ(merge_report(record, report, 0).value().last.value().tally.failed, 0U);
  record.judged = record.done;
  EXPECT_EQ(merge_report(record, report, 0).value().last.value().tally.failed, 1U);
}

TEST(MergeReport, CountsEachShardOnceAndIgnoresOtherRounds) {
  Tally one;
  one.copied = 1;
  const auto first = merge_report({}, {.number = 0, .shards = {{3, one}}}, 10);
  EXPECT_FALSE(merge_report(*first, {.number = 0, .shards = {{3, one}}}, 11));
  EXPECT_FALSE(merge_report(*first, {.number = 1, .shards = {{4, one}}}, 11));
  EXPECT_EQ(merge_report(*first, {.number = 0, .shards = {{3, one}, {4, one}}}, 11)->running->tally.copied, 2U);
}

}  // namespace
}  // namespace hansa::mirror::periodic::rounds_test
