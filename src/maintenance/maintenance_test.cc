// What a node does in the background, on a whole node with a tick of one second (grace: 8 s).
#include "maintenance/maintenance.h"

#include <algorithm>

#include "node/testing/fixture.h"

namespace hansa::node::testing {
namespace {

class UpkeepTest : public ::testing::Test {
 protected:
  // Collects after each of `n` ticks.
  void live(int n) {
    for (int i = 0; i < n; ++i) {
      fixture.ticks(1);
      fixture.collect();
    }
  }
  bool head(auth::Access who, const oci::Digest& wanted) {
    return fixture.run(fixture.registry().head_blob(std::move(who), name("team/app"), wanted)).has_value();
  }
  Fixture fixture;
};

// ---- records (P7, H6) -------------------------------------------------------------------------------------------

TEST_F(UpkeepTest, UnneededBlobLivesForTheGraceTimeAndThenGoes) {
  fixture.push_blob("team/app", "loose");
  live(8);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "loose");
  live(4);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "not_found");
  live(6);
  EXPECT_FALSE(fixture.has_file(digest("loose")));
  EXPECT_EQ(fixture.node->status().swept_blobs, 1U);
  EXPECT_EQ(fixture.disk.list("/data/trash")->size(), 0U);
}

TEST_F(UpkeepTest, HeadByAPusherRenewsAndByAReaderDoesNot) {
  fixture.push_blob("team/app", "confirmed");
  fixture.push_blob("team/app", "looked at");
  for (int i = 0; i < 8; ++i) {
    live(3);
    EXPECT_TRUE(head(fixture.alice(), digest("confirmed"))) << i;
    head(fixture.bob(), digest("looked at"));
  }
  EXPECT_EQ(fixture.pull_blob("team/app", digest("confirmed")), "confirmed");
  EXPECT_EQ(fixture.pull_blob("team/app", digest("looked at")), "not_found");
}

TEST_F(UpkeepTest, TaggedImageStaysForEver) {
  const std::string body = fixture.push_image("team/app", "v1", {"one", "two"});
  live(40);
  EXPECT_EQ(fixture.pull("team/app", "v1"), body);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("two")), "two");
  fixture.restart();
  live(20);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("two")), "two");
}

TEST_F(UpkeepTest, UntaggedImageGoesLevelByLevel) {
  const std::string body = fixture.push_image("team/app", "v1", {"one"});
  live(12);
  ASSERT_TRUE(fixture.remove("team/app", "v1"));
  live(8);
  EXPECT_EQ(fixture.pull("team/app", digest(body).text()), body);  // its age counts from the loss of its tag
  live(4);
  EXPECT_EQ(fixture.pull("team/app", digest(body).text()), "not_found");
  EXPECT_TRUE(fixture.has_file(digest("one")));  // its tombstone protects it for another grace time
  live(16);
  EXPECT_FALSE(fixture.has_file(digest("one")));
  EXPECT_FALSE(fixture.has_file(digest(body)));
}

// Build jobs push the parts of an image untagged and its index later (H5).
TEST_F(UpkeepTest, ChildrenLiveAsLongAsTheirIndex) {
  const std::string child = fixture.push_image("team/app", "", {"one"});
  live(7);
  const std::string list = index({child});
  ASSERT_TRUE(fixture.put("team/app", "v1", list));
  live(30);
  EXPECT_EQ(fixture.pull("team/app", digest(child).text()), child);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("one")), "one");
  ASSERT_TRUE(fixture.remove("team/app", digest(list).text()));
  live(60);
  EXPECT_EQ(fixture.pull("team/app", digest(child).text()), "not_found");
  EXPECT_FALSE(fixture.has_file(digest("one")));
}

