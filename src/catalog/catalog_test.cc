// submit(): conflicts, refusals that a barrier turns, and outcomes that the store does not tell (H8, H9).
#include "catalog/catalog.h"

#include <gtest/gtest.h>

#include <deque>

#include "catalog/testing/fixture.h"

namespace hansa::catalog {
namespace {

using meta::CommitOutcome;
using meta::CommitStatus;
using testing::Fixture;
using testing::digest;
using testing::image;
using testing::name;
using testing::tag;

// A store between the catalog and the real one: loses answers, applies late, and lets others come first.
class Meddler final : public meta::MetadataStore {
 public:
  enum class Act { pass, lose_answer, lose_commit, say_full_after, say_full };
  explicit Meddler(Fixture& fixture) : fixture_(fixture) {}

  Result<std::unique_ptr<meta::Snapshot>> snapshot() override { return fixture_.store->snapshot(); }
  io::Task<Result<meta::Fence>> barrier() override {
    ++barriers;
    if (at_barrier) std::exchange(at_barrier, nullptr)();
    return fixture_.store->barrier();
  }
  io::Task<Result<CommitOutcome>> commit(meta::Commit commit) override {
    ++commits;
    operations.push_back(commit.operation);
    const Act act = acts.empty() ? Act::pass : acts.front();
    if (!acts.empty()) acts.pop_front();
    if (!meanwhile.empty()) {
      meta::Commit other = std::move(meanwhile.front());
      meanwhile.pop_front();
      if (!other.operation.empty()) HANSA_CO_CHECK(co_await fixture_.store->commit(std::move(other)));
    }
    if (act == Act::lose_commit) co_return CommitOutcome{};
    const Error full = make_error(ErrorCode::out_of_space, "the store is full");
    if (act == Act::say_full) co_return full;
    HANSA_CO_TRY(const CommitOutcome outcome, co_await fixture_.store->commit(std::move(commit)));
    if (act == Act::lose_answer) co_return CommitOutcome{};
    if (act == Act::say_full_after) co_return full;
    co_return outcome;
  }
  Result<std::unique_ptr<meta::Subscription>> follow(Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return fixture_.store->follow(from, [this, listener = std::move(listener)](const meta::ChangeSet& changes) {
      listener(read_anew ? meta::ChangeSet{.revision = changes.revision, .changes = {}, .more = true} : changes);
    });
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return fixture_.store->lease(ttl); }

  std::deque<Act> acts;                // for the next commits
  std::deque<meta::Commit> meanwhile;  // come before the next commits; an empty operation: none
  std::function<void()> at_barrier;
  bool read_anew = false;  // followers are told no more than that much changed
  int commits = 0;
  int barriers = 0;
  std::vector<std::string> operations;

 private:
  Fixture& fixture_;
};

struct Meddled : Fixture {
  Meddled() {
    link("app", "layer");
    put("app", "m", image({"layer"}), {"v"});
    auto made =
        Catalog::open(meddler, [this] { return old_view ? old_view() : store->read(); }, view, clock, random, log);
    EXPECT_TRUE(made);
    meddled = *std::move(made);
  }
  ~Meddled() { meddled.reset(); }
  Result<Submitted> run(Planner planner) { return sim::run(world, executor, meddled->submit(std::move(planner))); }
  // A commit that moves the tag, with planned compares of its own.
  meta::Commit moving(const char* operation, const char* id) {
    TagRecord record;
    record.operation = operation;
    record.digest = digest(id);
    return {operation, {}, {{keys::tag(name("app"), tag("v")), encode(record), 0}}, {}};
  }
  Meddler meddler{*this};
  std::unique_ptr<Catalog> meddled;
  Catalog::Read old_view;
};

TEST(Submit, AConflictIsPlannedAgainWithANewOperation) {
  Meddled fixture;
  fixture.meddler.meanwhile.push_back(fixture.moving("other", "m"));
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.meddler.commits, 2);
  EXPECT_NE(fixture.meddler.operations[0], fixture.meddler.operations[1]);
  EXPECT_FALSE(fixture.now().tag(name("app"), tag("v")).value());
}

TEST(Submit, EndlessConflictsEndAsUnavailable) {
  Meddled fixture;
  for (int i = 0; i < max_plan_attempts; ++i) fixture.meddler.meanwhile.push_back(fixture.moving("other", "m"));
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::unavailable);
  EXPECT_EQ(fixture.meddler.commits, max_plan_attempts);
}

// The view lags: what it does not show yet is there after a barrier (H9).
TEST(Submit, ARefusalIsPlannedOnceMoreAfterABarrier) {
  Meddled fixture;
  fixture.meddler.at_barrier = [&fixture] {
    // The blob that the push needs arrives with the barrier.
    fixture.old_view = nullptr;
  };
  auto lagging = std::make_shared<std::unique_ptr<meta::sqlite::ReadTransaction>>(fixture.store->read().value());
  fixture.old_view = [lagging] { return Result<std::unique_ptr<meta::sqlite::ReadTransaction>>(std::move(*lagging)); };
  fixture.link("app", "late");
  const auto done = fixture.run(fixture.putting("app", "n", image({"late"})));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.meddler.barriers, 1);
  const auto refused = fixture.run(fixture.putting("app", "n2", image({"never"})));
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::missing_reference);
  EXPECT_EQ(fixture.meddler.barriers, 2);
}

