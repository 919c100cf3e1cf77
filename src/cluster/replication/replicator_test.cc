// What members hold and say that they hold: fills, losses, marks.
#include "cluster/replication/replicator.h"

#include "cluster/testing/members_fixture.h"

namespace hansa::cluster {
namespace {

using catalog::testing::digest;
using testing::Cluster;
using testing::Member;

TEST_F(Cluster, AMemberThatIsFilledWhileNothingIsPushedSaysSo) {
  push("old", {"n1"});
  transfer = std::chrono::seconds(10);  // its first mark comes before
  start("n2");
  EXPECT_TRUE(until([this] { return holds("n2", "old"); }, std::chrono::minutes(1)));
}

TEST_F(Cluster, AMemberThatComesBackAndIsFilledWhileNothingIsPushedSaysSo) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && fixture.now().holds("n3").value().has_value(); }));
  kill("n3");
  push("missed", {"n1", "n2"});
  transfer = std::chrono::seconds(10);
  start("n3", "boot-2");
  EXPECT_TRUE(until([this] { return holds("n3", "missed"); }, std::chrono::minutes(1)));
}

TEST_F(Cluster, AMemberIsNotSaidToHoldWhatItWasNeverGiven) {
  push("old", {"n1"});
  for (int i = 0; i < 10; ++i) push("next" + std::to_string(i), {"n1"});
  network = false;
  start("n2");
  ASSERT_TRUE(until([this] { return fixture.now().holds("n2").value().has_value(); }));
  EXPECT_FALSE(until([this] { return holds("n2", "old"); }, std::chrono::minutes(1)));
  network = true;
  EXPECT_TRUE(until([this] { return holds("n2", "old"); }));
}

TEST_F(Cluster, WhatWasPushedWhileTheDiskCouldNotBeAskedIsFetchedOnceItCan) {
  push("old", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2 && holds("n2", "old"); }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && holds("n3", "old"); }));
  shelves["n3"].broken = true;
  push("meanwhile", {"n1", "n2"});
  push("as well", {"n1", "n2"});
  EXPECT_FALSE(until([this] { return holds("n3", "meanwhile"); }, std::chrono::seconds(10)));
  shelves["n3"].broken = false;
  push("later", {"n1", "n2"});
  EXPECT_TRUE(until([this] { return holds("n3", "later"); }));
  EXPECT_TRUE(shelves["n3"].here.contains(digest("meanwhile")));
  EXPECT_TRUE(shelves["n3"].here.contains(digest("as well")));
}

TEST_F(Cluster, AManifestThatNobodyCanReadKeepsNoOtherBlobFromBeingCopied) {
  put_large("lost");
  push("sound", {"n1"});
  start("n2");
  EXPECT_TRUE(until([this] { return shelves["n2"].here.contains(digest("sound")); }));
  EXPECT_FALSE(holds("n2", "sound")) << "nobody knows yet what everything is";
}

TEST_F(Cluster, AMarkStaysBeforeAManifestWhoseBodyWasNotReadYetAndNoDiskIsLookedThroughForIt) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2 && fixture.now().holds("n2").value().has_value(); }));
  for (const char* id : {"n1", "n2"}) shelves[id].here.insert(digest("large"));
  const auto image = put_large("large");
  push("later", {"n1", "n2"});
  EXPECT_FALSE(until([this] { return holds("n2", "later"); }, std::chrono::seconds(10)));
  EXPECT_TRUE(members["n2"]->holder->progress().scanned);
  for (const auto& layer : image->blobs) shelves["n1"].here.insert(layer.digest);
  fixture.must([&](const catalog::Planning& p) {
    return plan_load_references(p, catalog::testing::name("app"), digest("large"), image);
  });
  EXPECT_TRUE(until([this] { return holds("n2", "later"); }));
  for (const auto& layer : image->blobs) EXPECT_TRUE(shelves["n2"].here.contains(layer.digest));
}

TEST_F(Cluster, MembersFollowWhatIsPushedToOthers) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2 && fixture.now().holds("n2").value().has_value(); }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3; }));
  push("new", {"n1", "n2"});
  EXPECT_TRUE(until([this] { return holds("n1", "new") && holds("n2", "new") && holds("n3", "new"); }));
}

