// Tests of Catalog::submit(): conflicts, rejections caused by a stale view, and unknown outcomes (H8, H9).
#include "catalog/catalog.h"

#include <gtest/gtest.h>

#include <deque>

#include "catalog/testing/fixture.h"

namespace hansa::catalog::catalog_test {
namespace {

using meta::CommitOutcome;
using meta::CommitStatus;
using testing::digest;
using testing::Fixture;
using testing::image;
using testing::name;
using testing::tag;

// Wraps the real store to lose responses, drop commits and interleave other commits.
class FaultyStore final : public meta::MetadataStore {
 public:
  enum class Act { pass, lose_answer, lose_commit, report_full_after, report_full };
  explicit FaultyStore(Fixture& fixture) : fixture_(fixture) {}

  Result<std::unique_ptr<meta::Snapshot>> snapshot() override { return fixture_.store->snapshot(); }
  io::Task<Result<meta::BarrierResult>> barrier() override {
    ++barriers;
    if (at_barrier) std::exchange(at_barrier, nullptr)();
    return fixture_.store->barrier();
  }
  io::Task<Result<CommitOutcome>> commit(meta::Commit commit) override {
    ++commits;
    operations.push_back(commit.operation);
    const Act act = acts.empty() ? Act::pass : acts.front();
    if (!acts.empty()) acts.pop_front();
    if (!interleaved.empty()) {
      meta::Commit other = std::move(interleaved.front());
      interleaved.pop_front();
      if (!other.operation.empty()) HANSA_CO_RETURN_IF_ERROR(co_await fixture_.store->commit(std::move(other)));
    }
    if (act == Act::lose_commit) co_return CommitOutcome{};
    const Error full = make_error(ErrorCode::out_of_space, "the store is full");
    if (act == Act::report_full) co_return full;
    HANSA_CO_TRY(const CommitOutcome outcome, co_await fixture_.store->commit(std::move(commit)));
    if (act == Act::lose_answer) co_return CommitOutcome{};
    if (act == Act::report_full_after) co_return full;
    co_return outcome;
  }
  Result<std::unique_ptr<meta::Subscription>> follow(Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return fixture_.store->follow(from, [this, listener = std::move(listener)](const meta::ChangeSet& changes) {
      listener(reload_only ? meta::ChangeSet{.revision = changes.revision, .changes = {}, .more = true} : changes);
    });
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return fixture_.store->lease(ttl); }

  std::deque<Act> acts;  // Faults for the next commits, in order.
  // Applied before each of the next commits. An entry without an operation id is skipped.
  std::deque<meta::Commit> interleaved;
  std::function<void()> at_barrier;
  bool reload_only = false;  // If true, listeners receive only a reload notice instead of the changes.
  int commits = 0;
  int barriers = 0;
  std::vector<std::string> operations;

 private:
  Fixture& fixture_;
};

struct FaultyFixture : Fixture {
  FaultyFixture() {
    link("app", "layer");
    put("app", "m", image({"layer"}), {"v"});
    auto made =
        Catalog::open(faulty_store, [this] { return old_view ? old_view() : store->read(); }, view, clock, random, log);
    EXPECT_TRUE(made);
    faulty_catalog = *std::move(made);
  }
  ~FaultyFixture() { faulty_catalog.reset(); }
  Result<Submitted> run(Planner planner) {
    return sim::run(world, executor, faulty_catalog->submit(std::move(planner)));
  }
  // Returns an unconditional commit that points tag "v" at manifest `id`.
  meta::Commit moving(const char* operation, const char* id) {
    TagRecord record;
    record.operation = operation;
    record.digest = digest(id);
    return {operation, {}, {{keys::tag(name("app"), tag("v")), encode(record), 0}}, {}};
  }
  FaultyStore faulty_store{*this};
  std::unique_ptr<Catalog> faulty_catalog;
  Catalog::Read old_view;
};

TEST(Submit, ConflictIsReplannedWithNewOperationId) {
  FaultyFixture fixture;
  fixture.faulty_store.interleaved.push_back(fixture.moving("other", "m"));
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.faulty_store.commits, 2);
  EXPECT_NE(fixture.faulty_store.operations[0], fixture.faulty_store.operations[1]);
  EXPECT_FALSE(fixture.now().tag(name("app"), tag("v")).value());
}

TEST(Submit, EndlessConflictsEndAsUnavailable) {
  FaultyFixture fixture;
  for (int i = 0; i < max_plan_attempts; ++i) fixture.faulty_store.interleaved.push_back(fixture.moving("other", "m"));
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::unavailable);
  EXPECT_EQ(fixture.faulty_store.commits, max_plan_attempts);
}

