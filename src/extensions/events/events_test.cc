#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "catalog/testing/fixture.h"
#include "extensions/events/dispatcher.h"
#include "extensions/events/outbox.h"

namespace hansa::events::events_test {
namespace {

using namespace std::chrono_literals;
using catalog::testing::image;
using Lines = std::vector<std::string>;

class ScriptedSink final : public Sink {
 public:
  io::Task<Result<void>> send(CloudEvent event) override {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(1ms));
    attempts.push_back(event);
    if (const auto code = answer ? answer(event) : std::nullopt) co_return make_error(*code, "scripted");
    received.push_back(std::move(event));
    co_return {};
  }
  void go_down() {
    answer = [](const CloudEvent&) { return ErrorCode::unavailable; };
  }
  // Returns "repository:reference" for each event about an image, and "repository" for a new repository.
  Lines lines() const {
    Lines out;
    for (const CloudEvent& event : received) {
      const auto data = nlohmann::json::parse(event.data);
      out.push_back(data.value("name", "") + (data.contains("reference") ? ":" + data.value("reference", "") : ""));
    }
    return out;
  }

  EventFilter filter;
  std::function<std::optional<ErrorCode>(const CloudEvent&)> answer;
  std::vector<CloudEvent> attempts;
  std::vector<CloudEvent> received;
};

class EventsTest : public ::testing::Test {
 protected:
  EventsTest() { outbox.set_enabled(true); }
  void TearDown() override { stop(); }

  std::unique_ptr<Dispatcher> started_dispatcher(Statistics& numbers) {
    const auto read = [this](oci::RepositoryName, oci::Digest, std::uint64_t size) { return read_manifest(size); };
    auto made = std::make_unique<Dispatcher>(DeliveryPorts{*fixture.store,
                                                           *fixture.catalog,
                                                           fixture.log,
                                                           numbers,
                                                           read,
                                                           {{"a", a, a.filter}, {"b", b, b.filter}},
                                                           {},
                                                           limits},
                                             fixture.executor);
    sim::run(fixture.world, fixture.executor, start_task(made.get()));
    return made;
  }
  static io::Task<void> start_task(Dispatcher* started) {
    started->start();
    co_return;
  }
  io::Task<Result<std::string>> read_manifest(std::uint64_t size) {
    if (lost_manifests) co_return make_error(ErrorCode::unavailable, "lost");
    co_return std::string(size, 's');
  }
  void start() { dispatcher = started_dispatcher(statistics); }
  void stop() {
    if (dispatcher) sim::run(fixture.world, fixture.executor, dispatcher->stop());
    dispatcher.reset();
  }
  void settle() { fixture.world.run_for(20s); }

  catalog::Planner pushing(const std::string& repository, const std::string& id, const Lines& tags,
                           std::string body = "{}") {
    const catalog::ManifestPut put = fixture.push(repository, id, image({}), tags);
    const registry::ManifestWrite write{
        auth::Access({}, auth::allow_everything()),          put.repository, put.digest, put.tags, put.manifest,
        std::make_shared<const std::string>(std::move(body))};
    const catalog::Change change{.planner = fixture.putting(repository, id, put.manifest, tags),
                                 .hooks = sim::run(fixture.world, fixture.executor, outbox.before_push(write)).value()};
    return [change](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(auto planned, plan_change(planning, change));
      return std::move(planned.plan);
    };
  }
  void push(const std::string& tag) { fixture.must(pushing("r", tag, {tag})); }
  catalog::Plan plan_now(const catalog::Planner& planner, const std::string& operation) {
    catalog::Snapshot view = fixture.now();
    return planner({view, operation}).value();
  }
  std::size_t stored_records() { return fixture.now().range(record_prefix, {}, 1000).value().size(); }