TEST_F(Cluster, WhileNobodyAnswersAJoinDoesNotAskForEachBlobAgainAndAgain) {
  for (int i = 0; i < 500; ++i) push("x" + std::to_string(i), {"n1"});
  network = false;
  start("n2");
  ASSERT_TRUE(until([this] { return members["n2"]->holder->progress().owed == 500; }));
  fetches = 0;
  fixture.world.run_for(std::chrono::seconds(10));
  EXPECT_GT(fetches, 0);
  EXPECT_LT(fetches, 1000);
  network = true;
  EXPECT_TRUE(until([this] { return members["n2"]->holder->progress().owed == 0; }, std::chrono::seconds(10)));
  EXPECT_EQ(members["n2"]->holder->progress().but, 0U);
}

TEST_F(Cluster, WhatCannotBeHadIsLeftOutAndFetchedLater) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && fixture.now().holds("n3").value().has_value(); }));
  network = false;
  push("far", {"n1", "n2"});
  EXPECT_TRUE(until([this] { return members["n3"]->holder->progress().but == 1; }));
  push("near", {"n1", "n2", "n3"});
  EXPECT_TRUE(until([this] { return holds("n3", "near"); }));
  EXPECT_FALSE(holds("n3", "far"));
  network = true;
  EXPECT_TRUE(until([this] { return holds("n3", "far"); }));
}

TEST_F(Cluster, ALostFileIsSaidAndFetchedAgain) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return holds("n2", "x"); }));
  network = false;
  shelves["n2"].here.erase(digest("x"));
  members["n2"]->holder->note_lost(digest("x"));
  ASSERT_TRUE(until([this] { return !holds("n2", "x"); }, std::chrono::seconds(1)));
  EXPECT_TRUE(until([this] { return members["n2"]->holder->progress().but == 1; }, std::chrono::seconds(1)));
  network = true;
  EXPECT_TRUE(until([this] { return holds("n2", "x"); }));
  EXPECT_TRUE(shelves["n2"].here.contains(digest("x")));
}

// A copy of the disk from before would pass for the disk, and lack it.
TEST_F(Cluster, WhatADiskGainsIsNotSaidWhileItTakesNoNumberOfAMark) {
  push("old", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return holds("n2", "old"); }));
  numbers_are_written = false;
  push("new", {"n1", "n2"});
  EXPECT_FALSE(until([this] { return holds("n2", "new"); }, std::chrono::seconds(10)));
  EXPECT_TRUE(holds("n2", "old"));
  numbers_are_written = true;
  EXPECT_TRUE(until([this] { return holds("n2", "new"); }, std::chrono::seconds(5)));
}

TEST_F(Cluster, ADiskThatTakesNoNumberSaysWhatItLostButNotThatItHasItAgain) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return holds("n2", "x"); }));
  numbers_are_written = false;
  shelves["n2"].here.erase(digest("x"));
  members["n2"]->holder->note_lost(digest("x"));
  ASSERT_TRUE(until([this] { return !holds("n2", "x"); }, std::chrono::seconds(1)));
  EXPECT_FALSE(until([this] { return holds("n2", "x"); }, std::chrono::seconds(10)));
  EXPECT_TRUE(shelves["n2"].here.contains(digest("x")));
  numbers_are_written = true;
  EXPECT_TRUE(until([this] { return holds("n2", "x"); }, std::chrono::seconds(5)));
}

TEST_F(Cluster, ALostFileIsFetchedAtOnceWhereSomebodyHasIt) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return holds("n2", "x"); }));
  shelves["n2"].here.erase(digest("x"));
  members["n2"]->holder->note_lost(digest("x"));
  EXPECT_TRUE(until([this] { return shelves["n2"].here.contains(digest("x")); }, std::chrono::seconds(1)));
  EXPECT_TRUE(until([this] { return holds("n2", "x"); }, std::chrono::seconds(5)));
}

TEST_F(Cluster, ALossThatAPushOfTheSameBlobElsewhereFindsIsSaid) {
  push("x", {"n1"});
  start("n2");
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && holds("n2", "x"); }));
  network = false;
  shelves["n2"].here.erase(digest("x"));  // and nobody noticed
  push("x", {"n1", "n3"}, "elsewhere");
  EXPECT_TRUE(until([this] { return !holds("n2", "x"); }, std::chrono::seconds(5)));
  network = true;
  EXPECT_TRUE(until([this] { return holds("n2", "x"); }));
}

