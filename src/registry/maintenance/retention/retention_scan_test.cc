// Tests retention scans on a catalog whose GC ticks are one day long.
#include "registry/maintenance/retention/retention_scan.h"
#include "catalog/plan/counter_plan.h"
#include "catalog/query/pulls.h"
#include "catalog/records/pull_records.h"
#include "catalog/records/push_order.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::maintenance::retention_scan_test {
namespace {

using catalog::testing::digest;
using catalog::testing::image;
using catalog::testing::name;
using ::testing::AllOf;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::StartsWith;

class RetentionScanTest : public ::testing::Test {
 protected:
  void days(int count) {
    for (int i = 0; i < count; ++i) {
      fixture.must([this](const catalog::Planning& planning) {
        return plan_tick(planning, fixture.catalog->newest_tick(), std::chrono::hours(24));
      });
    }
  }
  std::vector<std::string> expiring(const KeepRules& rules) {
    RetentionPolicy policy;
    policy.keep_tags.push_back(rules);
    const auto found = expiring_tags(*fixture.catalog, name("app"), policy, std::chrono::hours(1));
    EXPECT_TRUE(found) << describe(found.error());
    std::vector<std::string> tags;
    for (const Expiring& one : found.value()) tags.push_back(one.tag.tag.text());
    return tags;
  }
  void push(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i)
      fixture.put("app", prefix + std::to_string(i), image({}), {prefix + std::to_string(i)});
  }
  void report(catalog::PullsByRepository pending) {
    while (!pending.empty()) {
      const auto batch = catalog::take_batch(pending);
      const std::string id = std::to_string(++batches);
      fixture.must([&](const catalog::Planning& p) { return plan_pulls(p, "n1", id, batch); });
    }
    const catalog::Planner fold = [](const catalog::Planning& p) { return plan_fold(p, {"task/none", 0}); };
    while (fixture.submit(fold).value().changed) {
    }
  }
  void pull(const std::string& prefix, int count) {
    catalog::PullsByRepository pending;
    for (int i = 0; i < count; ++i) {
      const std::string tag = prefix + std::to_string(i);
      catalog::add_pulls(pending, "app", digest(tag).text(), tag, {1, 1 + i / 2});
    }
    report(std::move(pending));
  }

  catalog::testing::Fixture fixture;
  int batches = 0;
  const KeepRules pulled_in_a_week{.patterns = {}, .pushed_within = {}, .pulled_within = std::chrono::days(7)};
};

// A migration from another registry brings tags that are pulled daily, but no pull counts.
TEST_F(RetentionScanTest, UnpulledTagsOfNewRepositoryAreKept) {
  for (const char* tag : {"v1", "v2", "v3"}) fixture.put("app", tag, image({}), {tag});
  KeepRules one;
  one.most_recently_pulled = 1;
  days(20);
  EXPECT_THAT(expiring(one), IsEmpty());
  days(20);
  EXPECT_THAT(expiring(one), ElementsAre("v1", "v2")) << "the warm-up period is over";
}

TEST_F(RetentionScanTest, BothPullRulesWorkForHundredsOfPulledImages) {
  push("used", 450);
  push("idle", 100);
  days(40);
  pull("used", 450);
  days(3);
  KeepRules count;
  count.most_recently_pulled = 450;
  EXPECT_THAT(expiring(count), AllOf(SizeIs(100), Each(StartsWith("idle"))));
  EXPECT_THAT(expiring(pulled_in_a_week), AllOf(SizeIs(100), Each(StartsWith("idle"))));
}

TEST_F(RetentionScanTest, NewBuildOfAnOldRepositorySurvivesACountOfPulls) {
  KeepRules three;
  three.most_recently_pulled = 3;
  push("used", 3);
  pull("used", 3);
  days(40);
  push("new", 1);
  EXPECT_THAT(expiring(three), IsEmpty());
  days(1);
  pull("used", 3);
  EXPECT_THAT(expiring(three), IsEmpty());
  const RetentionPolicy policy{.repositories = {}, .keep_tags = {three}, .keep_untagged = {}};
  const auto skipped = unretained_tags(*fixture.catalog, name("app"), policy, {oci::Tag::parse("2.0.0").value()});
  EXPECT_THAT(skipped.value(), IsEmpty()) << "a mirror must copy a new version";
  days(35);
  EXPECT_THAT(expiring(three), ElementsAre("new0"));
}

TEST_F(RetentionScanTest, RestoreOfABackupKeepsTheOrderAndWhatMayHaveBeenPulledSince) {
  for (const char* prefix : {"b", "c", "a"}) {
    push(prefix, 1);
    pull(prefix, 1);
    days(20);
  }
  // These are the changes that a restore makes to the tags and to the GC clock.
  fixture.must([](const catalog::Planning& p) -> Result<catalog::Plan> {
    auto clock = p.view.tick().value()->record;
    clock.past.clear();
    meta::Commit commit{p.operation, {}, {{"tick", encode(clock), 0}}, {}};
    HANSA_TRY(const auto rows, p.view.range("tag/", "", 3));
    for (const meta::KeyValue& row : rows) {
      commit.puts.push_back({row.key, catalog::with_ranks(row.key, row.value, row.mod, 0).value()->value, 0});
    }
    return catalog::Plan{std::move(commit), std::nullopt};
  });
  days(2);
  KeepRules last_pushed;
  last_pushed.most_recently_pushed = 2;
  KeepRules last_pulled;
  last_pulled.most_recently_pulled = 1;
  EXPECT_THAT(expiring(last_pushed), ElementsAre("b0"));
  for (const KeepRules& rules : {last_pulled, pulled_in_a_week}) EXPECT_THAT(expiring(rules), IsEmpty());
  days(7);
  pull("b", 1);
  EXPECT_THAT(expiring(pulled_in_a_week), ElementsAre("a0", "c0"));
  EXPECT_THAT(expiring(last_pulled), ElementsAre("c0")) << "the age of the last push began again at the restore";
}

TEST_F(RetentionScanTest, PullOfAPlatformOrOfAnUnknownReferenceKeepsATag) {
  fixture.put("app", "arm", image({}));
  fixture.put("app", "index", catalog::testing::index({"arm"}), {"v1"});
  for (const std::string& reference : {digest("arm").text(), std::string(catalog::any_reference)}) {
    days(10);
    EXPECT_THAT(expiring(pulled_in_a_week), ElementsAre("v1"));
    report({{"app", {{reference, {1, 1}}}}});
    EXPECT_THAT(expiring(pulled_in_a_week), IsEmpty());
  }
}

// The scan would find no candidates, but any manifest could become removable before the sweep runs.
TEST_F(RetentionScanTest, UntaggedScanFailsWhileReferencesAreNotLoaded) {
  KeepRules one;
  one.most_recently_pushed = 1;
  fixture.put("app", "small", image({}));
  std::vector<std::string> layers;
  for (int i = 0; i < 600; ++i) fixture.link("app", layers.emplace_back("layer " + std::to_string(i)));
  fixture.put("app", "large", image(layers));
  days(2);
  EXPECT_EQ(kept_untagged(*fixture.catalog, name("app"), one, {.ticks = 0})->size(), 1U);
  fixture.close();
  fixture.open(2);
  ASSERT_FALSE(fixture.now().unloaded(10)->empty());
  EXPECT_EQ(kept_untagged(*fixture.catalog, name("app"), one, {.ticks = 0}).error().code, ErrorCode::unavailable);
}

}  // namespace
}  // namespace hansa::maintenance::retention_scan_test
