// Tests of the commit table. Pairs of operations are planned from one snapshot and committed in both orders.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>

#include "catalog/plan/plan_retention.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::plan_test {
namespace {

using testing::digest;
using testing::Fixture;
using testing::image;
using testing::index;
using testing::name;
using testing::tag;

// `late` means that only `first` can fail, and only if `second` commits before it. `first` compares a key that `second`
// writes, but not the other way round.
enum class Conflict { never, late, always };

struct Race {
  const char* what;
  std::function<void(Fixture&)> before;
  std::function<Planner(Fixture&)> first;
  std::function<Planner(Fixture&)> second;
  Conflict expected;
};

void common(Fixture& fixture) {
  fixture.link("app", "layer");
  fixture.link("app", "other");
  fixture.put("app", "m1", image({"layer"}), {"latest"});
  fixture.put("app", "m2", image({"layer"}));
}
void aged(Fixture& fixture) {
  common(fixture);
  fixture.link("app", "old");
  fixture.tick(10);
}

Planner put_new(Fixture& fixture) {
  return fixture.putting("app", "new", image({"layer"}), {"new"});
}
Planner sweep_old(Fixture& fixture) {
  return fixture.sweeping("app", {{SweepKind::link, digest("old"), {}}});
}
Planner sweep_m2(Fixture& fixture) {
  return fixture.sweeping("app", {{SweepKind::manifest, digest("m2"), {}}});
}
void swept(Fixture& fixture) {
  aged(fixture);
  fixture.must(fixture.sweeping("app", {{SweepKind::manifest, digest("m2"), {}}}));
  fixture.tick(10);
}
Planner expire_latest(Fixture& fixture) {
  const Revision mod = fixture.now().tag_record(name("app"), tag("latest")).value()->mod;
  return [mod](const Planning& p) { return plan_expire(p, name("app"), {{tag("latest"), mod}}); };
}
void expired(Fixture& fixture) {
  common(fixture);
  fixture.must(expire_latest(fixture));
}
Planner restore_m2(Fixture&) {
  return [](const Planning& p) { return plan_restore_manifest(p, name("app"), digest("m2")); };
}
Planner restore_latest(Fixture&) {
  return [](const Planning& p) { return plan_restore_tag(p, name("app"), tag("latest")); };
}
Planner restart(Fixture& fixture) {
  return [record = fixture.node_record()](const Planning& p) { return plan_node_start(p, "n1", record); };
}

const std::vector<Race>& races() {
  using B = Fixture;
  static const std::vector<Race> all = {
      {"pushes never conflict", common, put_new, [](B& b) { return b.putting("app", "n2", image({"other"}), {"n2"}); },
       Conflict::never},
      {"pushes of the same tag", common, put_new,
       [](B& b) { return b.putting("app", "n2", image({"other"}), {"new"}); }, Conflict::always},
      {"pushes of the same manifest", common, put_new, [](B& b) { return b.putting("app", "new", image({"layer"})); },
       Conflict::always},
      {"push and manifest delete", common, put_new, [](B& b) { return b.deleting_manifest("app", "m2"); },
       Conflict::always},
      {"push and blob delete", common, put_new, [](B& b) { return b.deleting_blob("app", "other"); }, Conflict::always},
      {"push and sweep of a link", aged, put_new, sweep_old, Conflict::always},
      {"push and sweep of a manifest", aged, put_new, sweep_m2, Conflict::always},
      {"index push and sweep of its child", aged, [](B& b) { return b.putting("app", "idx", index({"m2"})); }, sweep_m2,
       Conflict::always},
      {"push and tick", common, put_new, [](B& b) { return b.ticking(); }, Conflict::late},
      {"push and restart of the node", common, put_new, restart, Conflict::late},
      {"push in another repository and delete", common, [](B& b) { return b.putting("else", "e", image({}), {"e"}); },
       [](B& b) { return b.deleting_manifest("app", "m2"); }, Conflict::never},
      {"uploads of two blobs", common, [](B& b) { return b.linking("app", "x"); },
       [](B& b) { return b.linking("app", "y"); }, Conflict::never},
      {"uploads of one blob", common, [](B& b) { return b.linking("app", "x"); },
       [](B& b) { return b.linking("app", "x"); }, Conflict::always},
      {"uploads that create the same repository", common, [](B& b) { return b.linking("fresh", "x"); },
       [](B& b) { return b.linking("fresh", "y"); }, Conflict::always},
      {"upload and push", common, [](B& b) { return b.linking("app", "x"); }, put_new, Conflict::never},
      {"upload and tick", common, [](B& b) { return b.linking("app", "x"); }, [](B& b) { return b.ticking(); },
       Conflict::late},
      {"upload and restart of the node", common, [](B& b) { return b.linking("app", "x"); }, restart, Conflict::late},
      {"upload and delete of the same blob", common, [](B& b) { return b.linking("app", "other"); },
       [](B& b) { return b.deleting_blob("app", "other"); }, Conflict::always},
      {"upload and sweep of the same blob", aged, [](B& b) { return b.linking("app", "old"); }, sweep_old,
       Conflict::always},
      {"upload and sweep of another", aged, [](B& b) { return b.linking("app", "x"); }, sweep_old, Conflict::never},
      {"mount and delete of its source", common, [](B& b) { return b.mounting("copy", "app", "other"); },
       [](B& b) { return b.deleting_blob("app", "other"); }, Conflict::late},
      {"mount and tick", common, [](B& b) { return b.mounting("copy", "app", "other"); },
       [](B& b) { return b.ticking(); }, Conflict::late},
      {"HEAD renewal and sweep", aged, [](B& b) { return b.renewing_blob("app", "old"); }, sweep_old, Conflict::always},
      {"HEAD renewal and push", aged, [](B& b) { return b.renewing_blob("app", "old"); }, put_new, Conflict::never},
      {"HEAD renewal and tick", aged, [](B& b) { return b.renewing_blob("app", "old"); },
       [](B& b) { return b.ticking(); }, Conflict::late},
      {"tag delete and push of the tag", common, [](B& b) { return b.deleting_tag("app", "latest"); },
       [](B& b) { return b.putting("app", "m2", image({"layer"}), {"latest"}); }, Conflict::always},
      {"tag delete and push of another", common, [](B& b) { return b.deleting_tag("app", "latest"); }, put_new,
       Conflict::never},
      {"tag delete and delete of its manifest", common, [](B& b) { return b.deleting_tag("app", "latest"); },
       [](B& b) { return b.deleting_manifest("app", "m1"); }, Conflict::always},
      {"two deletes in a repository", common, [](B& b) { return b.deleting_manifest("app", "m2"); },
       [](B& b) { return b.deleting_blob("app", "other"); }, Conflict::always},
      {"two sweeps", aged, sweep_old, sweep_m2, Conflict::always},
      {"expiry of a tag and a push of it", common, expire_latest,
       [](B& b) { return b.putting("app", "m2", image({"layer"}), {"latest"}); }, Conflict::always},
      {"expiry of a tag and a push of another", common, expire_latest, put_new, Conflict::never},
      {"undo of a sweep and the sweep of its tombstone", swept, restore_m2,
       [](B& b) { return b.sweeping("app", {{SweepKind::tombstone, digest("m2"), {}}}); }, Conflict::always},
      {"undo of a sweep and a blob delete", swept, restore_m2, [](B& b) { return b.deleting_blob("app", "other"); },
       Conflict::always},
      {"undo of an expiry and a push of the tag", expired, restore_latest,
       [](B& b) { return b.putting("app", "m2", image({"layer"}), {"latest"}); }, Conflict::always},
      {"undo of an expiry and a delete of its manifest", expired, restore_latest,
       [](B& b) { return b.deleting_manifest("app", "m1"); }, Conflict::always},
      {"two ticks", common, [](B& b) { return b.ticking(); }, [](B& b) { return b.ticking(); }, Conflict::always},
      {"two starts of a node", common, restart, restart, Conflict::always},
  };
  return all;
}

Plan planned(const Planner& planner, Snapshot& view, const std::string& operation) {
  auto plan = planner(Planning{view, operation, {}});
  EXPECT_TRUE(plan) << describe(plan.error());
  EXPECT_TRUE(plan && plan->commit) << "nothing to do";
  return plan ? *std::move(plan) : Plan{};
}

void run(const Race& race, bool swapped) {
  SCOPED_TRACE(std::string(race.what) + (swapped ? ", swapped" : ""));
  Fixture fixture;
  race.before(fixture);
  Planner a = race.first(fixture);
  Planner b = race.second(fixture);
  if (swapped) std::swap(a, b);
  Plan one;
  Plan two;
  {
    Snapshot view = fixture.now();
    one = planned(a, view, "one");
    two = planned(b, view, "two");
  }
  ASSERT_TRUE(one.commit && two.commit);
  EXPECT_FALSE(fixture.conflicts(one));
  EXPECT_EQ(fixture.conflicts(two), race.expected == Conflict::always || (race.expected == Conflict::late && swapped));
}

TEST(CommitTable, ConcurrentOperationsConflictExactlyAsSpecified) {
  for (const Race& race : races()) {
    run(race, false);
    run(race, true);
  }
}

TEST(CommitTable, TwoBootstrapsConflict) {
  Fixture fixture(false);
  const auto bootstrap = [](std::string id) -> Planner {
    return [id](const Planning& p) { return plan_bootstrap(p, id, NodeRecord{}, Fixture::tick_length); };
  };
  Plan one;
  Plan two;
  {
    Snapshot view = fixture.now();
    one = planned(bootstrap("a"), view, "one");
    two = planned(bootstrap("b"), view, "two");
  }
  EXPECT_FALSE(fixture.conflicts(one));
  EXPECT_TRUE(fixture.conflicts(two));
  EXPECT_EQ(fixture.refusal(bootstrap("b")), ErrorCode::exists);
}

TEST(CommitTable, PushFailsBeforeBootstrap) {
  Fixture fixture(false);
  EXPECT_EQ(fixture.refusal(fixture.linking("app", "x")), ErrorCode::unavailable);
}

TEST(CommitTable, ASweepOfADeposedLeaderDoesNothing) {
  Fixture fixture;
  aged(fixture);
  const TaskLeadership leadership{keys::task("sweep"), 999};  // Leadership with the wrong create revision.
  Plan plan;
  {
    Snapshot view = fixture.now();
    plan = planned(
        [leadership](const Planning& p) {
          return plan_sweep(p, name("app"), {{SweepKind::link, digest("old"), {}}}, SweepRules{}, leadership);
        },
        view, "one");
  }
  EXPECT_TRUE(fixture.conflicts(plan));
}

TEST(CommitTable, EveryWrittenKeyIsComparedExceptPushGuard) {
  for (const Race& race : races()) {
    SCOPED_TRACE(race.what);
    Fixture fixture;
    race.before(fixture);
    Snapshot view = fixture.now();
    const Plan plan = planned(race.second(fixture), view, "op");
    ASSERT_TRUE(plan.commit);
    const auto compared = [&plan](std::string_view key) {
      return std::ranges::any_of(plan.commit->compares, [key](const meta::Compare& c) { return c.key == key; });
    };
    for (const meta::Put& put : plan.commit->puts) {
      EXPECT_EQ(compared(put.key), !put.key.starts_with("push-guard/")) << put.key;
      EXPECT_TRUE(written_by(put.value, "op")) << put.key;
    }
    for (const std::string& key : plan.commit->deletes) EXPECT_TRUE(compared(key)) << key;
  }
}

// ---- refusals ---------------------------------------------------------------------------------------------------

TEST(Plans, AnOldReceiptMustBeRenewed) {
  Fixture fixture;
  const Planner stale = fixture.linking("app", "x");
  fixture.tick(1);
  fixture.must(stale);  // A receipt that is one tick old still counts.
  fixture.tick(1);
  EXPECT_EQ(fixture.refusal(stale), ErrorCode::conflict);
  LinkUpload other_disk{name("app"), digest("x"), 1, {{"n1", "disk-of-before", fixture.catalog->newest_tick()}}};
  EXPECT_EQ(fixture.refusal([=](const Planning& p) { return plan_link(p, other_disk); }), ErrorCode::conflict);
}

TEST(Plans, APushNeedsItsBlobs) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.link("elsewhere", "foreign");
  EXPECT_EQ(fixture.refusal(fixture.putting("app", "m", image({"layer", "foreign"}))), ErrorCode::missing_reference);
  auto with_foreign = image({"layer"});
  with_foreign->foreign.push_back(testing::blob("foreign"));
  fixture.put("app", "m", with_foreign);
  fixture.put("app", "i", index({"m"}));
  // A foreign blob is referenced but not present.
  EXPECT_FALSE(fixture.now().blob(name("app"), digest("foreign")).value());
}

