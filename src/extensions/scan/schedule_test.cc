#include "extensions/scan/schedule.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

namespace hansa::scan::schedule_test {
namespace {

constexpr std::int64_t hour_ms = 3'600'000;
const Basis current{.databases = "db", .options = "options", .options_prevail = true, .retry = 5};

catalog::Stored<ResultRecord> scanned_with(std::string databases, std::string options) {
  catalog::Stored<ResultRecord> stored{.record = {}, .create = 1, .mod = 10};
  stored.record.summary.emplace().databases = std::move(databases);
  stored.record.summary->options = std::move(options);
  return stored;
}

catalog::Stored<ResultRecord> failed_times(std::uint32_t attempts) {
  const Failure failure{.reason = "", .databases = "db", .options = "options", .attempts = attempts, .failed_ms = 100};
  return {.record = {.summary = std::nullopt, .failure = failure}, .create = 1, .mod = 10};
}

TEST(ScanSchedule, ScansAgainOnlyOnAnotherBasis) {
  EXPECT_EQ(next_scan({}, current, 4), 0);
  EXPECT_EQ(next_scan(scanned_with("db", "options"), current, 4), std::nullopt);
  EXPECT_EQ(next_scan(scanned_with("old", "options"), current, 4), 0);
  EXPECT_EQ(next_scan(scanned_with("db", "old"), current, 4), 0);
}

TEST(ScanSchedule, ANodeWithEarlierOptionsLeavesOtherResultsAlone) {
  Basis earlier = current;
  earlier.options_prevail = false;
  EXPECT_EQ(next_scan(scanned_with("db", "new"), earlier, 4), std::nullopt);
  EXPECT_EQ(next_scan(scanned_with("old", "new"), earlier, 4), 0);
}

TEST(ScanSchedule, RetriesWithGrowingDelaysUpToTheLimit) {
  EXPECT_EQ(next_scan(failed_times(1), current, 4), 5'100);
  EXPECT_EQ(next_scan(failed_times(3), current, 4), 180'100);
  EXPECT_EQ(next_scan(failed_times(4), current, 4), std::nullopt);
  EXPECT_EQ(next_scan(failed_times(999), current, 1000), hour_ms + 100);
}

TEST(ScanSchedule, ANewDatabaseOrARequestResetsTheAttempts) {
  Basis updated = current;
  updated.databases = "new";
  Basis requested = current;
  requested.retry = 11;
  for (const Basis& basis : {updated, requested}) {
    auto failed = failed_times(4);
    EXPECT_EQ(next_scan(failed, basis, 4), 0);
    EXPECT_EQ(failed_attempts(failed, basis), 0U);
    failed.record.failure->not_scannable = true;
    EXPECT_EQ(next_scan(failed, basis, 4), std::nullopt);
  }
}

TEST(ScanSchedule, AManifestThatAlwaysFailsGetsOneAttemptForEachNewDatabase) {
  Basis updated = current;
  updated.databases = "new";
  auto failed = failed_times(4);
  failed.record.failure->attempts = count_failure(failed, updated);
  failed.record.failure->databases = updated.databases;
  EXPECT_EQ(next_scan(failed, updated, 4), std::nullopt);
  updated.retry = 11;
  EXPECT_EQ(count_failure(failed, updated), 1U);
  EXPECT_EQ(count_failure(scanned_with("db", "options"), current), 1U);
}

TEST(ScanSchedule, ThePauseOfAFaultyNodeGrowsUpToALimit) {
  EXPECT_EQ(pause_after_faults(1), std::chrono::seconds(10));
  EXPECT_EQ(pause_after_faults(3), std::chrono::seconds(40));
  EXPECT_EQ(pause_after_faults(1000), std::chrono::minutes(30));
}

class DatabaseSchedule : public testing::Test {
 protected:
  DatabaseSchedule() {
    stored.mod = 10;
    stored.record.source = "source";
    stored.record.offered = "one";
    stored.record.checked_ms = 10 * hour_ms;
  }
  bool due_after(std::int64_t ms) const { return is_check_due(stored, facts, stored.record.checked_ms + ms); }

  catalog::Stored<DatabaseRecord> stored;
  SourceFacts facts{.source = "source", .offered = std::nullopt, .adopted = true, .interval = std::chrono::hours(2)};
};

TEST_F(DatabaseSchedule, ChecksEachIntervalAndSoonerAfterAFailure) {
  EXPECT_FALSE(due_after(2 * hour_ms - 1));
  EXPECT_TRUE(due_after(2 * hour_ms));
  EXPECT_TRUE(due_after(-3 * hour_ms));
  stored.record.failures = 2;
  EXPECT_FALSE(due_after(239'999));
  EXPECT_TRUE(due_after(240'000));
}

TEST_F(DatabaseSchedule, ANewSourceIsCheckedOnce) {
  facts.source = "another";
  facts.offered = "two";
  EXPECT_FALSE(due_after(0));
  facts.adopted = false;
  EXPECT_TRUE(due_after(0));
}

TEST_F(DatabaseSchedule, ALocalSourceIsCheckedWhenItChangesOrOnRequest) {
  facts.offered = "one";
  EXPECT_FALSE(due_after(100 * hour_ms));
  facts.requested = 11;
  EXPECT_TRUE(due_after(0));
  facts.requested = 0;
  facts.offered = "two";
  EXPECT_TRUE(due_after(0));
}

}  // namespace
}  // namespace hansa::scan::schedule_test
