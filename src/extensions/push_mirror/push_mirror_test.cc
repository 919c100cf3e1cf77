#include <gtest/gtest.h>

#include <array>
#include <string>

#include "base/oci/relay.h"
#include "catalog/testing/query_steps.h"
#include "extensions/push_mirror/api/reports.h"
#include "extensions/push_mirror/api/routes.h"
#include "extensions/push_mirror/state/backlog.h"
#include "extensions/push_mirror/state/commits.h"
#include "extensions/push_mirror/state/decisions.h"
#include "extensions/push_mirror/transfer/schedule.h"
#include "registry/plane/local_disk.h"
#include "store/blob/disk/disk_store.h"

namespace hansa::push_mirror::push_mirror_test {
namespace {

oci::Digest digest_of(const std::string& text) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(text));
}

// One tag at two sites, and a worker that may crash at each step.
struct TagModel {
  Item item{
      .id = {*oci::RepositoryName::parse("app"), *oci::Tag::parse("v1")}, .removal = Removal::client, .selected = true};
  ItemValue target = {};
  catalog::Revision revision = 0;

  State state() { return item.state = state_of(item, true); }
  void save(std::optional<ItemRecord> record) {
    item.record_mod = record ? ++revision : 0;
    item.record = record.value_or(ItemRecord());
  }
  void set_source(const ItemValue& value) {
    item.local.reset();
    if (value) item.local = Local{.digest = *value, .pushed = ++revision, .is_new = true};
  }
  // Ends after the record of the write if `steps` is 1, and after the write if it is 2.
  void work(int steps) {
    if (state() == State::obsolete) return save(std::nullopt);
    if (item.state == State::held) save(allow_deletion(item));
    if (state() == State::replicated || item.state == State::ignored) return;
    const Action action = decide(item, target, false);
    if (action == Action::report_conflict) return save(after_conflict(item, target, 1));
    if (action == Action::write) {
      if (item.local) save(before_write(item, target));
      if (steps == 1) return;
      target = item.value();
      if (steps == 2) return;
    }
    save(item.local ? std::optional(after_arrival(item)) : std::nullopt);
  }
};

void explore(TagModel model, int depth, const std::string& history) {
  static const std::array<ItemValue, 4> values{ItemValue(), digest_of("a"), digest_of("b"), digest_of("c")};
  ASSERT_NE(model.state(), State::conflict) << history;
  ASSERT_TRUE(model.state() != State::replicated || model.target == model.item.value()) << history;
  TagModel finished = model;
  finished.work(3);
  ASSERT_EQ(finished.target, model.item.value()) << history;

  TagModel disturbed = model;
  disturbed.target = digest_of("foreign");
  disturbed.work(3);
  ASSERT_EQ(disturbed.target, digest_of("foreign")) << history;
  for (std::size_t step = 0; depth > 0 && step < values.size() + 3 && !testing::Test::HasFailure(); ++step) {
    TagModel next = model;
    if (step < values.size()) next.set_source(values.at(step));
    if (step >= values.size()) next.work(static_cast<int>(step - values.size()) + 1);
    explore(next, depth - 1, history + std::to_string(step));
  }
}

TEST(PushMirrorDecisions, NoOrderOfPushesDeletesAndCrashesGivesAFalseStateOrOverwritesAForeignValue) {
  TagModel shared;
  shared.set_source(digest_of("a"));
  shared.work(3);
  explore(shared, 5, "shared ");
  explore(TagModel(), 4, "new ");
}

TEST(PushMirrorDecisions, DeletesAddUpWithinTheWindowAndStayHeldAfterIt) {
  const std::int64_t window = delete_window.count();
  RuleRecord rule;
  admit_deletes(rule, {.waiting = 2, .remaining = 100, .limit = 3}, window);
  admit_deletes(rule, {.waiting = 2, .remaining = 100, .limit = 3}, 2 * window);
  EXPECT_FALSE(rule.holds_deletes);
  admit_deletes(rule, {.waiting = 2, .remaining = 100, .limit = 3}, 2 * window + 1);
  admit_deletes(rule, {.waiting = 2, .remaining = 100, .limit = 3}, 9 * window);
  EXPECT_TRUE(rule.holds_deletes);
}

