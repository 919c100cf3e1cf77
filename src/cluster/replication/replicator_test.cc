// Tests backfill, lost blobs and the watermarks that members publish.
#include "cluster/replication/replicator.h"

#include "cluster/testing/members_fixture.h"

namespace hansa::cluster::replicator_test {
namespace {

using catalog::testing::digest;
using testing::Cluster;
using testing::Member;

TEST_F(Cluster, WatermarkAdvancesAfterBackfillWithoutFurtherPushes) {
  push("old", {"n1"});
  transfer = std::chrono::seconds(10);  // The first watermark is published before the blob arrives.
  start("n2");
  EXPECT_TRUE(until([this] { return covers("n2", "old"); }, std::chrono::minutes(1)));
}

TEST_F(Cluster, WatermarkOfARestartedMemberAdvancesWithoutFurtherPushes) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && fixture.now().watermark("n3").value().has_value(); }));
  kill("n3");
  push("missed", {"n1", "n2"});
  transfer = std::chrono::seconds(10);
  start("n3", "boot-2");
  EXPECT_TRUE(until([this] { return covers("n3", "missed"); }, std::chrono::minutes(1)));
}

TEST_F(Cluster, WatermarkDoesNotClaimABlobThatNeverArrived) {
  push("old", {"n1"});
  for (int i = 0; i < 10; ++i) push("next" + std::to_string(i), {"n1"});
  network = false;
  start("n2");
  ASSERT_TRUE(until([this] { return fixture.now().watermark("n2").value().has_value(); }));
  EXPECT_FALSE(until([this] { return covers("n2", "old"); }, std::chrono::minutes(1)));
  network = true;
  EXPECT_TRUE(until([this] { return covers("n2", "old"); }));
}

TEST_F(Cluster, BlobsPushedDuringADiskFailureAreFetchedAfterIt) {
  push("old", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2 && covers("n2", "old"); }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && covers("n3", "old"); }));
  disks["n3"].broken = true;
  push("meanwhile", {"n1", "n2"});
  push("as well", {"n1", "n2"});
  EXPECT_FALSE(until([this] { return covers("n3", "meanwhile"); }, std::chrono::seconds(10)));
  disks["n3"].broken = false;
  push("later", {"n1", "n2"});
  EXPECT_TRUE(until([this] { return covers("n3", "later"); }));
  EXPECT_TRUE(disks["n3"].here.contains(digest("meanwhile")));
  EXPECT_TRUE(disks["n3"].here.contains(digest("as well")));
}

TEST_F(Cluster, UnreadableManifestDoesNotBlockTheBackfillOfOtherBlobs) {
  put_large("lost");
  push("sound", {"n1"});
  start("n2");
  EXPECT_TRUE(until([this] { return disks["n2"].here.contains(digest("sound")); }));
  EXPECT_FALSE(covers("n2", "sound")) << "the set of referenced blobs is not fully known yet";
}

TEST_F(Cluster, WatermarkStaysBelowAnUnloadedManifestWithoutARescan) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2 && fixture.now().watermark("n2").value().has_value(); }));
  for (const char* id : {"n1", "n2"}) disks[id].here.insert(digest("large"));
  const auto image = put_large("large");
  push("later", {"n1", "n2"});
  EXPECT_FALSE(until([this] { return covers("n2", "later"); }, std::chrono::seconds(10)));
  EXPECT_TRUE(members["n2"]->replicator->progress().scanned);
  for (const auto& layer : image->blobs) disks["n1"].here.insert(layer.digest);
  fixture.must([&](const catalog::Planning& p) {
    return plan_load_references(p, catalog::testing::name("app"), digest("large"), image);
  });
  EXPECT_TRUE(until([this] { return covers("n2", "later"); }));
  for (const auto& layer : image->blobs) EXPECT_TRUE(disks["n2"].here.contains(layer.digest));
}

TEST_F(Cluster, MembersBackfillBlobsPushedToOtherMembers) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2 && fixture.now().watermark("n2").value().has_value(); }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3; }));
  push("new", {"n1", "n2"});
  EXPECT_TRUE(until([this] { return covers("n1", "new") && covers("n2", "new") && covers("n3", "new"); }));
}

TEST_F(Cluster, SmallBlobsAreFetchedManyAtATimeUpToALimit) {
  for (int i = 0; i < 100; ++i) push("x" + std::to_string(i), {"n1"});
  transfer = std::chrono::minutes(1);
  start("n2");
  ASSERT_TRUE(until([this] { return members["n2"]->replicator->progress().pending == 100; }));
  fixture.world.run_for(std::chrono::seconds(1));
  EXPECT_EQ(static_cast<std::size_t>(fetches), default_backfill_concurrency * small_blobs_per_transfer);
}

TEST_F(Cluster, BackfillBacksOffWhileNoPeerResponds) {
  for (int i = 0; i < 500; ++i) push("x" + std::to_string(i), {"n1"});
  network = false;
  start("n2");
  ASSERT_TRUE(until([this] { return members["n2"]->replicator->progress().pending == 500; }));
  fetches = 0;
  fixture.world.run_for(std::chrono::seconds(10));
  EXPECT_GT(fetches, 0);
  EXPECT_LT(fetches, 1000);
  network = true;
  EXPECT_TRUE(until([this] { return members["n2"]->replicator->progress().pending == 0; }, std::chrono::seconds(10)));
  EXPECT_EQ(members["n2"]->replicator->progress().exceptions, 0U);
}

