// Tests of the bytes that a namespace stores.
#include "catalog/query/usage.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::catalog {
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
  EXPECT_EQ(usage_of(fixture, "team"), 100U + 7 + 1 + 200 + 100);
  {
    auto view = fixture.now();
    EXPECT_EQ(Usage(view).added_by("team", testing::digest("n"), *testing::image({later})).value(), 600U);
  }
  fixture.tick(12);
  fixture.sweep("team/a");
  EXPECT_TRUE(fixture.now().blob(testing::name("team/a"), testing::digest("foreign")).value());
  EXPECT_FALSE(fixture.now().blob(testing::name("team/a"), testing::digest(later)).value());
}

TEST(Usage, CountsAMirroredManifestOnlyOnceAClientHasPushedIt) {
  testing::Fixture fixture;
  fixture.link("team/a", "one");
  ManifestPut put = fixture.push("team/a", "m", testing::image({"one"}));
  put.upstream = "hub";
  fixture.must([put](const Planning& planning) { return plan_put_manifest(planning, put); });
  EXPECT_EQ(usage_of(fixture, "team"), 0U);
  fixture.put("team/a", "m", testing::image({"one"}));
  EXPECT_EQ(usage_of(fixture, "team"), 103U);
}

}  // namespace
}  // namespace hansa::catalog
