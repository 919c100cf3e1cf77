#include "cluster/replication/missing_blobs.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::cluster::missing_blobs_test {
namespace {

using namespace std::chrono_literals;
using catalog::testing::digest;

constexpr io::MonotonicTime start{1h};

MissingBlobs::Blob blob(const std::string& name, catalog::Revision since, std::uint64_t size = 10) {
  return {.digest = digest(name), .since = since, .size = size};
}

TEST(MissingBlobs, WatermarkStaysBelowTheOldestPendingRevision) {
  MissingBlobs missing;
  EXPECT_EQ(missing.covered(50), 50U);
  missing.add_pending(blob("a", 20), start);
  missing.add_pending(blob("b", 12), start);
  EXPECT_EQ(missing.covered(50), 11U);
  missing.remove(digest("b"));
  EXPECT_EQ(missing.covered(50), 19U);
  missing.remove(digest("a"));
  EXPECT_EQ(missing.covered(50), 50U);
  EXPECT_EQ(missing.pending_count() + missing.exception_count(), 0U);
  EXPECT_EQ(missing.bytes(), 0U);
}

TEST(MissingBlobs, OlderReferenceToTheSameBlobLowersTheWatermark) {
  MissingBlobs missing;
  missing.add_pending(blob("a", 20), start);
  missing.add_pending(blob("a", 12), start);
  EXPECT_EQ(missing.covered(50), 11U);
  missing.remove(digest("a"));
  EXPECT_EQ(missing.covered(50), 50U);
}

TEST(MissingBlobs, LostBlobIsFetchedBeforeTheBacklog) {
  MissingBlobs missing;
  for (int i = 0; i < 100; ++i) missing.add_pending(blob("b" + std::to_string(i), 12), start);
  missing.add_lost(blob("a", 20), start + 1s);
  EXPECT_EQ(missing.next(start + 1s), digest("a"));
}

TEST(MissingBlobs, BlobIsHandedOutAgainOnlyAfterAFailure) {
  MissingBlobs missing;
  missing.add_pending(blob("a", 20), start);
  missing.add_pending(blob("b", 12), start);
  EXPECT_EQ(missing.next(start), digest("b")) << "the oldest revision comes first";
  EXPECT_EQ(missing.next(start), digest("a"));
  EXPECT_FALSE(missing.next(start));
  missing.fail(digest("a"), start);
  EXPECT_FALSE(missing.next(start));
  EXPECT_EQ(missing.next(start + pending_retry_delay), digest("a"));
}

TEST(MissingBlobs, BlobThatKeepsFailingBecomesAnExceptionAndIsRetriedSlowly) {
  MissingBlobs missing;
  missing.add_pending(blob("a", 20), start);
  ASSERT_TRUE(missing.next(start));
  missing.fail(digest("a"), start + (give_up_after - 1s));
  EXPECT_EQ(missing.exception_count(), 0U);
  ASSERT_TRUE(missing.next(start + give_up_after));
  missing.fail(digest("a"), start + give_up_after);
  EXPECT_EQ(missing.exceptions(), std::vector{digest("a")});
  EXPECT_EQ(missing.covered(50), 50U);
  EXPECT_EQ(missing.pending_count(), 0U);
  EXPECT_FALSE(missing.has_due(start + give_up_after + pending_retry_delay));
  EXPECT_TRUE(missing.has_due(start + give_up_after + exception_retry_delay));
}

TEST(MissingBlobs, TimeInTheQueueDoesNotCountTowardsGivingUp) {
  MissingBlobs missing;
  missing.add_pending(blob("a", 20), start);
  const auto later = start + 2 * give_up_after;
  ASSERT_TRUE(missing.next(later));
  EXPECT_TRUE(missing.fail(digest("a"), later));
  EXPECT_EQ(missing.exception_count(), 0U);
  ASSERT_TRUE(missing.next(later + give_up_after));
  EXPECT_FALSE(missing.fail(digest("a"), later + give_up_after));
  EXPECT_EQ(missing.exception_count(), 1U);
}

TEST(MissingBlobs, LostBlobBecomesAnExceptionAndIsDueImmediately) {
  MissingBlobs missing;
  const auto before = missing.exception_changes();
  missing.add_lost(blob("a", 20), start);
  EXPECT_EQ(missing.exceptions(), std::vector{digest("a")});
  EXPECT_NE(missing.exception_changes(), before);
  EXPECT_EQ(missing.next(start), digest("a"));
  missing.remove(digest("a"));
  EXPECT_TRUE(missing.exceptions().empty());
}

TEST(MissingBlobs, WatermarkDropsWhenTheExceptionListIsFull) {
  MissingBlobs missing;
  for (std::size_t i = 0; i < catalog::max_exceptions; ++i) missing.add_lost(blob("x" + std::to_string(i), 30), start);
  EXPECT_EQ(missing.covered(50), 50U);
  missing.add_lost(blob("last", 7), start);
  EXPECT_EQ(missing.exception_count(), catalog::max_exceptions);
  EXPECT_EQ(missing.covered(50), 6U);
}

TEST(MissingBlobs, NarrowMergesExceptionsOrClaimsNothingIfTheyOverflow) {
  MissingBlobs missing;
  missing.add_lost(blob("lost", 5), start);
  missing.add_pending(blob("pending", 20), start);
  catalog::ReplicationWatermark watermark;
  watermark.at = {{1, 30}};
  watermark.exceptions = {digest("fetched since")};
  const auto narrowed = missing.narrow(watermark);
  EXPECT_EQ(narrowed.at.at(1), 19U);
  EXPECT_EQ(narrowed.exceptions.size(), 2U);

  for (std::size_t i = 1; i < catalog::max_exceptions; ++i) missing.add_lost(blob("x" + std::to_string(i), 5), start);
  EXPECT_TRUE(missing.narrow(watermark).at.empty());
  EXPECT_EQ(missing.narrow(watermark).exceptions, missing.exceptions());
}

TEST(MissingBlobs, PendingBlobThatIsThenLostCountsOnce) {
  MissingBlobs missing;
  missing.add_pending(blob("a", 20, 100), start);
  missing.add_lost(blob("a", 20, 100), start);
  EXPECT_EQ(missing.bytes(), 100U);
  EXPECT_EQ(missing.pending_count(), 0U);
  EXPECT_EQ(missing.exception_count(), 1U);
}

TEST(ThroughputEstimator, EstimatesRemainingTimeFromRecentThroughput) {
  ThroughputEstimator estimator;
  EXPECT_FALSE(estimator.time_for(100)) << "there are no samples yet";
  estimator.note(start, 0);
  estimator.note(start + 10s, 1000);
  EXPECT_EQ(estimator.time_for(500), std::chrono::seconds(6));
  EXPECT_EQ(estimator.time_for(0), std::chrono::seconds(0));
  // Nothing arrives for longer than the sampling window.
  for (int i = 11; i < 60; ++i) estimator.note(start + std::chrono::seconds(i), 1000);
  EXPECT_FALSE(estimator.time_for(500));
}

TEST(MissingBlobs, OmittedBlobsHoldTheWatermarkBackUntilAPassEnds) {
  for (const std::uint64_t count : {10U, 1000U}) {
    MissingBlobs missing(4);
    for (std::uint64_t i = 1; i <= count; ++i) missing.add_pending(blob(std::to_string(i), i), start);
    EXPECT_EQ(missing.pending_count(), count);
    EXPECT_EQ(missing.bytes(), 10 * count);
    EXPECT_FALSE(missing.needs_pass());
    while (const auto next = missing.next(start)) missing.remove(*next);
    EXPECT_EQ(missing.pending_count(), count - 4);
    ASSERT_TRUE(missing.needs_pass());
    missing.begin_pass();
    EXPECT_EQ(missing.covered(5000), 4U);
    EXPECT_TRUE(missing.lacks_obtainable(5000));
    missing.end_pass();
    EXPECT_EQ(missing.covered(5000), 5000U);
  }
}

TEST(MissingBlobs, BlobsThatKeepFailingMakeSpaceForOmittedOnes) {
  MissingBlobs missing(2);
  for (const char* name : {"a", "b", "omitted"}) missing.add_pending(blob(name, 7), start);
  for (std::size_t i = 0; i < catalog::max_exceptions; ++i) missing.add_lost(blob(std::to_string(i), 1), start);
  EXPECT_EQ(missing.exception_count(), catalog::max_exceptions);
  while (const auto next = missing.next(start)) missing.fail(*next, start + give_up_after);
  EXPECT_TRUE(missing.needs_pass());
  EXPECT_EQ(missing.pending_count(), 3U);
  EXPECT_EQ(missing.covered(50), 6U);
}

}  // namespace
}  // namespace hansa::cluster::missing_blobs_test
