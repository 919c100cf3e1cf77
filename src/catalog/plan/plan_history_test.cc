#include "catalog/plan/plan_history.h"

#include <gtest/gtest.h>

#include "catalog/plan/plan_retention.h"
#include "catalog/query/history.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog {
namespace {

using testing::digest;
using testing::image;
using testing::name;

class TagHistoryTest : public ::testing::Test, public testing::Fixture {
 protected:
  TagHistoryTest() { catalog->set_history(&rules_); }

  void collect() {
    for (int level = 0; level < 4; ++level) {
      tick(sweep_age + 1);
      while (sweep("app") > 0) {
      }
    }
  }
  bool is_stored(std::string_view id) { return now().is_referenced(digest(id)).value(); }
  void purge(std::string_view id) {
    Snapshot view = now();
    const PurgeSet set = purge_set(view, name("app"), digest(id)).value();
    must([&](const Planning& p) { return plan_purge(p, name("app"), &set); });
  }
  Planner restoring(std::string_view id, std::shared_ptr<const oci::Manifest> manifest) {
    ManifestPut again = push("app", id, std::move(manifest));
    again.from_history = true;
    return [again](const Planning& p) { return plan_put_manifest(p, again); };
  }

  HistoryRules rules_{.keeps_content = [](Snapshot&, const oci::RepositoryName&) { return Result<bool>(true); },
                      .max_kept = 100'000};
};

TEST_F(TagHistoryTest, KeptImageOutlastsCollectionWithItsPartsButServesNoPushOrUndo) {
  link("app", "layer");
  put("app", "child", image({"layer"}));
  put("app", "index", testing::index({"child"}), {"v1"});
  put("app", "sbom", testing::referrer("child", "sbom"));
  must(deleting_tag("app", "v1"));
  collect();
  for (const char* id : {"layer", "child", "index", "sbom"}) {
    EXPECT_TRUE(is_stored(id)) << id;
    EXPECT_FALSE(now().is_visible(digest(id)).value()) << id;
  }
  EXPECT_EQ(refusal(putting("app", "other", image({"layer"}))), ErrorCode::missing_reference);
  EXPECT_EQ(refusal([](const Planning& p) { return plan_restore_manifest(p, name("app"), digest("child")); }),
            ErrorCode::not_found);
  purge("layer");
  EXPECT_EQ(refusal(restoring("child", image({"layer"}))), ErrorCode::not_found);
  collect();
  for (const char* id : {"layer", "child", "index", "sbom"}) EXPECT_FALSE(is_stored(id)) << id;
}

TEST_F(TagHistoryTest, RestoreThatWasPlannedBeforeAPurgeConflicts) {
  put("app", "old", image({}), {"v1"});
  must(deleting_manifest("app", "old"));
  Plan plan;
  {
    Snapshot view = now();
    plan = restoring("old", image({}))(Planning{view, "late"}).value();
  }
  purge("old");
  EXPECT_TRUE(conflicts(plan));
}

TEST_F(TagHistoryTest, PurgeOfAnIndexSparesAnImageThatItOnlyClaimsAsItsChild) {
  put("app", "victim", image({}), {"v1"});
  put("app", "bait", testing::index({"victim"}), {"v1"});
  must(deleting_manifest("app", "bait"));
  purge("bait");
  collect();
  EXPECT_FALSE(is_stored("bait"));
  EXPECT_TRUE(is_stored("victim"));
}

TEST_F(TagHistoryTest, PurgedReferrerIsNotKeptWithItsSubject) {
  put("app", "old", image({}), {"v1"});
  put("app", "leak", testing::referrer("old", "sbom"));
  must(deleting_tag("app", "v1"));
  collect();
  purge("leak");
  collect();
  EXPECT_FALSE(is_stored("leak"));
  EXPECT_TRUE(is_stored("old"));
}

TEST_F(TagHistoryTest, ChangesOfATagStayInOrderWhenTheClockGoesBack) {
  put("app", "first", image({}), {"v1"});
  clock.jump_wall(-std::chrono::hours(1));
  put("app", "second", image({}), {"v1"});
  must(deleting_tag("app", "v1"));
  Snapshot view = now();
  const auto changes = History(view).changes_of(name("app"), "v1", 10).value();
  ASSERT_EQ(changes.size(), 3U);
  EXPECT_EQ(changes[0].from, digest("second"));
  EXPECT_EQ(changes[1].from, digest("first"));
}

TEST_F(TagHistoryTest, ManifestWithMoreTagsThanAnEntryHoldsIsDeletedOnlyWhereNothingIsKept) {
  for (int push = 0; push < 4; ++push) {
    std::vector<std::string> tags;
    for (std::size_t i = 0; i < max_tags_per_commit; ++i) {
      tags.push_back(std::string(124, static_cast<char>('a' + push)) + std::to_string(i));
    }
    put("app", "many", image({}), tags);
  }
  EXPECT_EQ(refusal(deleting_manifest("app", "many")), ErrorCode::too_many);
  rules_.keeps_content = [](Snapshot&, const oci::RepositoryName&) { return Result<bool>(false); };
  must(deleting_manifest("app", "many"));
}

}  // namespace
}  // namespace hansa::catalog