TEST_F(UpkeepTest, ReferrerLivesAsLongAsItsSubject) {
  const std::string subject = fixture.push_image("team/app", "v1", {"one"});
  const std::string more = R"(,"subject":)" + descriptor(oci::media_type::image_manifest, subject);
  const std::string signature = fixture.push_image("team/app", "", {"signature"}, more);
  live(30);
  EXPECT_EQ(fixture.pull("team/app", digest(signature).text()), signature);
  ASSERT_TRUE(fixture.remove("team/app", digest(subject).text()));
  live(40);
  EXPECT_EQ(fixture.pull("team/app", digest(signature).text()), "not_found");
}

// A control character takes six bytes in a record, so that a few such manifests are more than one commit may hold.
TEST_F(UpkeepTest, ManifestsWhoseRecordsAreLargeAreCollectedTooAndKeepNothingElseFromIt) {
  std::string value;
  for (int i = 0; i < 31'000; ++i) value += "\\u0001";
  const std::string more = R"(,"annotations":{"k":")" + value + "\"}";
  std::vector<std::string> bodies;
  for (const char* layer : {"one", "two", "three", "four"}) {
    bodies.push_back(fixture.push_image("team/app", "", {layer}, more));
  }
  fixture.push_blob("team/zoo", "loose");
  live(50);
  for (const auto& body : bodies) EXPECT_EQ(fixture.pull("team/app", digest(body).text()), "not_found");
  EXPECT_FALSE(fixture.has_file(digest("one")));
  EXPECT_FALSE(fixture.has_file(digest("loose")));
}

TEST_F(UpkeepTest, BlobsSharedByRepositoriesGoWithTheLast) {
  const std::string one = fixture.push_image("team/app", "v1", {"base"});
  const std::string two = fixture.push_image("team/copy", "v1", {"base"});
  ASSERT_TRUE(fixture.remove("team/app", digest(one).text()));
  live(30);
  EXPECT_EQ(fixture.pull_blob("team/copy", digest("base")), "base");
  EXPECT_EQ(fixture.pull_blob("team/app", digest("base")), "not_found");
  ASSERT_TRUE(fixture.remove("team/copy", digest(two).text()));
  live(30);
  EXPECT_FALSE(fixture.has_file(digest("base")));
}

// References that stand in the body only (H15) protect as well as any, also when the view is new.
TEST_F(UpkeepTest, ImageTooLargeForItsRecordIsCollectedLikeAnyOther) {
  std::vector<std::string> layers;
  for (int i = 0; i < 400; ++i) layers.push_back("layer " + std::to_string(i));
  const std::string body = fixture.push_image("team/app", "v1", layers);
  live(14);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("layer 399")), "layer 399");
  ASSERT_TRUE(fixture.remove("team/app", digest(body).text()));
  live(20);
  for (const auto& layer : layers) ASSERT_FALSE(fixture.has_file(digest(layer))) << layer;
}

// ---- bytes (H1) -------------------------------------------------------------------------------------------------

TEST_F(UpkeepTest, BytesOfAPushThatNeverEndedGoAfterTwoTicks) {
  // The body of a manifest is stored before the manifest is refused.
  const std::string body = image("{}", {"missing"});
  ASSERT_FALSE(fixture.put("team/app", "v1", body));
  fixture.collect();
  EXPECT_TRUE(fixture.has_file(digest(body)));
  live(4);
  EXPECT_FALSE(fixture.has_file(digest(body)));
}

TEST_F(UpkeepTest, CollectionIsOneAtATime) {
  fixture.push_blob("team/app", "loose");
  std::optional<Result<void>> first;
  const auto keep = [](Node* node, std::optional<Result<void>>* out) -> io::Task<void> {
    out->emplace(co_await node->collect());
  };
  io::TaskScope scope(fixture.executor);
  scope.spawn("first", keep(fixture.node.get(), &first));
  EXPECT_TRUE(fails_with(fixture.run(fixture.node->collect()), ErrorCode::conflict));
  fixture.run(scope.join());
  EXPECT_TRUE(first->has_value());
}