TEST(PushMirrorDecisions, RetentionDeletesAtTheTargetOnlyWhatThisSiteSent) {
  for (const bool target_had_it : {false, true}) {
    TagModel model;
    if (target_had_it) model.target = digest_of("a");
    model.set_source(digest_of("a"));
    model.work(3);
    model.item.expired = model.item.local;
    model.item.removal = Removal::retention;
    model.set_source({});
    ASSERT_EQ(model.state(), target_had_it ? State::expired : State::held);
    if (!target_had_it) continue;
    model.save(keep_expired(model.item));
    model.item.expired.reset();
    EXPECT_EQ(model.state(), State::kept);
  }
}

enum class Source : std::uint8_t { here, third_site, target };

bool deletes_at_target(Source source, Removal removal) {
  TagModel model;
  if (source == Source::target) model.target = digest_of("a");
  model.set_source(digest_of("a"));
  model.item.local->from_site = source != Source::here;
  model.work(3);
  model.set_source({});
  model.item.removal = removal;
  return model.state() == State::held;
}

TEST(PushMirrorDecisions, OnlyAClientsDeleteTravelsTowardsTheOrigin) {
  for (const Removal removal :
       {Removal::client, Removal::retention, Removal::unknown, Removal::relayed_retention, Removal::relayed_unknown}) {
    SCOPED_TRACE(static_cast<int>(removal));
    const bool may_be_own_retention = removal == Removal::retention || removal == Removal::unknown;
    EXPECT_TRUE(deletes_at_target(Source::here, removal));
    EXPECT_EQ(deletes_at_target(Source::third_site, removal), !may_be_own_retention);
    EXPECT_EQ(deletes_at_target(Source::target, removal), removal == Removal::client);
  }
}

TEST(PushMirrorDecisions, NoHopTurnsAnotherRemovalIntoAClientsDelete) {
  const auto received = [](std::string_view header, bool by_site_user) {
    catalog::ActivityRecord entry;
    entry.action = catalog::cause::deletion;
    entry.author.relayed = oci::relay::cause_of(header);
    return removal_of(entry, by_site_user);
  };
  for (const Removal removal : {Removal::retention, Removal::relayed_retention}) {
    EXPECT_EQ(received(relay_cause(removal), false), Removal::relayed_retention);
  }
  for (const Removal removal : {Removal::unknown, Removal::relayed_unknown}) {
    EXPECT_EQ(received(relay_cause(removal), false), Removal::relayed_unknown);
  }
  EXPECT_EQ(received(relay_cause(Removal::client), true), Removal::client);
  EXPECT_EQ(received("", false), Removal::client);
  EXPECT_EQ(received("", true), Removal::relayed_unknown);
}

TEST(PushMirrorDecisions, RetentionSparesAValueThatAnUnconfirmedWriteMayNotHaveReplaced) {
  TagModel model{.target = digest_of("a")};
  model.set_source(digest_of("a"));
  model.work(3);
  model.set_source(digest_of("b"));
  model.work(1);
  model.set_source({});
  model.item.removal = Removal::retention;
  EXPECT_EQ(model.state(), State::expired);
}

TEST(PushMirrorDecisions, AValueThatTheTargetKeepsOutlivesTheTagHere) {
  TagModel model{.target = digest_of("foreign")};
  model.set_source(digest_of("a"));
  model.work(3);
  ASSERT_EQ(model.state(), State::conflict);
  model.save(keep_target(model.item));
  model.set_source({});
  EXPECT_EQ(model.state(), State::kept);
}