TEST_F(Cluster, UnavailableBlobBecomesAnExceptionAndIsFetchedLater) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && fixture.now().watermark("n3").value().has_value(); }));
  network = false;
  push("far", {"n1", "n2"});
  EXPECT_TRUE(until([this] { return members["n3"]->replicator->progress().exceptions == 1; }));
  push("near", {"n1", "n2", "n3"});
  EXPECT_TRUE(until([this] { return covers("n3", "near"); }));
  EXPECT_FALSE(covers("n3", "far"));
  network = true;
  EXPECT_TRUE(until([this] { return covers("n3", "far"); }));
}

TEST_F(Cluster, LostBlobIsPublishedAsAnExceptionAndFetchedAgain) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return covers("n2", "x"); }));
  network = false;
  disks["n2"].here.erase(digest("x"));
  members["n2"]->replicator->note_lost(digest("x"));
  ASSERT_TRUE(until([this] { return !covers("n2", "x"); }, std::chrono::seconds(1)));
  EXPECT_TRUE(until([this] { return members["n2"]->replicator->progress().exceptions == 1; }, std::chrono::seconds(1)));
  network = true;
  EXPECT_TRUE(until([this] { return covers("n2", "x"); }));
  EXPECT_TRUE(disks["n2"].here.contains(digest("x")));
}

// Otherwise an older copy of the disk, which lacks the blob, would be indistinguishable from the disk.
TEST_F(Cluster, WatermarkDoesNotAdvanceWhileItsNumberCannotBeWritten) {
  push("old", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return covers("n2", "old"); }));
  can_write_numbers = false;
  push("new", {"n1", "n2"});
  EXPECT_FALSE(until([this] { return covers("n2", "new"); }, std::chrono::seconds(10)));
  EXPECT_TRUE(covers("n2", "old"));
  can_write_numbers = true;
  EXPECT_TRUE(until([this] { return covers("n2", "new"); }, std::chrono::seconds(5)));
}

TEST_F(Cluster, UnnumberedWatermarkReportsALossButNotItsRepair) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return covers("n2", "x"); }));
  can_write_numbers = false;
  disks["n2"].here.erase(digest("x"));
  members["n2"]->replicator->note_lost(digest("x"));
  ASSERT_TRUE(until([this] { return !covers("n2", "x"); }, std::chrono::seconds(1)));
  EXPECT_FALSE(until([this] { return covers("n2", "x"); }, std::chrono::seconds(10)));
  EXPECT_TRUE(disks["n2"].here.contains(digest("x")));
  can_write_numbers = true;
  EXPECT_TRUE(until([this] { return covers("n2", "x"); }, std::chrono::seconds(5)));
}

TEST_F(Cluster, LostBlobIsFetchedImmediatelyIfAPeerHasIt) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return covers("n2", "x"); }));
  disks["n2"].here.erase(digest("x"));
  members["n2"]->replicator->note_lost(digest("x"));
  EXPECT_TRUE(until([this] { return disks["n2"].here.contains(digest("x")); }, std::chrono::seconds(1)));
  EXPECT_TRUE(until([this] { return covers("n2", "x"); }, std::chrono::seconds(5)));
}

TEST_F(Cluster, PushOfTheSameBlobToOtherMembersRevealsALoss) {
  push("x", {"n1"});
  start("n2");
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && covers("n2", "x"); }));
  network = false;
  disks["n2"].here.erase(digest("x"));  // The member does not notice.
  push("x", {"n1", "n3"}, "elsewhere");
  EXPECT_TRUE(until([this] { return !covers("n2", "x"); }, std::chrono::seconds(5)));
  network = true;
  EXPECT_TRUE(until([this] { return covers("n2", "x"); }));
}

TEST_F(Cluster, ScanCorrectsTheWatermarkOfThePreviousRun) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return covers("n2", "x"); }));
  kill("n2");
  disks["n2"].here.erase(digest("x"));
  network = false;
  EXPECT_TRUE(covers("n2", "x"));
  start("n2");
  EXPECT_TRUE(until([this] { return !covers("n2", "x"); }, std::chrono::seconds(2)));
  network = true;
  EXPECT_TRUE(until([this] { return covers("n2", "x"); }, std::chrono::minutes(2)));
}

TEST_F(Cluster, MoreLossesThanExceptionsLowerTheWatermark) {
  for (std::size_t i = 0; i <= catalog::max_exceptions; ++i) push("x" + std::to_string(i), {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return covers("n2", "x0"); }));
  network = false;
  for (std::size_t i = 0; i <= catalog::max_exceptions; ++i) {
    disks["n2"].here.erase(digest("x" + std::to_string(i)));
    members["n2"]->replicator->note_lost(digest("x" + std::to_string(i)));
  }
  EXPECT_TRUE(
      until([this] { return !covers("n2", "x0") && !covers("n2", "x" + std::to_string(catalog::max_exceptions)); }));
  network = true;
  EXPECT_TRUE(
      until([this] { return covers("n2", "x0") && covers("n2", "x" + std::to_string(catalog::max_exceptions)); },
            std::chrono::minutes(3)));
}