TEST(Plans, SizesAreComparedOnlyWithContentOfTheRepository) {
  Fixture fixture;
  common(fixture);
  const auto twice = image({"layer", "layer"});
  twice->blobs.back().size += 1;
  EXPECT_EQ(fixture.refusal(fixture.putting("app", "m", twice)), ErrorCode::invalid);
  const auto list = index({"m1"});
  list->children.front().size += 1;
  EXPECT_EQ(fixture.refusal(fixture.putting("app", "i", list)), ErrorCode::invalid);
  fixture.put("elsewhere", "i", list);
  ManifestPut imported = fixture.push("app", "m", twice);
  imported.check_sizes = false;
  fixture.must([&](const Planning& p) { return plan_put_manifest(p, imported); });
  fixture.put("app", "m", twice, {"another-tag"});
  fixture.put("app", "right", image({"layer"}));
}

TEST(Plans, SweptSparseIndexCanBeRestored) {
  Fixture fixture;
  fixture.put("app", "idx", index({"absent"}));
  fixture.tick(10);
  EXPECT_EQ(fixture.sweep("app"), 1u);
  fixture.must([](const Planning& p) { return plan_restore_manifest(p, name("app"), digest("idx")); });
  EXPECT_TRUE(fixture.now().manifest(name("app"), digest("idx")).value());
}