TEST(PushMirrorDecisions, OverwriteCopiesALostTagOnlyOnRequestOrAfterAPush) {
  TagModel model;
  model.set_source(digest_of("a"));
  model.work(3);
  EXPECT_EQ(decide(model.item, {}, true), Action::report_conflict);
  model.save(after_conflict(model.item, {}, 1));
  ASSERT_EQ(model.state(), State::conflict);
  TagModel pushed = model;
  pushed.set_source(digest_of("a"));
  EXPECT_EQ(decide(pushed.item, {}, true), Action::write);
  model.save(keep_source(model.item));
  EXPECT_EQ(decide(model.item, {}, true), Action::write);
}

TEST(PushMirrorDecisions, DeletesThatLeaveLessThanHalfAreHeldBelowTheLimit) {
  for (const std::uint64_t waiting : {5U, 6U}) {
    RuleRecord rule;
    admit_deletes(rule, {.waiting = waiting, .remaining = 10 - waiting, .limit = 100}, 1);
    EXPECT_EQ(rule.holds_deletes, waiting == 6);
  }
}

TEST(PushMirrorDecisions, ResolvingAConflictOverwritesOnlyTheValueThatWasShown) {
  TagModel model{.target = digest_of("shown")};
  model.set_source(digest_of("a"));
  model.work(3);
  ASSERT_EQ(model.state(), State::conflict);
  model.save(keep_source(model.item));
  EXPECT_EQ(decide(model.item, digest_of("shown"), false), Action::write);
  EXPECT_EQ(decide(model.item, digest_of("later"), false), Action::report_conflict);
}

TEST(PushMirrorDecisions, OverwriteSparesTheTargetIfThePushPrecedesTheRule) {
  TagModel model;
  model.set_source(digest_of("a"));
  EXPECT_EQ(decide(model.item, digest_of("foreign"), true), Action::write);
  model.item.local->is_new = false;
  EXPECT_EQ(decide(model.item, digest_of("foreign"), true), Action::report_conflict);
}

TEST(PushMirrorDecisions, OnlyAClientsRepeatedPushIsSentAgain) {
  TagModel model;
  model.set_source(digest_of("a"));
  model.work(3);
  model.set_source(digest_of("a"));
  EXPECT_FALSE(is_repeated_push(model.item));  // It has an earlier place in the order, as after a restore.
  model.item.local->order.revision = model.item.pushed();
  EXPECT_TRUE(is_repeated_push(model.item));
  Item copied = model.item;
  copied.local->push_time.basis = oci::PushTime::Basis::recorded;
  EXPECT_FALSE(is_repeated_push(copied));
  model.work(3);
  EXPECT_FALSE(is_repeated_push(model.item));
}

TEST(PushMirrorDecisions, IndexIsPendingAgainWhenItGetsAChild) {
  TagModel model;
  model.set_source(digest_of("a"));
  model.work(3);
  ASSERT_EQ(model.state(), State::replicated);
  ++model.item.local->manifests;
  EXPECT_EQ(model.state(), State::pending);
}

TEST(PushMirrorImageName, NeedsATagOrAtLeastThePrintedDigits) {
  const std::string whole = digest_of("a").text();
  EXPECT_TRUE(parse_image_name("team/app:v1"));
  EXPECT_TRUE(parse_image_name("app@" + whole).value().digest->is_whole());
  EXPECT_TRUE(parse_image_name("app:v1@" + oci::shorten_digest(whole)).value().digest->matches(digest_of("a")));
  EXPECT_FALSE(parse_image_name("app@" + whole + "0"));
  for (const char* wrong :
       {"app", "app:", "app:v1@", "app@sha256", "app@sha256:0123456789a", "app@md5:0123456789ab", "host:5000/app:v1"}) {
    EXPECT_FALSE(parse_image_name(wrong)) << wrong;
  }
}

Job job_for(int number) {
  return {*oci::RepositoryName::parse("app"), *oci::Tag::parse(std::to_string(number))};
}

TEST(PushMirrorSchedule, ANewChangePassesTheBacklogAndASlowJob) {
  Schedule schedule(1);
  for (int number = 0; number < 100; ++number) schedule.add(job_for(number), false);
  EXPECT_EQ(schedule.start({}), job_for(0));
  schedule.add(job_for(99), true);
  EXPECT_EQ(schedule.start({}), std::nullopt);
  EXPECT_EQ(schedule.start({slow_job_time}), job_for(99));
}

