// Tests of speculative planning. A right guess needs no snapshot, and a wrong guess changes nothing.
#include "catalog/plan/speculation.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::catalog::speculation_test {
namespace {

using testing::digest;
using testing::Fixture;
using testing::name;

class Speculations : public ::testing::Test {
 protected:
  std::optional<Plan> guess(const Planner& planner) {
    return speculation.plan([&](Snapshot& view) { return planner(Planning{view, "guess", fixture.clock.wall()}); });
  }
  Result<Submitted> submit(Planner planner) {
    return sim::run(fixture.world, fixture.executor, fixture.catalog->submit(std::move(planner), Weight::predictable));
  }
  bool linked(std::string_view content) { return fixture.now().link(name("app"), digest(content)).value().has_value(); }

  Fixture fixture;
  DecodeCaches decoded;
  int reads = 0;
  Speculation speculation{[this] {
                            ++reads;
                            return fixture.store->read();
                          },
                          decoded};
};

TEST_F(Speculations, AFurtherLinkIsPlannedWithoutReadingTheDatabase) {
  fixture.link("app", "one");
  EXPECT_FALSE(fixture.conflicts(guess(fixture.linking("app", "two")).value()));
  reads = 0;
  EXPECT_FALSE(fixture.conflicts(guess(fixture.linking("app", "three")).value()));
  EXPECT_EQ(reads, 0);
  EXPECT_TRUE(linked("three"));
}

TEST_F(Speculations, EveryRecordReadIsComparedEvenIfPlannerOmitsIt) {
  const Planner careless = [](const Planning& p) -> Result<Plan> {
    HANSA_TRY(const auto tick, p.view.tick());
    return Plan{meta::Commit{p.operation, {}, {{"task/seen", std::to_string(tick->record.number), 0}}, {}}, {}};
  };
  EXPECT_FALSE(fixture.conflicts(guess(careless).value()));
  fixture.tick();
  EXPECT_TRUE(fixture.conflicts(guess(careless).value()));
  speculation.forget();
  EXPECT_FALSE(fixture.conflicts(guess(careless).value()));
}

TEST_F(Speculations, EmptyPlansAndRangeReadsAreNotSpeculated) {
  EXPECT_FALSE(guess([](const Planning&) -> Result<Plan> { return Plan{}; }));
  const Planner heedless = [](const Planning& p) -> Result<Plan> {
    const bool listed = p.view.range("repository/", "", 1).has_value();
    return Plan{meta::Commit{p.operation, {}, {{"task/seen", listed ? "yes" : "no", 0}}, {}}, {}};
  };
  EXPECT_FALSE(guess(heedless));
}

TEST_F(Speculations, AWrongGuessIsPlannedAgainFromASnapshot) {
  ASSERT_TRUE(submit(fixture.linking("app", "one")));
  const auto again = submit(fixture.linking("app", "one"));  // The link already exists.
  ASSERT_TRUE(again) << describe(again.error());
  EXPECT_EQ(fixture.now().link(name("app"), digest("one")).value()->mod, again->revision);
  ASSERT_TRUE(submit(fixture.linking("app", "two")));
  fixture.tick();  // The next receipt is newer than the cached tick.
  ASSERT_TRUE(submit(fixture.linking("app", "three")));
  EXPECT_TRUE(linked("three"));
}

// The cached tick matches the old receipt, but the blob sweep may have run since (H1).
TEST_F(Speculations, OldReceiptIsRejectedDespiteStaleCache) {
  ASSERT_TRUE(submit(fixture.linking("app", "one")));
  const Planner late = fixture.linking("app", "two");
  fixture.tick(2);
  const auto refused = submit(late);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::conflict);
  EXPECT_FALSE(linked("two"));
}

}  // namespace
}  // namespace hansa::catalog::speculation_test
