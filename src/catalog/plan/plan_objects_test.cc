// Tests the references to objects in a bucket against the sweeper. A plan that is made early and committed late stands
// for a node that was paused or whose view was stale.
#include "catalog/plan/plan_objects.h"

#include "catalog/object_use.h"
#include "catalog/plan/plan_retention.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::testing::plan_objects_test {
namespace {

class ObjectPlans : public ::testing::Test {
 protected:
  ObjectSource uploaded(const std::string& key, const std::string& store = "default") {
    return {store, BucketObject{.key = key, .size = 1, .tick = f.catalog->newest_tick(), .checksums = "sums"}};
  }
  static Planner linking(std::string_view repository, ObjectSource source) {
    const LinkUpload upload{name(repository), digest("x"), 1, {}, std::move(source)};
    return [upload](const Planning& p) { return plan_link(p, upload); };
  }
  Planner putting(std::string_view repository, const std::vector<std::string>& layers, ObjectSource source) {
    ManifestPut put = f.push(repository, "m", image(layers));
    put.receipts.clear();
    put.object = std::move(source);
    return [put](const Planning& p) { return plan_put_manifest(p, put); };
  }
  static Planner trashing(const std::string& key) {
    return [key](const Planning& p) { return plan_trash_objects(p, {{"default", digest("x"), key}}, std::nullopt); };
  }
  static Planner raising(TickNumber tick) {
    return [tick](const Planning& p) { return plan_raise_horizon(p, tick, std::nullopt); };
  }
  static Planner damaging(const std::string& key, const std::string& store = "default") {
    return [key, store](const Planning& p) { return plan_mark_damaged(p, {store, digest("x"), key}); };
  }
  Plan early(const Planner& planner) {
    Snapshot view = f.now();
    return planner(Planning{view, f.random.hex(12)}).value();
  }
  ObjectUse use_of(std::string_view repository, const ObjectSource& source) {
    return object_use(*f.catalog, f.submit(linking(repository, source)), digest("x"), source);
  }
  // Returns the key from which a repository of `store` reads the blob.
  std::string key(const std::string& store = "default") {
    Snapshot view = f.now();
    const auto entry = find_object(view, store, digest("x")).value();
    return entry ? entry->record.object.key + (entry->record.damaged ? " damaged" : "") : "none";
  }
  std::vector<TrashEntry> trash() {
    Snapshot view = f.now();
    return list_trash(view, "", 100).value();
  }
  void link_and_delete(const std::string& key) {
    f.must(linking("a", uploaded(key)));
    f.must(f.deleting_blob("a", "x"));
  }
  const ObjectSource existing{"default", std::nullopt};
  Fixture f;
};

TEST_F(ObjectPlans, SecondUploadOfAReferencedBlobIsUnusedAndDoesNotConflictWithAThird) {
  EXPECT_EQ(use_of("a", uploaded("k1")), ObjectUse::used);
  const Plan third = early(linking("c", uploaded("k3")));
  EXPECT_EQ(use_of("b", uploaded("k2")), ObjectUse::unused);
  EXPECT_FALSE(f.conflicts(third));
  EXPECT_EQ(key(), "k1");
  EXPECT_TRUE(trash().empty());
}

TEST_F(ObjectPlans, PushDependsOnNoLayoutAndNoNode) {
  for (const Planner& planner : {linking("a", uploaded("k1")), putting("a", {}, uploaded("k2"))}) {
    const Plan plan = early(planner);
    for (const meta::Compare& compare : plan.commit->compares) {
      EXPECT_NE(compare.key, keys::layout);
      EXPECT_NE(compare.key, keys::node("n1"));
    }
  }
}

TEST_F(ObjectPlans, UploadReplacesADamagedAnAdoptedAndAnUnreferencedObject) {
  f.must(linking("a", {"default", BucketObject{.key = "zot", .size = 1, .adopted = true}}));
  EXPECT_EQ(use_of("a", uploaded("k1")), ObjectUse::used);
  f.must(damaging("zot"));  // A late report about the previous key.
  EXPECT_EQ(key(), "k1");
  f.must(damaging("k1"));
  EXPECT_EQ(f.refusal(linking("b", existing)), ErrorCode::conflict);
  link_and_delete("k2");
  EXPECT_EQ(use_of("a", uploaded("k3")), ObjectUse::used);
  EXPECT_EQ(key(), "k3");
  EXPECT_EQ(trash().size(), 3U);
}

TEST_F(ObjectPlans, LateSweepFailsAfterAnyNewReference) {
  link_and_delete("k1");
  const Plan sweep = early(trashing("k1"));
  f.must(linking("b", existing));
  EXPECT_TRUE(f.conflicts(sweep));
  EXPECT_FALSE(f.submit(trashing("k1"))->changed);
  EXPECT_EQ(key(), "k1");
}

TEST_F(ObjectPlans, LatePushFailsAfterTheSweep) {
  f.must(linking("a", uploaded("k1")));
  const Plan push = early(linking("b", uploaded("k2")));
  f.must(f.deleting_blob("a", "x"));
  const Plan sweep = early(trashing("k1"));
  const Plan reuse = early(linking("c", existing));
  EXPECT_TRUE(f.conflicts(push));  // It would be a reference that the sweep does not notice.
  EXPECT_FALSE(f.conflicts(sweep));
  EXPECT_TRUE(f.conflicts(reuse));
  EXPECT_EQ(f.refusal(linking("c", existing)), ErrorCode::conflict);
}

TEST_F(ObjectPlans, ReferenceFromAnotherStoreDoesNotGuardThisStoresObject) {
  link_and_delete("k1");
  const Plan sweep = early(trashing("k1"));
  f.must(linking("team/b", uploaded("k2", "/team")));
  EXPECT_EQ(use_of("c", uploaded("k3")), ObjectUse::unused);
  EXPECT_TRUE(f.conflicts(sweep));
}

TEST_F(ObjectPlans, LateMountManifestAndRestoreCannotReviveAnUnreferencedBlob) {
  f.must(linking("a", uploaded("k1")));
  f.must(putting("a", {"x"}, uploaded("body")));
  f.tick(11);
  f.sweep("a");  // Only the tombstone and the link remain.
  f.tick(11);
  const Planner restoring = [](const Planning& p) { return plan_restore_manifest(p, name("a"), digest("m")); };
  const std::vector<Plan> late{early(f.mounting("b", "a", "x")), early(putting("a", {"x"}, existing)), early(restoring),
                               early(f.renewing_blob("a", "x"))};
  f.sweep("a");
  f.sweep("a");
  ASSERT_FALSE(f.now().is_referenced(digest("x")).value());
  for (const Plan& plan : late) EXPECT_TRUE(f.conflicts(plan));
}

TEST_F(ObjectPlans, KeyBelowTheHorizonIsRefused) {
  const ObjectSource old = uploaded("k1");
  f.tick(3);
  const Plan push = early(linking("a", old));
  f.must(raising(2));
  EXPECT_TRUE(f.conflicts(push));
  EXPECT_EQ(use_of("a", old), ObjectUse::unused);
  EXPECT_FALSE(f.submit(raising(1))->changed);
  EXPECT_EQ(key(), "none");
}

TEST_F(ObjectPlans, DeletedKeyCanNeverBeNamedAgain) {
  const ObjectSource source = uploaded("k1");
  link_and_delete("k1");
  f.must(trashing("k1"));
  const Planner deleted = [](const Planning& p) {
    return plan_trash_deleted(p, list_trash(p.view, "", 100).value(), std::nullopt);
  };
  f.must(deleted);
  EXPECT_TRUE(trash().at(0).record.deleted);
  EXPECT_EQ(f.refusal(linking("b", source)), ErrorCode::conflict);
  f.must(raising(2));
  f.must(deleted);
  EXPECT_TRUE(trash().empty());
  EXPECT_EQ(f.refusal(linking("b", source)), ErrorCode::conflict);
}

TEST_F(ObjectPlans, OnlyAFinalRejectionMakesAnObjectUnused) {
  const auto use = [this](ErrorCode code) {
    return object_use(*f.catalog, make_error(code, "failed"), digest("x"), uploaded("k1"));
  };
  EXPECT_EQ(use(ErrorCode::missing_reference), ObjectUse::unused);
  for (const ErrorCode code : {ErrorCode::ambiguous, ErrorCode::cancelled, ErrorCode::unavailable}) {
    EXPECT_EQ(use(code), ObjectUse::unknown);
  }
  f.must(linking("a", uploaded("k1")));
  EXPECT_EQ(use(ErrorCode::precondition), ObjectUse::used);
}

TEST_F(ObjectPlans, ReadFallsBackToAnotherStore) {
  f.must(linking("a/b", uploaded("k1", "/a%2F")));
  EXPECT_EQ(key(), "k1");
  f.must(linking("c", uploaded("k2")));
  EXPECT_EQ(key(), "k2");
  f.must(damaging("k2"));
  EXPECT_EQ(key(), "k1");
  f.must(damaging("k1", "/a%2F"));
  EXPECT_EQ(key(), "k2 damaged");
  f.must([](const Planning& p) { return plan_mark_verified(p, {"default", digest("x"), "k2"}, ""); });
  EXPECT_EQ(key("/new"), "k2");
}

}  // namespace
}  // namespace hansa::catalog::testing::plan_objects_test