TEST_F(UpkeepTest, PeriodicCyclesNeedNoOne) {
  auto options = small_options();
  options.gc_interval = std::chrono::seconds(2);
  Fixture alone(options);
  alone.push_blob("team/app", "loose");
  alone.ticks(25);
  EXPECT_FALSE(alone.has_file(digest("loose")));
}

TEST_F(UpkeepTest, WithoutCollectionEverythingStays) {
  auto options = small_options();
  options.gc = false;
  options.gc_interval = std::chrono::seconds(2);
  Fixture off(options);
  off.push_blob("team/app", "loose");
  off.ticks(25);
  EXPECT_EQ(off.pull_blob("team/app", digest("loose")), "loose");
}

// ---- the slow clock ---------------------------------------------------------------------------------------------

// Ages count uptime only: what was measured before a clean stop counts, the time off does not (P7, P10).
TEST_F(UpkeepTest, TimeOffDoesNotAgeAnything) {
  fixture.push_blob("team/app", "loose");
  fixture.ticks(5);
  fixture.stop();
  fixture.clock.jump_wall(std::chrono::hours(24 * 365));
  fixture.run_for(std::chrono::hours(1));
  fixture.start();
  fixture.collect();
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "loose");
  live(3);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "loose");
  live(6);
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "not_found");
}

// The ticks that passed were an eighth of the grace time of then.
TEST_F(UpkeepTest, ALongerGraceTimeHoldsForWhatIsThereAlready) {
  fixture.push_blob("team/app", "loose");
  fixture.ticks(12);
  auto longer = small_options();
  longer.gc_delay = std::chrono::seconds(80);
  fixture.restart(longer);
  fixture.collect();
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "loose");
  fixture.run_for(std::chrono::seconds(120));
  fixture.collect();
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "not_found");
}

// A node that is restarted more often than a tick still ages what it holds.
TEST_F(UpkeepTest, ManyShortLivesAddUp) {
  fixture.push_blob("team/app", "loose");
  for (int i = 0; i < 40; ++i) {
    fixture.run_for(tick / 2);
    fixture.restart();
  }
  fixture.collect();
  EXPECT_EQ(fixture.pull_blob("team/app", digest("loose")), "not_found");
}

TEST(TickLengthTest, TooSmallAGraceTimeIsRaised) {
  EXPECT_EQ(maintenance::tick_length({.grace = std::chrono::hours(8)}), std::chrono::hours(1));
  EXPECT_EQ(maintenance::tick_length({.grace = std::chrono::hours(168)}), std::chrono::hours(1));
  EXPECT_EQ(maintenance::tick_length({.grace = std::chrono::seconds(1)}), maintenance::smallest_grace / 8);
  EXPECT_EQ(maintenance::first_wait({.grace = std::chrono::hours(1)}, std::chrono::hours(24)), std::chrono::hours(1));
  EXPECT_EQ(maintenance::first_wait({.grace = std::chrono::hours(16)}, std::chrono::hours(24)), std::chrono::hours(3));
  EXPECT_EQ(maintenance::first_wait({.grace = std::chrono::hours(1)}, std::chrono::minutes(5)), std::chrono::minutes(5));
}

// ---- scrub ------------------------------------------------------------------------------------------------------

TEST_F(UpkeepTest, PeriodicScrubFindsDamage) {
  auto options = small_options();
  options.scrub_interval = std::chrono::hours(1);
  Fixture watched(options);
  watched.push_image("team/app", "v1", {"one"});
  const std::string hex = digest("one").hex();
  watched.disk.flip("/data/blobs/sha256/" + hex.substr(0, 2) + "/" + hex, 0);
  watched.run_for(std::chrono::minutes(50));
  EXPECT_EQ(watched.node->status().corrupt_blobs, 0U);
  EXPECT_EQ(watched.node->status().scrubbed_bytes, 0U);
  const auto minutes = [&] {
    return std::chrono::duration_cast<std::chrono::minutes>(watched.node->status().since_scrub).count();
  };
  EXPECT_EQ(minutes(), 50) << "since the start";
  watched.run_for(std::chrono::minutes(20));
  EXPECT_EQ(watched.node->status().corrupt_blobs, 1U);
  EXPECT_GT(watched.node->status().scrubbed_bytes, 0U);
  EXPECT_LT(minutes(), 20);
}