TEST(Plans, PermissionChecksAndPreconditionsSeeCurrentTags) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.put("app", "m1", image({"layer"}), {"a"});
  auto put = fixture.push("app", "m2", image({"layer"}), {"a", "b"});
  std::vector<std::string> asked;
  put.may_put_tag = [&asked](const oci::Tag& t, const oci::Digest* current) -> Result<void> {
    asked.push_back(t.text() + (current != nullptr ? "=" + current->text() : ""));
    if (current != nullptr) return make_error(ErrorCode::denied, "immutable");
    return {};
  };
  const auto plan = [&put](const Planning& p) { return plan_put_manifest(p, put); };
  EXPECT_EQ(fixture.refusal(plan), ErrorCode::denied);
  EXPECT_EQ(asked.front(), "a=" + digest("m1").text());
  EXPECT_FALSE(fixture.now().tag(name("app"), tag("b")).value());  // The push had no effect.
  put.may_put_tag = nullptr;
  put.if_match = digest("m1");
  EXPECT_EQ(fixture.refusal(plan), ErrorCode::precondition);  // Tag "b" does not exist.
  put.tags = {tag("a")};
  fixture.must(plan);
  put.if_match.reset();
  put.if_none_match = true;
  EXPECT_EQ(fixture.refusal(plan), ErrorCode::precondition);
  put.tags = {tag("c")};
  fixture.must(plan);
}