  catalog::testing::Fixture fixture;
  Outbox outbox{*fixture.catalog, fixture.log};
  ScriptedSink a;
  ScriptedSink b;
  Statistics statistics;
  OutboxLimits limits;
  bool lost_manifests = false;
  std::unique_ptr<Dispatcher> dispatcher;
};

TEST_F(EventsTest, DisabledOutboxRecordsNothing) {
  outbox.set_enabled(false);
  push("v1");
  sim::run(fixture.world, fixture.executor, outbox.record_lint_failure({"r", "v1", "d", "t"}, "{}", {}));
  EXPECT_EQ(stored_records(), 0U);
}

TEST_F(EventsTest, DeliversInCommitOrderAndEmptiesTheOutbox) {
  Lines expected = {"r"};
  for (int i = 0; i < 260; ++i) {
    if (i == 230) start();  // The first records are found by a scan, and the others through the feed.
    push("v" + std::to_string(i));
    expected.push_back("r:v" + std::to_string(i));
  }
  settle();
  EXPECT_EQ(a.lines(), expected);
  EXPECT_EQ(stored_records(), 0U);
  const meta::Revision idle = fixture.now().revision();
  settle();
  EXPECT_EQ(fixture.now().revision(), idle) << "an idle leader commits nothing";
}

TEST_F(EventsTest, OnlyOneOfTwoConcurrentPushesCreatesTheRepositoryAndLaterOnesDoNotConflict) {
  fixture.link("r", "layer");
  const catalog::Plan late = plan_now(pushing("r", "two", {"two"}), "late");
  const catalog::Plan elsewhere = plan_now(pushing("other", "two", {"two"}), "elsewhere");
  push("one");
  EXPECT_TRUE(fixture.conflicts(late));
  EXPECT_FALSE(fixture.conflicts(elsewhere));
  const catalog::Plan second = plan_now(pushing("r", "two", {"two"}), "second");
  push("three");
  EXPECT_FALSE(fixture.conflicts(second));
  start();
  settle();
  EXPECT_EQ(a.lines(), (Lines{"r", "r:one", "other", "other:two", "r:three", "r:two"}));
}

TEST_F(EventsTest, SinkThatIsDownDelaysNoOtherAndCatchesUpUnderANewLeader) {
  b.go_down();
  start();
  push("v1");
  push("v2");
  settle();
  EXPECT_EQ(a.lines(), (Lines{"r", "r:v1", "r:v2"}));
  EXPECT_EQ(statistics.sinks[0].pending, 0U);
  EXPECT_EQ(statistics.sinks[1].pending, 3U);
  EXPECT_GE(statistics.sinks[1].pending_seconds, 15U);
  Statistics others;
  auto successor = started_dispatcher(others);
  settle();
  EXPECT_FALSE(others.leader);
  stop();
  dispatcher = std::move(successor);
  b.answer = nullptr;
  settle();
  EXPECT_TRUE(others.leader);
  EXPECT_EQ(a.received.size(), 3U) << "the progress was stored";
  EXPECT_EQ(b.lines(), a.lines());
  EXPECT_EQ(b.attempts.front().id, b.received.at(0).id);
  EXPECT_EQ(stored_records(), 0U);
  stop();
}

TEST_F(EventsTest, FullOutboxDropsAndCountsTheOldestEvents) {
  limits.records = 2;
  b.go_down();
  start();
  for (const char* tag : {"v1", "v2", "v3", "v4"}) push(tag);
  settle();
  EXPECT_EQ(stored_records(), 2U);
  b.answer = nullptr;
  settle();
  EXPECT_EQ(b.lines(), (Lines{"r:v3", "r:v4"}));
  EXPECT_EQ(statistics.sinks[0].overflowed, 0U);
  EXPECT_EQ(statistics.sinks[1].overflowed, 3U);
}

TEST_F(EventsTest, EventsThatASinkDoesNotSelectNeitherWaitForItNorDisplaceItsOwn) {
  limits.records = 3;
  b.filter = {.repositories = {oci::Glob::compile("web/**").value()}, .types = {"image.updated"}};
  b.go_down();
  start();
  fixture.must(pushing("web/shop", "one", {"v1"}));
  for (const char* tag : {"v1", "v2", "v3", "v4", "v5"}) {
    push(tag);
    settle();
  }
  EXPECT_EQ(statistics.sinks[1].pending, 1U);
  EXPECT_EQ(stored_records(), 2U) << "the record that b waits for, and the last one of a";
  stop();
  b.answer = nullptr;
  start();
  settle();
  EXPECT_EQ(a.received.size(), 8U) << "the new leader repeats nothing";
  EXPECT_EQ(b.lines(), (Lines{"web/shop:v1"}));
  EXPECT_EQ(statistics.sinks[1].overflowed, 0U);
  EXPECT_EQ(stored_records(), 0U);
}

TEST(Backlog, KeepsThePlaceOfASinkThatAdvancesDuringARemoval) {
  Backlog backlog(2, {});
  backlog.add({{{1, "a"}, {1, {1, 1}}}, {{2, "b"}, {1, {0, 0}}}});
  const std::vector<Position> removed = backlog.removable(10);
  ASSERT_EQ(removed, (std::vector<Position>{{2, "b"}}));
  backlog.set_delivered(0, {1, "a"});
  EXPECT_EQ(backlog.advance(0), std::nullopt);
  EXPECT_EQ(backlog.remove(removed), (std::vector<std::uint64_t>{0, 0}));
  EXPECT_EQ(backlog.delivered(0), (Position{1, "a"}));
}

TEST(Backlog, LimitsTheBytes) {
  Backlog backlog(1, {.records = 10, .bytes = 100});
  backlog.add({{{1, "b"}, {60, {1}}}, {{2, "a"}, {60, {1}}}, {{3, "c"}, {40, {1}}}});
  EXPECT_EQ(backlog.removable(10), (std::vector<Position>{{1, "b"}}));
}

TEST(Backlog, SkipsNothingAfterARestoreChangedTheRevisions) {
  Backlog backlog(1, {});
  backlog.set_delivered(0, {900, "a"});
  backlog.replace({{{5, "b"}, {1, {1}}}});
  EXPECT_EQ(backlog.advance(0), (Position{5, "b"}));
}

TEST_F(EventsTest, RefusedEventAndUnreadableRecordDoNotBlockTheNext) {
  a.answer = [](const CloudEvent& event) {
    return event.data.contains("\"bad\"") ? std::optional(ErrorCode::unsupported) : std::nullopt;
  };
  push("bad");
  const meta::Commit newer{.operation = "x", .compares = {}, .puts = {{"event/x", R"({"f":2})"}}, .deletes = {}};
  ASSERT_TRUE(sim::run(fixture.world, fixture.executor, fixture.store->commit(newer)));
  push("good");
  start();
  settle();
  EXPECT_EQ(a.lines(), (Lines{"r", "r:good"}));
  EXPECT_EQ(statistics.sinks[0].refused, 1U);
  EXPECT_EQ(statistics.sinks[0].unreadable, 1U);
  EXPECT_EQ(stored_records(), 0U);
}

TEST_F(EventsTest, LargeManifestIsReadAtDeliveryOrOmittedIfItIsLost) {
  const auto last_manifest = [this] { return nlohmann::json::parse(a.received.back().data).value("manifest", "?"); };
  start();
  fixture.must(pushing("r", "one", {"v1"}, std::string(max_recorded_manifest + 1, 'p')));
  settle();
  EXPECT_EQ(last_manifest(), std::string(max_recorded_manifest + 1, 's'));
  lost_manifests = true;
  fixture.must(pushing("r", "two", {"v2"}, std::string(max_recorded_manifest + 1, 'p')));
  fixture.world.run_for(2min);
  EXPECT_EQ(last_manifest(), "");
}

TEST_F(EventsTest, LintFailureAndScanHaveZotsData) {
  const Cause cause{"ann", "::1", "PUT", "crane\xff"};
  sim::run(fixture.world, fixture.executor,
           outbox.record_lint_failure({"r", "v1", "d", "t"}, std::string(max_refused_manifest, '"'), cause));
  meta::Commit commit{.operation = "scan", .compares = {}, .puts = {}, .deletes = {}};
  outbox.add_scan(commit, {"r", "v1", "d", "t"}, {1, 2, 3, 4, 5, 6, 7, "HIGH"});
  ASSERT_TRUE(sim::run(fixture.world, fixture.executor, fixture.store->commit(commit)));
  start();
  settle();
  ASSERT_EQ(a.received.size(), 2U);
  EXPECT_EQ(a.received[0].type, "zotregistry.image.lint_failed");
  const auto lint = nlohmann::json::parse(a.received[0].data);
  EXPECT_EQ(lint.value("manifest", "").size(), max_refused_manifest);
  EXPECT_EQ(lint.at("request").value("useragent", ""), "crane\uFFFD");
  EXPECT_EQ(a.received[1].type, "zotregistry.image.scanned");
  EXPECT_EQ(a.received[1].data,
            R"({"digest":"d","mediaType":"t","name":"r","reference":"v1","summary":{"count":1,"criticalCount":7,)"
            R"("fixableCount":2,"highCount":6,"lowCount":4,"maxSeverity":"HIGH","mediumCount":5,"unknownCount":3}})");
}

TEST(CloudEvent, TimeHasNoTrailingZeros) {
  Record record;
  record.created = true;
  EXPECT_EQ(make_event(record, 0, {}).time, "1970-01-01T00:00:00Z");
  record.time += 1050ms;
  EXPECT_EQ(make_event(record, 0, {}).time, "1970-01-01T00:00:01.05Z");
}

}  // namespace
}  // namespace hansa::events::events_test