// The view lags behind the store until the barrier (H9).
TEST(Submit, RejectionIsReplannedOnceAfterBarrier) {
  FaultyFixture fixture;
  fixture.faulty_store.at_barrier = [&fixture] {
    // The blob that the push needs arrives with the barrier.
    fixture.old_view = nullptr;
  };
  auto lagging = std::make_shared<std::unique_ptr<meta::sqlite::ReadTransaction>>(fixture.store->read().value());
  fixture.old_view = [lagging] { return Result<std::unique_ptr<meta::sqlite::ReadTransaction>>(std::move(*lagging)); };
  fixture.link("app", "late");
  const auto done = fixture.run(fixture.putting("app", "n", image({"late"})));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.faulty_store.barriers, 1);
  const auto refused = fixture.run(fixture.putting("app", "n2", image({"never"})));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::missing_reference);
  EXPECT_EQ(fixture.faulty_store.barriers, 2);
}

TEST(Submit, LostCommitIsResubmittedUnchanged) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::lose_commit};
  const auto done = fixture.run(fixture.putting("app", "n", image({"layer"}), {"n"}));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.faulty_store.commits, 2);
  EXPECT_EQ(fixture.faulty_store.operations[0], fixture.faulty_store.operations[1]);
}

TEST(Submit, CommitWithLostResponseSucceeds) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::lose_answer};
  const auto done = fixture.run(fixture.putting("app", "n", image({"layer"}), {"n"}));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(done->operation, fixture.faulty_store.operations[0]);
  EXPECT_EQ(fixture.now().tag(name("app"), tag("n")).value()->manifest.digest, digest("n"));
}

TEST(Submit, DeleteWithLostResponseIsFoundInHeadRecord) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::lose_answer};
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_TRUE(done) << describe(done.error());
}

// If another client deletes the manifest after the commit, the tombstone still records which operation pushed it.
TEST(Submit, PushWithLostResponseIsFoundInTombstone) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::lose_answer};
  fixture.faulty_store.at_barrier = nullptr;
  fixture.faulty_store.interleaved.resize(2);
  // Another client deletes the manifest before the resubmission. The commit is built by hand.
  ManifestTombstone tombstone;
  tombstone.operation = "delete";
  bool deleted = false;
  const Planner planner = fixture.putting("app", "n", image({"layer"}));
  const auto watching = [&](const Planning& p) {
    if (!deleted) {
      deleted = true;
      tombstone.manifest.operation = p.operation;
      fixture.faulty_store.interleaved[1] = {"delete",
                                             {},
                                             {{keys::tombstone(name("app"), digest("n")), encode(tombstone), 0},
                                              {keys::delete_guard(name("app")), encode(RepositoryRecord{}), 0}},
                                             {keys::manifest(name("app"), digest("n"))}};
    }
    return planner(p);
  };
  const auto done = fixture.run(watching);
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.faulty_store.commits, 2);
  EXPECT_FALSE(fixture.now().manifest(name("app"), digest("n")).value());
}

// The commit was never applied, because a key that it writes is unchanged, and it no longer can be.
TEST(Submit, LostCommitThatNowConflictsIsReplanned) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::lose_commit};
  fixture.faulty_store.interleaved = {meta::Commit{}, fixture.moving("other", "m")};
  const auto done = fixture.run(fixture.putting("app", "n", image({"layer"}), {"v"}));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.faulty_store.commits, 3);
  EXPECT_EQ(fixture.now().tag(name("app"), tag("v")).value()->manifest.digest, digest("n"));
}

