// Tests of writing and folding pull batches.
#include "catalog/plan/counter_plan.h"

#include <gtest/gtest.h>

#include "catalog/query/pulls.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::counter_plan_test {
namespace {

using testing::digest;
using testing::Fixture;
using testing::name;

class CounterPlan : public ::testing::Test {
 protected:
  CounterPlan() { lead(); }
  // Takes over task leadership, as a new leader would.
  void lead() {
    for (const bool remove : {true, false}) {
      fixture.must([remove](const Planning& p) -> Result<Plan> {
        meta::Commit commit{p.operation, {}, {}, {}};
        if (remove) {
          commit.deletes.emplace_back("task/pulls");
        } else {
          commit.puts.push_back({"task/pulls", encode_operation_id(p.operation), 0});
        }
        return Plan{std::move(commit), std::nullopt};
      });
    }
    task = {"task/pulls", fixture.now().get("task/pulls").value()->create};
  }
  static PullBatchRecord counts(const std::string& repository, std::uint64_t pulls, std::int64_t last = 7) {
    PullsByRepository pending;
    add_pulls(pending, repository, digest("m").text(), "v1", {pulls, last});
    return take_batch(pending);
  }
  Planner putting(const std::string& node, const std::string& batch, const PullBatchRecord& record) const {
    return [=](const Planning& p) { return plan_pulls(p, node, batch, record); };
  }
  Planner folding() const {
    return [t = task](const Planning& p) { return plan_fold(p, t); };
  }
  bool changes(Planner planner) { return fixture.submit(std::move(planner)).value().changed; }
  void fold_all() {
    int folds = 0;
    while (changes(folding())) ASSERT_LT(++folds, 1000);
  }
  Plan planned(const Planner& planner) {
    auto view = fixture.now();
    return planner(Planning{view, "planned", {}}).value();
  }
  std::uint64_t pulls(const std::string& repository) {
    const auto stats = fixture.now().stats(name(repository)).value();
    return stats ? stats->record.pulls : 0;
  }