// The subject is pushed between the retention decision and its commit.
TEST(Plans, TagDoesNotExpireWhileItsSubjectExists) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.put("app", "signature", image({"layer"}), {"sig"});
  const Revision mod = fixture.now().mod_of(keys::tag(name("app"), tag("sig"))).value();
  const auto expiring = [mod](const Planning& p) {
    return plan_expire(p, name("app"), {{tag("sig"), mod, digest("subject")}});
  };
  fixture.put("app", "subject", image({"layer"}));
  fixture.must(expiring);
  EXPECT_TRUE(fixture.now().tag(name("app"), tag("sig")).value());
  fixture.must(fixture.deleting_manifest("app", "subject"));
  fixture.must(expiring);
  EXPECT_FALSE(fixture.now().tag(name("app"), tag("sig")).value());
}

TEST(Plans, TagLimitIsAcceptedAndOneMoreIsRejected) {
  Fixture fixture;
  std::vector<std::string> tags;
  for (int i = 0; i < 100; ++i) tags.push_back("t" + std::to_string(i));
  fixture.put("app", "m", image({}), tags);
  fixture.must(fixture.deleting_manifest("app", "m"));
  tags.push_back("one-more");
  EXPECT_EQ(fixture.refusal(fixture.putting("app", "m", image({}), tags)), ErrorCode::too_many);
}

TEST(Plans, ReferencedContentCannotBeDeleted) {
  Fixture fixture;
  common(fixture);
  fixture.put("app", "idx", index({"m2"}), {"multi"});
  EXPECT_EQ(fixture.refusal(fixture.deleting_blob("app", "layer")), ErrorCode::referenced);
  EXPECT_EQ(fixture.refusal(fixture.deleting_manifest("app", "m2")), ErrorCode::referenced);
  EXPECT_EQ(fixture.refusal(fixture.deleting_blob("app", "nothing")), ErrorCode::not_found);
  EXPECT_EQ(fixture.refusal(fixture.deleting_manifest("app", "nothing")), ErrorCode::not_found);
  EXPECT_EQ(fixture.refusal(fixture.deleting_tag("app", "nothing")), ErrorCode::not_found);
  fixture.must(fixture.deleting_manifest("app", "idx"));
  fixture.must(fixture.deleting_manifest("app", "m2"));
  fixture.must(fixture.deleting_blob("app", "other"));
  EXPECT_EQ(fixture.refusal(fixture.deleting_blob("app", "other")), ErrorCode::not_found);
}