TEST(PushMirrorSchedule, ABacklogStartsInTheOrderOfItsPushes) {
  Schedule schedule(3);
  for (const int number : {10, 8, 9}) schedule.add(job_for(number), false, {1, static_cast<std::uint64_t>(number)});
  for (const int number : {8, 9, 10}) EXPECT_EQ(schedule.start({}), job_for(number));
  EXPECT_FALSE(schedule.would_overtake(job_for(8)));
  EXPECT_TRUE(schedule.would_overtake(job_for(9)));
  schedule.finish(job_for(8), true, {});
  EXPECT_FALSE(schedule.would_overtake(job_for(9)));
}

TEST(PushMirrorSchedule, AnOutageKeepsTheOrderOfThePushes) {
  Schedule schedule(3);
  schedule.add(job_for(1), true, {1, 0});
  schedule.finish(*schedule.start({}), false, {});
  schedule.add(job_for(2), false, {2, 0});
  schedule.add(job_for(3), true, {3, 0});
  schedule.retry_all();
  for (const int number : {1, 2, 3}) EXPECT_EQ(schedule.start({}), job_for(number));
}

TEST(PushMirrorSchedule, AFailedJobWaitsLongerEachTimeUnlessItsItemChanges) {
  Schedule schedule(1);
  schedule.add(job_for(1), true);
  schedule.finish(*schedule.start({}), false, {});
  schedule.finish(*schedule.start({first_job_retry}), false, {first_job_retry});
  EXPECT_EQ(schedule.start({2 * first_job_retry}), std::nullopt);
  schedule.add(job_for(1), true);
  EXPECT_EQ(schedule.start({2 * first_job_retry}), job_for(1));
  schedule.add(job_for(1), true);
  schedule.finish(job_for(1), true, {2 * first_job_retry});
  EXPECT_EQ(schedule.start({2 * first_job_retry}), job_for(1));
}

TEST(PushMirrorSchedule, ARetryIsNotSatisfiedByAnAttemptThatBeganBeforeIt) {
  Schedule schedule(1);
  schedule.add(job_for(1), true);
  EXPECT_EQ(schedule.start({}), job_for(1));
  schedule.retry(job_for(1));
  schedule.finish(job_for(1), false, {});
  EXPECT_TRUE(schedule.is_retrying());
  EXPECT_EQ(schedule.start({}), job_for(1));
  EXPECT_TRUE(schedule.is_retrying());
  schedule.finish(job_for(1), false, {});
  EXPECT_FALSE(schedule.is_retrying());
}

// A backlog without a worker, so all items stay pending. It has space for two of them.
class PushMirrorBacklog : public ::testing::Test, public catalog::testing::Fixture, public io::HttpClient {
 protected:
  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange) override {
    co_return make_error(ErrorCode::unavailable, "the test has no network");
  }
  Rule make_rule() {
    blob::disk::DiskStoreOptions options;
    options.root = "/data";
    options.current_tick = [] { return blob::TickNumber{0}; };
    blobs_ = blob::disk::DiskBlobStore::open(disk, clock, random, log, std::move(options)).value();
    plane_.emplace(*catalog, *blobs_);
    RuleSettings settings{.name = "west"};
    settings.connection.urls = {"https://west.example"};
    const cloud::DriverPorts drivers{*this, disk, clock, random, log, [](const std::string&) { return std::string(); }};
    return {{*store, *catalog, *plane_, clock, log, "n1", nullptr},
            settings,
            mirror::ContentRules::compile({{.prefix = "**"}}, {}).value(),
            upstream::remote::TargetRegistry::make(drivers, settings.connection).value()};
  }
  void start() {
    rule_.emplace(make_rule());
    scope_.spawn("follow", backlog_.emplace(*rule_, 2U).follow());
    settle();
  }
  void TearDown() override { sim::run(world, executor, scope_.close()); }
  void settle() { world.run_for(std::chrono::seconds(5)); }
  void add_images(const std::string& repository, int count) {
    for (int i = 0; i < count; ++i)
      put(repository, std::to_string(i), catalog::testing::image({}), {std::to_string(i)});
  }
  std::uint64_t pending() { return backlog_->summary().value().of(State::pending); }
  std::vector<ItemId> listed() {
    return backlog_->find([](const ItemId&, const Backlog::Entry&) { return true; });
  }

  std::unique_ptr<blob::disk::DiskBlobStore> blobs_;
  std::optional<registry::LocalDisk> plane_;
  std::optional<Rule> rule_;
  std::optional<Backlog> backlog_;
  io::TaskScope scope_{executor};
};