// The first manifests of a repository race for its kind, and those under a quota for the quota's conflict key. On a
// slow store, the response that reports the conflict may arrive too late.
TEST(Submit, LostConflictOverAKeyThatTheFirstPushCreatesIsReplanned) {
  for (const std::string& key : {keys::repository_kind(name("new")), key_name::quota + std::string("repositories")}) {
    FaultyFixture fixture;
    fixture.link("new", "layer");
    const bool is_quota = key.starts_with(key_name::quota);
    fixture.faulty_store.acts = {FaultyStore::Act::lose_answer};
    fixture.faulty_store.interleaved = {{"other", {}, {{key, is_quota ? "{}" : encode(KindRecord{}), 0}}, {}}};
    const Planner push = fixture.putting("new", "n", image({"layer"}), {"v"});
    const auto done = fixture.run([&](const Planning& planning) -> Result<Plan> {
      HANSA_TRY(Plan plan, push(planning));
      if (is_quota) HANSA_RETURN_IF_ERROR(compare_unchanged(planning.view, key, *plan.commit));
      return plan;
    });
    EXPECT_TRUE(done) << key << ": " << describe(done.error());
    EXPECT_TRUE(fixture.now().tag(name("new"), tag("v")).value()) << key;
  }
}

// Another client created the same tag first. If that tag were deleted, the delayed first submission could still apply,
// so the push must not be reported as rejected.
TEST(Submit, LostCommitThatMayStillApplyIsAmbiguous) {
  FaultyFixture fixture;
  fixture.put("app", "n", image({"layer"}));
  fixture.faulty_store.acts = {FaultyStore::Act::lose_commit};
  meta::Commit other = fixture.moving("other", "m");
  other.puts.front().key = keys::tag(name("app"), tag("new"));
  fixture.faulty_store.interleaved = {meta::Commit{}, other};
  ManifestPut put = fixture.push("app", "n", image({"layer"}), {"new"});
  put.if_none_match = true;
  const auto done = fixture.run([put](const Planning& p) { return plan_put_manifest(p, put); });
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::ambiguous);
}

// Every key has changed and none has the operation id, so the commit may have been applied and then overwritten.
TEST(Submit, OverwrittenKeysMakeOutcomeAmbiguous) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::lose_commit};
  fixture.faulty_store.interleaved = {meta::Commit{}, fixture.moving("other", "m")};
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::ambiguous);
}

TEST(Submit, UnresponsiveStoreIsAmbiguousAfterTimeout) {
  FaultyFixture fixture;
  fixture.faulty_store.acts.assign(1000, FaultyStore::Act::lose_commit);
  const auto began = fixture.clock.monotonic();
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::ambiguous);
  EXPECT_GE(fixture.clock.monotonic() - began, settle_within) << "must wait long enough for a leader election";
  EXPECT_LT(fixture.clock.monotonic() - began, settle_within + 2 * max_backoff);
}

// etcd applies some transactions for which it reports out of space, when the quota is crossed between its two checks.
TEST(Submit, CommitAppliedDespiteOutOfSpaceErrorSucceeds) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::report_full_after};
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.faulty_store.commits, 1);
  EXPECT_FALSE(fixture.now().tag(name("app"), tag("v")).value());
}

TEST(Submit, FullStoreFailsWithOutOfSpace) {
  FaultyFixture fixture;
  fixture.faulty_store.acts = {FaultyStore::Act::report_full};
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::out_of_space);
  EXPECT_TRUE(fixture.now().tag(name("app"), tag("v")).value());
}

TEST(Catalog, KnowsTheNewestTickAfterARestart) {
  Fixture fixture;
  fixture.tick(3);
  EXPECT_EQ(fixture.catalog->newest_tick(), 4u);
  fixture.close();
  fixture.open();
  EXPECT_EQ(fixture.catalog->newest_tick(), 4u);
}

TEST(Catalog, KnowsTheNewestTickAfterViewReload) {
  FaultyFixture fixture;
  fixture.faulty_store.reload_only = true;
  fixture.tick(3);
  EXPECT_EQ(fixture.faulty_catalog->newest_tick(), 4u);
}

TEST(Catalog, AnAcknowledgedPushSurvivesAPowerCut) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.put("app", "m", image({"layer"}), {"v"});
  fixture.catalog.reset();
  fixture.disk.crash();
  fixture.close();
  fixture.open();
  EXPECT_TRUE(fixture.now().tag(name("app"), tag("v")).value());
  EXPECT_TRUE(fixture.now().blob(name("app"), digest("layer")).value()->referenced);
}

}  // namespace
}  // namespace hansa::catalog::catalog_test
