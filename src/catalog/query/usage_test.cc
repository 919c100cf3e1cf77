// Tests of the bytes that a namespace stores.
#include "catalog/query/usage.h"

#include <gtest/gtest.h>

#include "catalog/plan/plan_history.h"
#include "catalog/plan/plan_kind.h"
#include "catalog/query/history.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::usage_test {
namespace {

std::uint64_t usage_of(testing::Fixture& fixture, std::string_view name) {
  auto view = fixture.now();
  return Usage(view).of(name).value().bytes;
}

TEST(Usage, CountsSharedContentOnceInEachNamespace) {
  testing::Fixture fixture;
  for (const char* repository : {"team/a", "team/b/c", "team", "team-b/a"}) {
    fixture.link(repository, "shared");
    fixture.put(repository, "m", testing::image({"shared"}), {"v1"});
  }
  EXPECT_EQ(usage_of(fixture, "team"), 106U);
  EXPECT_EQ(usage_of(fixture, "team-b"), 106U);
  EXPECT_EQ(usage_of(fixture, "other"), 0U);
  auto view = fixture.now();
  EXPECT_EQ(Usage(view).added_by("team", testing::digest("n"), *testing::image({"shared", "new", "new"})).value(),
            103U);
  EXPECT_EQ(Usage(view).added_by("team", testing::digest("m"), *testing::image({"shared"})).value(), 0U);
}

TEST(Usage, CountsAManifestWithoutTagsUntilItIsDeleted) {
  testing::Fixture fixture;
  fixture.link("team/a", "one");
  fixture.link("team/a", "other");
  fixture.put("team/a", "m", testing::image({"one"}), {"v1"});
  fixture.put("team/a", "n", testing::image({"one", "other"}));
  fixture.must(fixture.deleting_tag("team/a", "v1"));
  EXPECT_EQ(usage_of(fixture, "team"), 208U);
  fixture.must(fixture.deleting_manifest("team/a", "n"));
  EXPECT_EQ(usage_of(fixture, "team"), 103U);
  fixture.close();
  fixture.open(2);
  EXPECT_EQ(usage_of(fixture, "team"), 103U) << "after a rebuild of the view";
  fixture.must(fixture.deleting_manifest("team/a", "m"));
  EXPECT_EQ(usage_of(fixture, "team"), 0U);
}

TEST(Usage, NoKindOfReferenceKeepsMoreThanItCounts) {
  testing::Fixture fixture;
  const std::string later(500, 'x');
  fixture.link("team/a", "foreign");
  auto manifest = testing::image({});
  manifest->foreign = {testing::blob("foreign"), {"application/vnd.test.layer", testing::digest(later), 1}};
  fixture.put("team/a", "m", manifest, {"v1"});
  fixture.put("team/a", "i", testing::index({"m", later}), {"v2"});
  fixture.link("team/a", later);
  EXPECT_EQ(usage_of(fixture, "team"), 100U + 7 + 200);
  {
    auto view = fixture.now();
    EXPECT_EQ(Usage(view).added_by("team", testing::digest("n"), *testing::image({later})).value(), 600U);
  }
  fixture.tick(12);
  fixture.sweep("team/a");
  EXPECT_TRUE(fixture.now().blob(testing::name("team/a"), testing::digest("foreign")).value());
  EXPECT_FALSE(fixture.now().blob(testing::name("team/a"), testing::digest(later)).value());
}

Space space_in(testing::Fixture& fixture, std::string_view name = "team") {
  auto view = fixture.now();
  return Usage(view).space_of(name).value();
}

TEST(Usage, FollowsAnImageWithItsChildAndSignatureThroughEveryPart) {
  testing::Fixture fixture;
  const HistoryRules rules{.keeps_content = [](Snapshot&, const oci::RepositoryName&) { return Result<bool>(true); }};
  fixture.catalog->set_history(&rules);
  fixture.link("team/a", "layer");
  EXPECT_EQ(space_in(fixture), Space{.unattached = 5});
  fixture.put("team/a", "m", testing::image({"layer"}));
  fixture.put("team/a", "s", testing::referrer("m", "signature"));
  EXPECT_EQ(space_in(fixture), Space{.untagged = 205});
  fixture.put("team/a", "i", testing::index({"m"}), {"v1"});
  EXPECT_EQ(space_in(fixture), Space{.tagged = 405});
  fixture.must(fixture.deleting_tag("team/a", "v1"));
  EXPECT_EQ(space_in(fixture), Space{.untagged = 405});
  const auto collect = [&fixture] {
    for (int level = 0; level < 5; ++level) {
      fixture.tick(12);
      fixture.sweep("team/a");
    }
  };
  collect();
  EXPECT_EQ(space_in(fixture), Space{.kept = 405});
  fixture.close();
  fixture.open(2);
  EXPECT_EQ(space_in(fixture), Space{.kept = 405}) << "after a rebuild of the view";
  fixture.must([](const Planning& planning) {
    const std::vector keys{History(planning.view).oldest_keeping("team/a", 1).value().at(0).key};
    return plan_release_entries(planning, keys);
  });
  EXPECT_EQ(space_in(fixture), Space{.waiting = 405});
  collect();
  EXPECT_EQ(space_in(fixture, ""), Space{});
}

TEST(Usage, TheRegistryCountsWhatNamespacesShareOnce) {
  testing::Fixture fixture;
  for (const char* repository : {"team/a", "other/a"}) fixture.link(repository, "layer");
  fixture.put("team/a", "m", testing::image({"layer"}), {"v1"});
  EXPECT_EQ(space_in(fixture, "other"), Space{.unattached = 5});
  fixture.must(fixture.deleting_blob("other/a", "layer"));
  EXPECT_EQ(space_in(fixture, "other"), Space{.waiting = 5});
  EXPECT_EQ(space_in(fixture, ""), Space{.tagged = 105});
}

TEST(Usage, AnIndexThatListsItsSubjectDoesNotStayTagged) {
  testing::Fixture fixture;
  fixture.put("team/a", "m", testing::image({}), {"v1"});
  auto index = testing::index({"m"});
  index->subject = index->children.front();
  fixture.put("team/a", "i", index);
  EXPECT_EQ(space_in(fixture), Space{.tagged = 300});
  fixture.must(fixture.deleting_tag("team/a", "v1"));
  EXPECT_EQ(space_in(fixture), Space{.untagged = 300});
}

TEST(Usage, ListsTheLooseItemsOfOneNamespaceInPages) {
  testing::Fixture fixture;
  for (const char* repository : {"team", "team-b/a", "team/a", "teams"}) {
    for (const char* blob : {"layer", "x", "y"}) fixture.link(repository, blob);
    fixture.put(repository, "tagged", testing::image({"layer"}), {"v1"});
    for (const char* id : {"m", "n"}) fixture.put(repository, id, testing::image({}));
  }
  auto view = fixture.now();
  Usage usage(view);
  EXPECT_EQ(usage.unattached_in(testing::name("team/a")).value(), 2U);
  for (const auto kind : {Usage::Loose::manifest, Usage::Loose::blob}) {
    EXPECT_EQ(usage.loose_items(kind, "", std::nullopt, 100).value().size(), 8U);
    const auto first = usage.loose_items(kind, "team", std::nullopt, 3).value();
    EXPECT_EQ(usage.loose_items(kind, "team", first.at(2), 3).value().size(), 1U);
  }
}

TEST(Usage, APageOfLooseItemsStartsInAnIndexAndSortsNothing) {
  testing::Fixture fixture;
  const auto read = fixture.store->read().value();
  for (const auto kind : {Usage::Loose::manifest, Usage::Loose::blob}) {
    auto explain = read->connection().prepare("EXPLAIN QUERY PLAN " + Usage::loose_items_query(kind)).value();
    std::string plan;
    while (explain.step().value()) plan += explain.column_text(3);
    EXPECT_TRUE(plan.contains("(repo=? AND name>?)")) << plan;
    EXPECT_FALSE(plan.contains("TEMP B-TREE")) << plan;
  }
}

TEST(Usage, CountsARepositoryOnlyWhileItIsHosted) {
  testing::Fixture fixture;
  fixture.link("team/a", "one");
  ManifestPut put = fixture.push("team/a", "m", testing::image({"one"}));
  put.source = {RepositoryKind::cache, "hub"};
  fixture.must([put](const Planning& planning) { return plan_put_manifest(planning, put); });
  EXPECT_EQ(usage_of(fixture, "team"), 0U);
  fixture.must([put](const Planning& planning) { return plan_change_kind(planning, put.repository, {}); });
  EXPECT_EQ(usage_of(fixture, "team"), 103U);
  fixture.must([put](const Planning& planning) { return plan_change_kind(planning, put.repository, put.source); });
  EXPECT_EQ(usage_of(fixture, "team"), 0U);
}

}  // namespace
}  // namespace hansa::catalog::usage_test