TEST_F(Cluster, BlobLostDuringAScanIsPublishedAndFetchedImmediately) {
  restart_slowly(1000);
  lose("n2", "x0");
  EXPECT_TRUE(until([this] { return !covers("n2", "x0"); }, std::chrono::seconds(2)));
  EXPECT_TRUE(covers("n2", "x999")) << "the rest of the watermark still applies";
  EXPECT_TRUE(until([this] { return disks["n2"].here.contains(digest("x0")); }, std::chrono::seconds(2)));
  EXPECT_FALSE(members["n2"]->replicator->progress().scanned);
  EXPECT_TRUE(until([this] { return covers("n2", "x0"); }, std::chrono::minutes(1)));
}

TEST_F(Cluster, MoreLossesThanExceptionsLowerTheWatermarkDuringAScan) {
  const int losses = static_cast<int>(catalog::max_exceptions) + 1;
  restart_slowly(losses);
  network = false;
  for (int i = 0; i < losses; ++i) lose("n2", "x" + std::to_string(i));
  const auto none = [this] {
    return !covers("n2", "x0") && !covers("n2", "x" + std::to_string(catalog::max_exceptions));
  };
  EXPECT_TRUE(until(none, std::chrono::seconds(2)));
  EXPECT_FALSE(members["n2"]->replicator->progress().scanned);
}

TEST_F(Cluster, BlobPushedDuringAScanIsFetchedBeforeTheScanEnds) {
  restart_slowly(1000);
  push("new", {"n1", "n2"});
  disks["n2"].here.erase(digest("new"));
  EXPECT_TRUE(until([this] { return disks["n2"].here.contains(digest("new")); }, std::chrono::seconds(3)));
  EXPECT_FALSE(members["n2"]->replicator->progress().scanned);
  EXPECT_TRUE(until([this] { return covers("n2", "new"); }, std::chrono::minutes(1)));
}

// No client reads the blob, so only the scrubber notices that its file is missing.
TEST_F(Cluster, VanishedFileIsFetchedOnceTheScrubberReportsIt) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return covers("n2", "x"); }));
  disks["n2"].here.erase(digest("x"));
  fixture.world.run_for(std::chrono::seconds(10));
  EXPECT_FALSE(disks["n2"].here.contains(digest("x")));
  members["n2"]->replicator->note_absent(digest("x"));
  EXPECT_TRUE(until([this] { return disks["n2"].here.contains(digest("x")); }, std::chrono::seconds(10)));
}

TEST_F(Cluster, BacklogBeyondTheLimitIsCountedAndFetchedAndNeverClaimedEarly) {
  for (int i = 0; i < 60; ++i) push("x" + std::to_string(i), {"n1"});
  max_pending = 8;
  transfer = std::chrono::seconds(2);
  start("n2");
  ASSERT_TRUE(until([this] { return members["n2"]->replicator->progress().scanned; }));
  const ReplicationProgress progress = members["n2"]->replicator->progress();
  EXPECT_EQ(progress.pending + progress.backfilled_blobs, 60U);
  ASSERT_TRUE(until([this] { return covers("n2", "x8"); }));  // It was omitted.
  EXPECT_TRUE(disks["n2"].here.contains(digest("x8")));
  ASSERT_TRUE(until([this] { return covers("n2", "x59"); }));
  EXPECT_EQ(disks["n2"].here.size(), 60U);
  EXPECT_LT(fetches, 70);  // A pass may find a blob just before its fetch ends.
}

// A drain that began between the link and the manifest would otherwise end without this member's replica.
TEST_F(Cluster, WatermarkDoesNotPassAMissingBlobWhoseLinkWasRemoved) {
  push("layer", {"n1"});
  const catalog::Revision linked = fixture.now().revision();
  catalog::ManifestPut put = fixture.push("app", "image", catalog::testing::image({"layer"}), {"v1"});
  put.check_sizes = false;
  for (const char* id : {"n1", "n2"}) disks[id].here.insert(digest("image"));
  fixture.must([put](const catalog::Planning& p) { return plan_put_manifest(p, put); });
  const std::string link = catalog::keys::link(put.repository, digest("layer"));
  ASSERT_FALSE(fixture.conflicts({meta::Commit{"removal", {}, {}, {link}}, std::nullopt}));
  network = false;
  start("n2");
  ASSERT_TRUE(until([this] { return fixture.now().watermark("n2").value().has_value(); }));
  const auto watermark = fixture.now().watermark("n2").value()->record;
  ASSERT_EQ(watermark.at.size(), 1U);
  EXPECT_LT(watermark.at.begin()->second, linked);
  network = true;
  EXPECT_TRUE(until([this] { return covers("n2", "layer"); }));
}

}  // namespace
}  // namespace hansa::cluster::replicator_test