// Each scrub begins with other blobs.
TEST_F(UpkeepTest, ScrubsThatNeverEndReachEveryBlobAllTheSame) {
  auto options = small_options();
  options.scrub_interval = std::chrono::minutes(1);
  Fixture watched(options);
  std::vector<std::string> blobs;
  for (const char c : {'a', 'b', 'c', 'd', 'e', 'f'}) blobs.emplace_back(4 * MiB, c);  // 80 ms each
  std::ranges::sort(blobs, {}, [](const std::string& content) { return digest(content); });
  for (const auto& content : blobs) watched.push_blob("team/app", content);
  const std::string hex = digest(blobs.back()).hex();
  watched.disk.flip("/data/blobs/sha256/" + hex.substr(0, 2) + "/" + hex, 0);
  int starts = 0;
  for (; starts < 40 && watched.node->status().corrupt_blobs == 0; ++starts) {
    watched.restart();
    watched.run_for(std::chrono::milliseconds(60'150));
  }
  EXPECT_LT(starts, 40);
}

TEST_F(UpkeepTest, ABlobThatCannotBeReadIsToldAndDoesNotEndTheScrub) {
  std::vector<std::string> blobs = {"one", "two"};
  std::ranges::sort(blobs, {}, [](const std::string& content) { return digest(content); });
  for (const auto& content : blobs) fixture.push_blob("team/app", content);
  const std::string hex = digest(blobs[1]).hex();
  fixture.disk.flip("/data/blobs/sha256/" + hex.substr(0, 2) + "/" + hex, 0);
  fixture.disk.fail({.call = sim::Call::read});
  const auto report = fixture.run(fixture.node->scrub(nullptr, 0));
  ASSERT_TRUE(report);
  EXPECT_EQ(report->unreadable, std::vector{digest(blobs[0])});
  EXPECT_EQ(report->corrupt, std::vector{digest(blobs[1])});
  EXPECT_EQ(fixture.pull_blob("team/app", digest(blobs[0])), blobs[0]) << "it stays where it is";
}

// Put away by an earlier scrub, or removed by hand: the image is broken all the same.
TEST_F(UpkeepTest, AScrubNamesWhatImagesNeedAndHasNoFileUntilItIsPushedAgain) {
  const auto file = [](std::string_view content) {
    const std::string hex = digest(content).hex();
    return "/data/blobs/sha256/" + hex.substr(0, 2) + "/" + hex;
  };
  const auto missing = [this] {
    const auto report = fixture.run(fixture.node->scrub(nullptr, 0));
    EXPECT_TRUE(report);
    return report ? report->first_missing : std::vector<oci::Digest>();
  };
  const std::string body = fixture.push_image("team/app", "v1", {"one", "two"});
  fixture.push_blob("team/app", "loose");
  fixture.disk.flip(file("one"), 0);
  EXPECT_TRUE(missing().empty()) << "it is told as corrupt";
  EXPECT_EQ(missing(), std::vector{digest("one")});
  ASSERT_TRUE(fixture.disk.remove(file("two")));
  EXPECT_EQ(missing().size(), 2U);
  EXPECT_EQ(fixture.node->status().missing_blobs, 2U);
  fixture.push_blob("team/app", "one");
  EXPECT_EQ(missing(), std::vector{digest("two")});
  ASSERT_TRUE(fixture.remove("team/app", digest(body).text()));
  ASSERT_TRUE(fixture.run(fixture.registry().delete_blob(fixture.alice(), name("team/app"), digest("two"))));
  EXPECT_TRUE(missing().empty()) << "nothing shows it any more";
}

}  // namespace
}  // namespace hansa::node::testing