TEST_F(PushMirrorBacklog, ADeleteCostsTheSameInALargeRepository) {
  add_images("large", 60);
  add_images("small", 3);
  start();
  const auto steps_of_delete = [this](const char* repository) {
    return catalog::testing::query_steps(*this, [&] {
      must(deleting_manifest(repository, "0"));
      settle();
    });
  };
  const auto few = steps_of_delete("small");
  EXPECT_LT(steps_of_delete("large"), 2 * few);
  EXPECT_EQ(pending(), 61U);
}

TEST_F(PushMirrorBacklog, RepositoriesBeyondTheLimitAreCountedAndListedWhenThereIsSpace) {
  for (const char* repository : {"a", "b", "c"}) add_images(repository, 2);
  start();
  EXPECT_EQ(pending(), 6U);
  EXPECT_EQ(listed().size(), 2U);
  for (const char* tag : {"0", "1"}) must(deleting_tag("a", tag));
  settle();
  EXPECT_EQ(pending(), 4U);
  ASSERT_EQ(listed().size(), 2U);
  EXPECT_EQ(listed().front().repository.text(), "b");
}

TEST_F(PushMirrorBacklog, TheWorkerLearnsOfARepositoryOnlyWhenAllItsPagesAreRead) {
  add_images("a", 2);
  add_images("b", 201);
  start();
  std::size_t announced = 0;
  backlog_->listen([&announced](const ItemId& id, const Backlog::Entry&, bool) {
    if (id.repository.text() == "b") ++announced;
  });
  must(deleting_tag("a", "0"));
  EXPECT_TRUE(world.run_until([&announced] { return announced > 0; }, std::chrono::seconds(5)));
  EXPECT_EQ(announced, 201U);
  backlog_->listen(nullptr);
}

// The counts are only known to include the commits from before the call, so they may lack the results of such a check.
TEST_F(PushMirrorBacklog, AStatusDoesNotReportACheckAsDoneThatEndedDuringTheCall) {
  Counters counters;
  const auto west = std::make_shared<PushMirror>(make_rule(), counters);
  west->tasks.emplace(executor);  // Mirrors then starts neither the backlog nor a worker.
  Mirrors mirrors;
  sim::run(world, executor, mirrors.replace({west}));
  const auto increment = [&](std::uint64_t RuleRecord::* counter) {
    EXPECT_TRUE(
        sim::run(world, executor, edit_rule(west->rule, [counter](RuleRecord& record) { ++(record.*counter); })));
  };
  std::vector<bool> checking;
  const auto ask = [&]() -> io::Task<void> {
    const answers::PushMirrorList status = (co_await report_status(mirrors)).value();
    checking.push_back(status.mirrors.at(0).checking);
  };

  increment(&RuleRecord::checks_requested);
  scope_.spawn("status", ask());
  settle();
  increment(&RuleRecord::checks_done);
  west->tasks->spawn("follow", west->backlog.follow());
  settle();
  sim::run(world, executor, ask());
  EXPECT_EQ(checking, (std::vector{true, false}));
  sim::run(world, executor, mirrors.replace({}));
}

}  // namespace
}  // namespace hansa::push_mirror::push_mirror_test