TEST(Plans, MountRequiresBlobInSourceRepository) {
  Fixture fixture;
  common(fixture);
  EXPECT_EQ(fixture.refusal(fixture.mounting("copy", "app", "nothing")), ErrorCode::not_found);
  fixture.must(fixture.mounting("copy", "app", "layer"));
  const auto copied = fixture.now().blob(name("copy"), digest("layer")).value();
  ASSERT_TRUE(copied);
  EXPECT_EQ(copied->size, 5u);
  fixture.must(fixture.deleting_blob("app", "other"));
  EXPECT_EQ(fixture.refusal(fixture.mounting("copy", "app", "other")), ErrorCode::not_found);
}

TEST(Plans, ViewThatMayLackTicksRulesOutARenewalOnlyWithAMargin) {
  Fixture fixture;
  common(fixture);
  const auto may_need = [&fixture](const char* blob, std::uint64_t missed_ticks) {
    Snapshot view = fixture.now();
    const BlobState state = view.blob(name("app"), digest(blob)).value().value();
    return may_need_renewal(view, name("app"), digest(blob), state, missed_ticks).value();
  };
  EXPECT_FALSE(may_need("other", 1));
  fixture.tick(1);
  EXPECT_FALSE(may_need("other", 0));
  EXPECT_TRUE(may_need("other", 1));
  fixture.tick(5);
  EXPECT_FALSE(may_need("layer", 1));
  EXPECT_TRUE(may_need("layer", 2)) << "its tag may have gone two ticks ago";
}

TEST(Plans, HeadRenewsOnlyUnreferencedRecordsAfterTwoTicks) {
  Fixture fixture;
  common(fixture);
  const auto changed = [&fixture](const Planner& planner) { return fixture.submit(planner).value().changed; };
  fixture.tick(1);
  EXPECT_FALSE(changed(fixture.renewing_blob("app", "other")));
  fixture.tick(1);
  EXPECT_TRUE(changed(fixture.renewing_blob("app", "other")));
  EXPECT_FALSE(changed(fixture.renewing_blob("app", "other")));
  EXPECT_FALSE(changed(fixture.renewing_blob("app", "layer")));  // A manifest references it.
  const auto renew = [](std::string id) -> Planner {
    return [d = digest(id)](const Planning& p) { return plan_renew_manifest(p, name("app"), d); };
  };
  EXPECT_FALSE(changed(renew("m1")));  // It has a tag.
  EXPECT_TRUE(changed(renew("m2")));
  EXPECT_EQ(fixture.refusal(renew("nothing")), ErrorCode::not_found);
}

TEST(Plans, NewDiskDeletesWatermark) {
  Fixture fixture;
  const auto put_watermark = [](const Planning& p) -> Result<Plan> {
    meta::Commit commit{p.operation, {}, {{keys::watermark("n1"), "{}", 0}}, {}};
    return Plan{commit, std::nullopt};
  };
  fixture.must(put_watermark);
  fixture.must(restart(fixture));
  EXPECT_NE(fixture.now().mod_of(keys::watermark("n1")).value(), 0u);
  EXPECT_EQ(fixture.refusal(restart(fixture)), ErrorCode::conflict);  // The node is still alive.
  fixture.must([](const Planning& p) -> Result<Plan> {
    return Plan{meta::Commit{p.operation, {}, {}, {keys::alive("n1")}}, std::nullopt};
  });
  NodeRecord fresh = fixture.node_record();
  fresh.disk = "disk-2";
  fixture.must([fresh](const Planning& p) { return plan_node_start(p, "n1", fresh); });
  EXPECT_EQ(fixture.now().mod_of(keys::watermark("n1")).value(), 0u);
}

// A computed age is at most a sixteenth too low.
TEST(Plans, TickHistoryIsThinnedWithBoundedError) {
  Fixture fixture;
  fixture.link("app", "x");
  const Revision mod = fixture.now().mod_of(keys::link(name("app"), digest("x"))).value();
  for (std::uint64_t ticks = 1; ticks <= 300; ++ticks) {
    fixture.tick();
    auto view = fixture.now();
    const auto age = view.age(mod).value();
    EXPECT_LE(age, ticks);
    EXPECT_GE(age, ticks - ticks / recent_ticks);
  }
  const auto tick = fixture.now().tick().value();
  EXPECT_EQ(tick->record.number, 301u);
  EXPECT_EQ(fixture.catalog->newest_tick(), 301u);
  EXPECT_GE(tick->record.past.size(), recent_ticks);
  EXPECT_LE(tick->record.past.size(), recent_ticks * 6);
}

}  // namespace
}  // namespace hansa::catalog::plan_test