TEST(Submit, AnUnknownCommitThatNeverHappenedIsSubmittedAgainAsItWas) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::lose_commit};
  const auto done = fixture.run(fixture.putting("app", "n", image({"layer"}), {"n"}));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.meddler.commits, 2);
  EXPECT_EQ(fixture.meddler.operations[0], fixture.meddler.operations[1]);
}

TEST(Submit, AnUnknownCommitThatHappenedIsFound) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::lose_answer};
  const auto done = fixture.run(fixture.putting("app", "n", image({"layer"}), {"n"}));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(done->operation, fixture.meddler.operations[0]);
  EXPECT_EQ(fixture.now().tag(name("app"), tag("n")).value()->manifest.digest, digest("n"));
}

TEST(Submit, AnUnknownDeleteThatHappenedIsFoundByTheHead) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::lose_answer};
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_TRUE(done) << describe(done.error());
}

// Committed, then deleted by another: the tombstone still says who had put it.
TEST(Submit, AnUnknownPushIsFoundInItsTombstone) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::lose_answer};
  fixture.meddler.at_barrier = nullptr;
  fixture.meddler.meanwhile.resize(2);
  // Before the second submission another client deletes the manifest: planned by hand, as its planner would.
  ManifestTombstone tombstone;
  tombstone.operation = "delete";
  bool deleted = false;
  const Planner planner = fixture.putting("app", "n", image({"layer"}));
  const auto watching = [&](const Planning& p) {
    if (!deleted) {
      deleted = true;
      tombstone.was.operation = p.operation;
      fixture.meddler.meanwhile[1] = {"delete",
                                  {},
                                  {{keys::tombstone(name("app"), digest("n")), encode(tombstone), 0},
                                   {keys::repo(name("app")), encode(RepositoryRecord{}), 0}},
                                  {keys::manifest(name("app"), digest("n"))}};
    }
    return planner(p);
  };
  const auto done = fixture.run(watching);
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.meddler.commits, 2);
  EXPECT_FALSE(fixture.now().manifest(name("app"), digest("n")).value());
}

// Never applied, and now it cannot be: a key that it would have written stands where it stood, so it is planned anew.
TEST(Submit, AnUnknownCommitThatLostIsPlannedAnew) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::lose_commit};
  fixture.meddler.meanwhile = {meta::Commit{}, fixture.moving("other", "m")};
  const auto done = fixture.run(fixture.putting("app", "n", image({"layer"}), {"v"}));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.meddler.commits, 3);
  EXPECT_EQ(fixture.now().tag(name("app"), tag("v")).value()->manifest.digest, digest("n"));
}

// Another took the tag that this one was to create. Were it deleted, the first submission could still come and bring
// back what its client was told had been refused.
TEST(Submit, AnUnknownCommitThatMayStillComeIsNotRefused) {
  Meddled fixture;
  fixture.put("app", "n", image({"layer"}));
  fixture.meddler.acts = {Meddler::Act::lose_commit};
  meta::Commit other = fixture.moving("other", "m");
  other.puts.front().key = keys::tag(name("app"), tag("new"));
  fixture.meddler.meanwhile = {meta::Commit{}, other};
  ManifestPut put = fixture.push("app", "n", image({"layer"}), {"new"});
  put.if_none_match = true;
  const auto done = fixture.run([put](const Planning& p) { return plan_put_manifest(p, put); });
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::ambiguous);
}

// All keys moved and none shows the operation: it may have been applied and overwritten. Nobody can say.
TEST(Submit, WhatCannotBeToldIsAmbiguous) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::lose_commit};
  fixture.meddler.meanwhile = {meta::Commit{}, fixture.moving("other", "m")};
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::ambiguous);
}

TEST(Submit, AStoreThatNeverAnswersIsAmbiguousInTheEnd) {
  Meddled fixture;
  fixture.meddler.acts.assign(1000, Meddler::Act::lose_commit);
  const auto began = fixture.clock.monotonic();
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().code, ErrorCode::ambiguous);
  EXPECT_GE(fixture.clock.monotonic() - began, settle_within) << "as long as another leader may take";
  EXPECT_LT(fixture.clock.monotonic() - began, settle_within + 2 * max_backoff);
}

// etcd carries out some transactions that it answers so (its quota is crossed between its two looks).
TEST(Submit, AFullStoreThatTookTheCommitAllTheSameIsBelievedByWhatItShows) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::say_full_after};
  const auto done = fixture.run(fixture.deleting_tag("app", "v"));
  ASSERT_TRUE(done) << describe(done.error());
  EXPECT_EQ(fixture.meddler.commits, 1);
  EXPECT_FALSE(fixture.now().tag(name("app"), tag("v")).value());
}

TEST(Submit, AFullStoreIsSaidToBeFull) {
  Meddled fixture;
  fixture.meddler.acts = {Meddler::Act::say_full};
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

TEST(Catalog, KnowsTheNewestTickOfAViewThatWasReadAnew) {
  Meddled fixture;
  fixture.meddler.read_anew = true;
  fixture.tick(3);
  EXPECT_EQ(fixture.meddled->newest_tick(), 4u);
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
  EXPECT_TRUE(fixture.now().blob(name("app"), digest("layer")).value()->held);
}

}  // namespace
}  // namespace hansa::catalog