  Fixture fixture;
  TaskLeadership task;
};

TEST_F(CounterPlan, FoldSumsAndDeletesBatchesOfSeveralNodes) {
  fixture.put("app", "m", testing::image({}), {"v1"});
  fixture.must(putting("n1", "b1", counts("app", 3, 10)));
  fixture.must(putting("n2", "b1", counts("app", 4, 5)));
  fixture.must(putting("n2", "b2", counts("other", 1)));
  fold_all();
  const auto stats = fixture.now().stats(name("app")).value();
  ASSERT_TRUE(stats);
  EXPECT_EQ(stats->record.pulls, 7U) << "a pull by tag counts once";
  EXPECT_EQ(stats->record.last_ms, 10);
  auto view = fixture.now();
  const PullCounts folded = folded_pulls(view, name("app")).value();
  EXPECT_EQ(folded.at(":v1").pulls, 7U);
  EXPECT_EQ(folded.at(pull_id(digest("m").text())).pulls, 7U);
  EXPECT_EQ(pulls("other"), 1U);
  EXPECT_TRUE(fixture.now().pull_batches(10)->empty());
}

TEST_F(CounterPlan, RepeatedBatchIsIgnoredBeforeAndAfterFold) {
  EXPECT_TRUE(changes(putting("n1", "b1", counts("app", 3))));
  EXPECT_FALSE(changes(putting("n1", "b1", counts("app", 3))));
  fold_all();
  EXPECT_FALSE(changes(putting("n1", "b1", counts("app", 3))));
  EXPECT_TRUE(changes(putting("n1", "b2", counts("app", 1))));
  fold_all();
  EXPECT_EQ(pulls("app"), 4U);
}

// The first attempt had an unknown outcome and arrives after the second was committed, or even folded.
TEST_F(CounterPlan, ALateAttemptConflicts) {
  const Plan first = planned(putting("n1", "b1", counts("app", 3)));
  fixture.must(putting("n1", "b1", counts("app", 3)));
  EXPECT_TRUE(fixture.conflicts(first));
  fold_all();
  EXPECT_TRUE(fixture.conflicts(first));
  EXPECT_EQ(pulls("app"), 3U);
}

TEST_F(CounterPlan, RepeatedFoldAndFormerLeadersFoldConflict) {
  fixture.must(putting("n1", "b1", counts("app", 3)));
  const Plan fold = planned(folding());
  const Plan former = planned(folding());
  EXPECT_FALSE(fixture.conflicts(fold));
  EXPECT_TRUE(fixture.conflicts(fold));
  fixture.must(putting("n1", "b2", counts("app", 1)));
  const Plan stale_leader_plan = planned(folding());
  lead();
  EXPECT_TRUE(fixture.conflicts(stale_leader_plan));
  EXPECT_TRUE(fixture.conflicts(former));
  fold_all();
  EXPECT_EQ(pulls("app"), 4U);
}

// The largest possible batches: many repositories, with the longest digests and tags.
TEST_F(CounterPlan, LargeBatchesFoldInPartsWithoutLoss) {
  PullsByRepository pending;
  std::uint64_t total = 0;
  for (int repository = 0; repository < 300; ++repository) {
    for (int manifest = 0; manifest < 20; ++manifest) {
      const auto id = oci::Digest::compute(oci::Algorithm::sha512, as_bytes(std::to_string(manifest)));
      add_pulls(pending, "r" + std::to_string(repository), id.text(), std::string(120, 't') + std::to_string(manifest),
                {2, 1'700'000'000'000});
      total += 2;
    }
  }
  int batches = 0;
  while (!pending.empty()) {
    const PullBatchRecord record = take_batch(pending);
    EXPECT_LE(encode(record).size(), max_batch_bytes);
    fixture.must(putting("n" + std::to_string(batches % 7), "b" + std::to_string(batches), record));
    ++batches;
  }
  EXPECT_GT(batches, 20);
  fold_all();
  std::uint64_t counted = 0;
  for (int repository = 0; repository < 300; ++repository) counted += pulls("r" + std::to_string(repository));
  EXPECT_EQ(counted, total);
}

TEST_F(CounterPlan, PartlyFoldedBatchKeepsRemainder) {
  PullsByRepository pending;
  for (int i = 0; i < 200; ++i) add_pulls(pending, "r" + std::to_string(i), digest("m").text(), "", {1, 1});
  fixture.must(putting("n1", "b1", take_batch(pending)));
  ASSERT_TRUE(pending.empty());
  ASSERT_TRUE(changes(folding()));
  ASSERT_EQ(fixture.now().pull_batches(10)->size(), 1U);
  EXPECT_FALSE(changes(putting("n1", "b1", counts("r0", 1)))) << "the remainder keeps the batch id";
  fold_all();
  for (int i = 0; i < 200; ++i) EXPECT_EQ(pulls("r" + std::to_string(i)), 1U) << i;
}

TEST_F(CounterPlan, OnlyTheNewestFoldedBatchesAreRemembered) {
  for (std::size_t i = 0; i < max_folded + 5; ++i) {
    fixture.must(putting("n1", "b" + std::to_string(i), counts("app", 1)));
    fold_all();
  }
  const auto folded = fixture.now().folded("n1").value();
  EXPECT_EQ(folded->record.batches.size(), max_folded);
  EXPECT_EQ(folded->record.batches.back(), "b" + std::to_string(max_folded + 4));
}

class PullPages : public CounterPlan {
 protected:
  // Pushes images with 100 long tags each, and returns one pull of every tag.
  PullsByRepository push(int images) {
    PullsByRepository pending;
    for (int i = 0; i < images; ++i) {
      const std::string id = std::to_string(i);
      std::vector<std::string> tags;
      for (int t = 0; t < 100; ++t) tags.push_back(std::to_string(t) + std::string(120, 't') + id);
      fixture.put("app", id, testing::image({}), tags);
      for (const std::string& tag : tags) add_pulls(pending, "app", digest(id).text(), tag, {1, 1});
    }
    return pending;
  }
  void report(PullsByRepository pending) {
    while (!pending.empty()) fixture.must(putting("n1", std::to_string(++batches), take_batch(pending)));
  }
  PullCounts recorded() {
    auto view = fixture.now();
    return committed_pulls(view, name("app")).value();
  }
  void sweep_pulls() {
    for (std::optional<std::string> next = ""; next;) {
      fixture.must([&next, after = *next](const Planning& p) { return plan_sweep_pulls(p, name("app"), after, next); });
    }
  }
  int batches = 0;
};

TEST_F(PullPages, EveryReferenceIsRecordedAndOnePullRewritesOnePage) {
  const PullsByRepository all = push(20);
  report(all);
  EXPECT_EQ(recorded().size(), 2020U) << "before the fold";
  fold_all();
  const PullCounts before = recorded();
  EXPECT_EQ(before.size(), 2020U);
  EXPECT_EQ(pulls("app"), 2000U);
  report(all);
  fold_all();
  for (const auto& [id, count] : recorded()) ASSERT_EQ(count.pulls - before.at(id).pulls, id[0] == ':' ? 1U : 100U);
  std::size_t entries = 0;
  for (const auto& page : fixture.now().range("pulled/", "", 2020).value()) {
    const std::size_t size = decode<PullPageRecord>(page.value).value().entries.size();
    EXPECT_LE(size, max_pull_page_entries);
    entries += size;
  }
  EXPECT_EQ(entries, 2020U);
  report({{"app", {{digest("7").text(), {1, 2}}}}});
  EXPECT_EQ(planned(folding()).commit->puts.size(), 3U) << "the page, the totals and the folded batch";
}

TEST_F(PullPages, LastPullStaysWithTheTombstoneAndGoesWithIt) {
  const PullsByRepository all = push(1);
  report(all);
  fold_all();
  fixture.must(fixture.deleting_manifest("app", "0"));
  sweep_pulls();
  EXPECT_TRUE(recorded().contains(pull_id(digest("0").text())));
  fixture.tick(12);
  fixture.sweep("app");
  sweep_pulls();
  report(all);
  fold_all();
  EXPECT_TRUE(fixture.now().range("pulled/", "", 1)->empty());
}

TEST_F(PullPages, PullsOfAnotherSiteChangeNoCountAndDoNotGrowYoungerWhenTheyComeAgain) {
  PullCounts theirs;
  merge_pulls(theirs, push(10).at("app"));
  for (auto& [id, pull] : theirs) pull = {.pulls = 0, .last_ms = 5000, .measured_ms = 0};
  const auto merge = [&theirs](const Planning& p) { return plan_merge_last_pulls(p, name("app"), theirs); };
  for (int commits = 0; changes(merge);) ASSERT_LT(++commits, 10);
  EXPECT_EQ(recorded().size(), theirs.size());
  EXPECT_EQ(pulls("app"), 0U);
  fixture.tick(5);
  EXPECT_FALSE(changes(merge));
  theirs.begin()->second.last_ms = 1000;  // A new pull at a site whose clock is behind.
  EXPECT_TRUE(changes(merge));
  EXPECT_FALSE(changes(merge));
}

TEST_F(PullPages, LargeImportTakesSeveralCommits) {
  const PullCounts all = push(10).at("app");
  int commits = 0;
  while (changes([&all](const Planning& p) { return plan_import_pulls(p, name("app"), all); }))
    ASSERT_LT(++commits, 10);
  EXPECT_EQ(recorded().size(), all.size());
  EXPECT_EQ(pulls("app"), 1000U);
}

}  // namespace
}  // namespace hansa::catalog::counter_plan_test