TEST_F(Cluster, AMarkOfAnEarlierRunThatSaysTooMuchIsTakenBackByTheScan) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return holds("n2", "x"); }));
  kill("n2");
  shelves["n2"].here.erase(digest("x"));
  network = false;
  EXPECT_TRUE(holds("n2", "x"));
  start("n2");
  EXPECT_TRUE(until([this] { return !holds("n2", "x"); }, std::chrono::seconds(2)));
  network = true;
  EXPECT_TRUE(until([this] { return holds("n2", "x"); }, std::chrono::minutes(2)));
}

TEST_F(Cluster, MoreLossesThanAMarkCanNameTakeItBack) {
  for (std::size_t i = 0; i <= catalog::max_exceptions; ++i) push("x" + std::to_string(i), {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return holds("n2", "x0"); }));
  network = false;
  for (std::size_t i = 0; i <= catalog::max_exceptions; ++i) {
    shelves["n2"].here.erase(digest("x" + std::to_string(i)));
    members["n2"]->holder->note_lost(digest("x" + std::to_string(i)));
  }
  EXPECT_TRUE(until([this] { return !holds("n2", "x0") && !holds("n2", "x" + std::to_string(catalog::max_exceptions)); }));
  network = true;
  EXPECT_TRUE(until([this] { return holds("n2", "x0") && holds("n2", "x" + std::to_string(catalog::max_exceptions)); },
                    std::chrono::minutes(3)));
}

TEST_F(Cluster, WhatIsLostWhileADiskIsLookedThroughIsSaidAndFetchedAtOnce) {
  restart_slowly(1000);
  lose("n2", "x0");
  EXPECT_TRUE(until([this] { return !holds("n2", "x0"); }, std::chrono::seconds(2)));
  EXPECT_TRUE(holds("n2", "x999")) << "the rest of the mark stands";
  EXPECT_TRUE(until([this] { return shelves["n2"].here.contains(digest("x0")); }, std::chrono::seconds(2)));
  EXPECT_FALSE(members["n2"]->holder->progress().scanned);
  EXPECT_TRUE(until([this] { return holds("n2", "x0"); }, std::chrono::minutes(1)));
}

TEST_F(Cluster, MoreLossesThanAMarkCanNameTakeItBackWhileADiskIsLookedThrough) {
  const int losses = static_cast<int>(catalog::max_exceptions) + 1;
  restart_slowly(losses);
  network = false;
  for (int i = 0; i < losses; ++i) lose("n2", "x" + std::to_string(i));
  const auto none = [this] { return !holds("n2", "x0") && !holds("n2", "x" + std::to_string(catalog::max_exceptions)); };
  EXPECT_TRUE(until(none, std::chrono::seconds(2)));
  EXPECT_FALSE(members["n2"]->holder->progress().scanned);
}

TEST_F(Cluster, WhatIsPushedWhileADiskIsLookedThroughIsFetchedMeanwhile) {
  restart_slowly(1000);
  push("new", {"n1", "n2"});
  shelves["n2"].here.erase(digest("new"));
  EXPECT_TRUE(until([this] { return shelves["n2"].here.contains(digest("new")); }, std::chrono::seconds(3)));
  EXPECT_FALSE(members["n2"]->holder->progress().scanned);
  EXPECT_TRUE(until([this] { return holds("n2", "new"); }, std::chrono::minutes(1)));
}

// Nobody read it since it vanished; a scrub looks for what has no file.
TEST_F(Cluster, AFileThatVanishedIsFetchedAgainOnceAScrubMissesIt) {
  push("x", {"n1"});
  start("n2");
  ASSERT_TRUE(until([this] { return holds("n2", "x"); }));
  shelves["n2"].here.erase(digest("x"));
  fixture.world.run_for(std::chrono::seconds(10));
  EXPECT_FALSE(shelves["n2"].here.contains(digest("x")));
  members["n2"]->holder->note_absent(digest("x"));
  EXPECT_TRUE(until([this] { return shelves["n2"].here.contains(digest("x")); }, std::chrono::seconds(10)));
}

}  // namespace
}  // namespace hansa::cluster
