#include "extensions/history/manager.h"

#include <gtest/gtest.h>

#include "base/oci/image_walk.h"
#include "catalog/query/holds.h"
#include "catalog/testing/fixture.h"
#include "catalog/testing/query_steps.h"
#include "extensions/history/lists.h"
#include "extensions/history/purge.h"
#include "extensions/history/restore_plan.h"

namespace hansa::history::manager_test {
namespace {

using catalog::testing::digest;
using catalog::testing::image;
using catalog::testing::name;

// Each image has 100 bytes. The minimum time is two ticks.
class HistoryLimitsTest : public ::testing::Test, public catalog::testing::Fixture, public Owners {
 protected:
  void start(Settings settings = {}) {
    settings.minimum_time = 2 * tick_length;
    manager_.emplace(*catalog, settings).set_owners(*this);
  }
  Result<std::optional<Terms>> terms_of(catalog::Snapshot&, std::string_view) const override {
    return std::optional(terms_);
  }
  Result<bool> manages(catalog::Snapshot&, const auth::Access&, std::string_view) const override { return true; }

  // Pushes and deletes images, whose names are consecutive numbers. Each is one kept change.
  void churn(const char* repository, int count) {
    for (int i = 0; i < count; ++i) {
      const std::string id = std::to_string(images_++);
      put(repository, id, image({}));
      must(deleting_manifest(repository, id));
    }
  }
  void pass_minimum() { tick(3); }
  void trim(Shortage shortage = {}) {
    const auto done = sim::run(world, executor, manager_->trim(shortage));
    EXPECT_TRUE(done) << describe(done.error());
  }
  bool is_kept(const char* repository, const std::string& id) {
    catalog::Snapshot snapshot = now();
    return catalog::History(snapshot).keeps_tombstone(name(repository), digest(id)).value();
  }
  // Returns 'k' for each image of churn() that is kept, and '-' for the others.
  std::string kept(const char* repository) {
    std::string marks;
    for (int i = 0; i < images_; ++i) marks += is_kept(repository, std::to_string(i)) ? 'k' : '-';
    return marks;
  }
  std::size_t entries(const char* action) {
    catalog::Snapshot snapshot = now();
    return catalog::History(snapshot).entries({.action = action}, 100).value().size();
  }
  std::size_t warnings() {
    catalog::Snapshot snapshot = now();
    return manager_->warnings_of(snapshot, "web").value().size();
  }
  Result<Json> purge_as_owner(const PurgeRequest& request) {
    const Caller owner{.access = auth::Access({}, auth::allow_everything())};
    HANSA_TRY(const answers::Purge answer, sim::run(world, executor, purge(*manager_, owner, request)));
    return json_of(answer);
  }

  Terms terms_{.keep_for = std::chrono::days(14)};
  std::optional<Manager> manager_;
  int images_ = 0;
};

// The parameter is the error of the limit, which is ten images.
class EachLimitTest : public HistoryLimitsTest, public ::testing::WithParamInterface<ErrorCode> {
 protected:
  EachLimitTest() {
    if (GetParam() == ErrorCode::too_large) terms_.quota = 250;
    start(GetParam() == ErrorCode::too_many ? Settings{.max_kept_changes = 10} : Settings{});
  }
};
INSTANTIATE_TEST_SUITE_P(History, EachLimitTest, ::testing::Values(ErrorCode::too_large, ErrorCode::too_many),
                         [](const auto& one) { return one.param == ErrorCode::too_large ? "Bytes" : "Changes"; });

TEST_P(EachLimitTest, OldestHoldsEndAfterAWarningAndNoPushIsRefusedMeanwhile) {
  churn("web/a", 7);
  EXPECT_EQ(warnings(), 0U);
  churn("web/a", 2);
  pass_minimum();
  trim();
  EXPECT_EQ(warnings(), 1U);
  EXPECT_EQ(kept("web/a"), "kkkkkkkkk");
  churn("web/a", 4);
  trim();
  EXPECT_EQ(kept("web/a"), "----kkkkkkkkk");
  EXPECT_EQ(entries("history_shortened"), 1U);
  EXPECT_EQ(manager_->changes_ended_early(), 4U);
}

TEST_P(EachLimitTest, WithinTheMinimumTheLargestRepositoryIsRefusedAndThenTheNamespace) {
  put("web/a", "live", image({}), {"v1", "v2"});
  churn("web/a", 10);
  EXPECT_EQ(refusal(putting("web/a", "new", image({}))), GetParam());
  churn("web/b", 5);
  churn("web", 5);
  EXPECT_EQ(refusal(putting("web/new", "new", image({}))), GetParam());
  put("web-2/a", "new", image({}));
  must(deleting_tag("web/a", "v1"));
  must(deleting_manifest("web/a", "live"));
  tick(2);
  trim({.disk_bytes = GiB, .metadata = true});
  EXPECT_EQ(kept("web/a"), "kkkkkkkkkk----------");
  tick();
  put("web/a", "new", image({}));
}

TEST_F(HistoryLimitsTest, FullRegistryDoesNotStopAGroupThatKeepsLittle) {
  start({.max_kept_changes = 2});
  for (const char* repository : {"a", "b", "c", "d", "e"}) churn(repository, 2);
  churn("web", 1);
  EXPECT_EQ(refusal(putting("web", "new", image({}))), ErrorCode::too_many);
  pass_minimum();
  put("web", "new", image({}));
}

TEST_F(HistoryLimitsTest, FullRegistryEndsItsOldestHolds) {
  start({.max_kept_changes = 2});
  for (const char* repository : {"z", "b", "c", "d", "e", "f", "g", "h", "i", "j"}) churn(repository, 1);
  pass_minimum();
  trim();
  EXPECT_FALSE(is_kept("z", "0"));
  EXPECT_TRUE(is_kept("b", "1"));
}

TEST_F(HistoryLimitsTest, ShortageEndsNoMoreHoldsWhileTheReleasedBytesAwaitCollection) {
  start();
  churn("web/a", 6);
  pass_minimum();
  for (int round = 0; round < 2; ++round) {
    trim({.disk_bytes = 200});
    EXPECT_EQ(kept("web/a"), "--kkkk");
  }
  trim({.metadata = true});
  EXPECT_EQ(kept("web/a"), "---kkk");
  EXPECT_EQ(entries("delete"), 5U);
}

TEST_F(HistoryLimitsTest, EntriesWhoseHoldsEndedEarlyHaveALimit) {
  start({.max_changes = 1, .max_kept_changes = 10});
  churn("web/a", 9);
  pass_minimum();
  churn("web/a", 5);
  trim();
  EXPECT_EQ(entries("delete"), 10U);
}

TEST_F(HistoryLimitsTest, OwnerPurgesNoPartOfAnImageWithinTheMinimum) {
  start();
  link("web/a", "layer");
  put("web/a", "child", image({"layer"}));
  put("web/a", "sbom", catalog::testing::referrer("child", "sbom"));
  must(deleting_manifest("web/a", "sbom"));
  put("web/a", "index", catalog::testing::index({"child"}), {"v1"});
  churn("web/a", 2);
  pass_minimum();
  must(deleting_manifest("web/a", "index"));
  for (const char* id : {"index", "child", "layer", "sbom"}) {
    const auto refused = purge_as_owner({.repository = name("web/a"), .digest = digest(id)});
    EXPECT_TRUE(!refused && refused.error().code == ErrorCode::denied) << id;
  }
  const Json purged = purge_as_owner({.repository = name("web"), .is_namespace = true}).value();
  EXPECT_EQ(json_number(purged, "purgedBytes"), 200U);
  EXPECT_EQ(json_number(purged, "protectedChanges"), 1U);
  EXPECT_EQ(kept("web/a"), "--");
  for (const char* id : {"index", "sbom"}) EXPECT_TRUE(is_kept("web/a", id)) << id;
  pass_minimum();
  EXPECT_TRUE(purge_as_owner({.repository = name("web/a"), .digest = digest("layer")}));
  EXPECT_FALSE(is_kept("web/a", "index"));
}

TEST_F(HistoryLimitsTest, OwnerCannotPreventTheUndoOfACollection) {
  start();
  put("web/a", "pinned", image({}));
  tick(catalog::ticks_per_grace + 4);
  ASSERT_EQ(sweep("web/a"), 1U);
  EXPECT_FALSE(purge_as_owner({.repository = name("web/a"), .digest = digest("pinned")}));
  static_cast<void>(purge_as_owner({.repository = name("web/a")}));
  EXPECT_EQ(now().swept_manifests(name("web/a"), 1).value().size(), 1U);
}

TEST_F(HistoryLimitsTest, CollectedImagesThatNeverHadATagAreKept) {
  start();
  put("web/a", "pinned", image({}));
  put("web/a", "other", image({}));
  tick(catalog::ticks_per_grace + 4);
  ASSERT_EQ(sweep("web/a"), 2U);
  EXPECT_TRUE(is_kept("web/a", "pinned"));
  EXPECT_TRUE(is_kept("web/a", "other"));
}

TEST_F(HistoryLimitsTest, OnlyAnImageThatLostItsTagLongAgoGetsANewHoldWhenItIsCollected) {
  start();
  put("web/a", "first", image({}), {"latest"});
  put("web/a", "second", image({}), {"latest"});
  tick(catalog::ticks_per_grace + 4);
  ASSERT_EQ(sweep("web/a"), 1U);
  EXPECT_EQ(entries("retention"), 0U);
  put("web/a", "third", image({}), {"latest"});
  tick(static_cast<int>(std::chrono::hours(30) / tick_length));
  sweep("web/a");
  EXPECT_EQ(entries("retention"), 1U);
}

TEST_F(HistoryLimitsTest, PurgeGoesOnBeyondOneCommit) {
  start();
  churn("web/a", catalog::max_entries_per_commit + 1);
  pass_minimum();
  EXPECT_EQ(json_number(purge_as_owner({.repository = name("web/a")}).value(), "purgedManifests"), 101U);
  EXPECT_FALSE(kept("web/a").contains('k'));
  EXPECT_EQ(entries("purge"), 1U);
}

TEST_F(HistoryLimitsTest, ImageReturnsInPushOrderWithoutAWithdrawnSignature) {
  start();
  put("web/a", "child", image({}));
  put("web/a", "index", catalog::testing::index({"child", "never pushed"}));
  put("web/a", "withdrawn", catalog::testing::referrer("child", "signature"));
  for (const char* id : {"withdrawn", "index", "child"}) must(deleting_manifest("web/a", id));
  catalog::Snapshot snapshot = now();
  const ImageContent content = content_of(snapshot, name("web/a"), digest("index"), {}).value();
  EXPECT_EQ(content.absent, (std::vector{digest("child"), digest("index")}));
  EXPECT_EQ(content.withdrawn_referrers, std::vector{digest("withdrawn")});
  EXPECT_EQ(content.lost_children, 1U);
  EXPECT_FALSE(content.truncated);
}

TEST_F(HistoryLimitsTest, ImageThatNestsTooDeeplyIsMarkedAsTruncated) {
  start();
  put("web/a", "0", image({}));
  for (std::size_t level = 1; level <= oci::max_image_depth + 1; ++level) {
    put("web/a", std::to_string(level), catalog::testing::referrer(std::to_string(level - 1), "note"));
  }
  catalog::Snapshot snapshot = now();
  EXPECT_TRUE(content_of(snapshot, name("web/a"), digest("0"), {}).value().truncated);
  EXPECT_FALSE(content_of(snapshot, name("web/a"), digest("1"), {}).value().truncated);
}

TEST_F(HistoryLimitsTest, RestoreToTheTimeOfAnEntryKeepsThatEntrysChange) {
  start();
  for (const char* id : {"first", "second", "third"}) put("web/a", id, image({}), {"prod"});
  catalog::Snapshot snapshot = now();
  const auto changes = catalog::History(snapshot).changes_of(name("web/a"), "prod", 3).value();
  const auto value_at = [&](std::int64_t time_ms) {
    const auto may_push = [](const oci::RepositoryName&) { return RestoreRight::push; };
    const auto page = restore_steps(snapshot, {.repository = name("web/a"), .to_ms = time_ms}, time_ms, may_push);
    return page.value().steps.at(0).target;
  };
  EXPECT_EQ(value_at(changes.at(1).time_ms), digest("second"));
  EXPECT_EQ(value_at(changes.at(1).time_ms - 1), digest("first"));
}

TEST_F(HistoryLimitsTest, ShortDigestMustMatchOneDigestOfItsRepository) {
  start();
  const auto wanted = oci::ShortDigest::parse(oci::shorten_digest(digest("image").text())).value();
  const auto expand = [&](const char* repository, catalog::DigestScope scope = catalog::DigestScope::recorded) {
    catalog::Snapshot snapshot = now();
    return catalog::History(snapshot).expand_digest(name(repository), wanted, scope);
  };
  const auto put_similar = [&](const char* repository) {
    catalog::ManifestPut similar = push(repository, "similar", image({}));
    similar.digest = wanted.last();
    must([&](const catalog::Planning& planning) { return plan_put_manifest(planning, similar); });
  };
  put("web/a", "image", image({}));
  must(deleting_manifest("web/a", "image"));
  put_similar("web/b");
  EXPECT_EQ(expand("web/a").value(), digest("image"));
  EXPECT_EQ(expand("web/a", catalog::DigestScope::pullable).error().code, ErrorCode::not_found);
  EXPECT_EQ(expand("web/c").error().code, ErrorCode::not_found);
  put_similar("web/a");
  EXPECT_EQ(expand("web/a").error().code, ErrorCode::invalid);

  must([&](const catalog::Planning& planning) { return plan_delete_manifest(planning, name("web/a"), wanted.last()); });
  const Caller reader{.access = auth::Access({}, auth::allow_everything())};
  const auto listed = sim::run(world, executor, list_activity(*manager_, reader, {{.digest = wanted.text()}}));
  const std::string entries = encode_fields(listed.value());  // The log only filters, so it lists both.
  EXPECT_TRUE(entries.contains(digest("image").text()) && entries.contains(wanted.last().text())) << entries;
}

TEST(HistoryRequests, MistakeNeverWidensARestoreOrAPurge) {
  const auto accepts = [](auto request, const std::string& members) {
    const Json body = parse_json(R"({"repository": "a")" + members + "}");
    return decode_request(body, request).has_value() && checked(request).has_value();
  };
  const std::string to = R"(, "to": "2026-01-31T14:30:00Z")";
  EXPECT_TRUE(accepts(requests::HistoryRestore{}, to));
  EXPECT_TRUE(accepts(requests::HistoryPurge{}, R"(, "all": true)"));
  for (const std::string mistake :
       {R"(, "dryrun": true)", R"(, "dryRun": "true")", R"(, "tag": "")", R"(, "digest": null)",
        R"(, "digest": "sha256:0123456789ab")", R"(, "namespace": "a")"}) {
    EXPECT_FALSE(accepts(requests::HistoryRestore{}, to + mistake)) << mistake;
    EXPECT_FALSE(accepts(requests::HistoryPurge{}, R"(, "all": true)" + mistake)) << mistake;
  }
  EXPECT_FALSE(accepts(requests::HistoryRestore{}, ""));
  EXPECT_FALSE(accepts(requests::HistoryPurge{}, ""));
}

TEST(HistoryRefusal, HitsTheLargestRepositoryAtTheLimitAndAllAtTheHardBound) {
  const std::map<std::string, std::uint64_t> shares = {{"a", 90}, {"b", 10}};
  EXPECT_EQ(refusal_of("a", 99, 100, shares), Refused::nothing);
  EXPECT_EQ(refusal_of("a", 100, 100, shares), Refused::repository);
  EXPECT_EQ(refusal_of("b", 199, 100, shares), Refused::nothing);
  EXPECT_EQ(refusal_of("new", 200, 100, shares), Refused::group);
}

TEST(HistoryShortage, BeginsBeforeTheResourceIsFull) {
  EXPECT_EQ(shortage_of({}).disk_bytes, 0U);
  EXPECT_EQ(shortage_of({.disk_total = 100 * GiB, .disk_available = 9 * GiB}).disk_bytes, 0U);
  EXPECT_EQ(shortage_of({.disk_total = 100 * GiB, .disk_available = 7 * GiB}).disk_bytes, GiB);
  EXPECT_EQ(shortage_of({.disk_total = 100 * GiB, .disk_available = 29 * GiB, .disk_reserved = 20 * GiB}).disk_bytes,
            GiB);
  EXPECT_FALSE(shortage_of({.metadata_used = 89, .metadata_limit = 100}).metadata);
  EXPECT_TRUE(shortage_of({.metadata_used = 90, .metadata_limit = 100}).metadata);
  EXPECT_FALSE(shortage_of({.metadata_used = 90}).metadata);
}

TEST_F(HistoryLimitsTest, CheckOfATombstoneReadsNoChangesThatKeepNothing) {
  start();
  churn("web/app", 1);
  const auto check = [this] { EXPECT_TRUE(is_kept("web/app", "0")); };
  const auto few = catalog::testing::query_steps(*this, check);
  for (int i = 0; i < 60; ++i) put("web/app", "tagged", image({}), {"v" + std::to_string(i)});
  EXPECT_LT(catalog::testing::query_steps(*this, check), few + 60);
}

TEST_F(HistoryLimitsTest, FirstHoldIsVisitedBeforeTheOthersAreRead) {
  start();
  const auto visit_first = [this] {
    catalog::Snapshot snapshot = now();
    const auto stop = [](const catalog::Hold&) -> Result<void> { return make_error(ErrorCode::cancelled, "enough"); };
    EXPECT_FALSE(catalog::Holds(snapshot).visit(name("web/app"), stop));
  };
  churn("web/app", 2);
  const auto few = catalog::testing::query_steps(*this, visit_first);
  churn("web/app", 40);
  EXPECT_LT(catalog::testing::query_steps(*this, visit_first), few + 40);
}

TEST_F(HistoryLimitsTest, IdleTrimDoesNotVisitTheRepositoriesOfANamespace) {
  start();
  const auto steps_with = [this](int repositories) {
    for (int i = 0; i < repositories; ++i) churn(("web/app" + std::to_string(i)).c_str(), 1);
    return catalog::testing::query_steps(*this, [this] { trim(); });
  };
  const auto few = steps_with(2);
  EXPECT_LT(steps_with(40), 2 * few);
}

TEST_F(HistoryLimitsTest, TrimsOfALongLogCostNoMoreOnAverage) {
  start({.max_changes = 1, .searched_changes_per_trim = 5});
  const auto steps_after = [this](int pushes) {
    for (int i = 0; i < pushes; ++i) put("web/app", "image", image({}), {"v" + std::to_string(images_++)});
    return catalog::testing::query_steps(*this, [this] {
      for (int i = 0; i < 42; ++i) trim();
    });
  };
  const auto few = steps_after(4);
  EXPECT_LT(steps_after(96), 2 * few);
}

TEST_F(HistoryLimitsTest, ForgettingANamespaceCostsTheSameForEachRepository) {
  start();
  const auto steps_for_each = [this](const std::string& group, int repositories) {
    for (int i = 0; i < repositories; ++i) churn((group + "/app" + std::to_string(i)).c_str(), 1);
    const auto no_fence = [](catalog::Snapshot&, meta::Commit&) { return Result<void>(); };
    const auto steps = catalog::testing::query_steps(
        *this, [&] { EXPECT_TRUE(sim::run(world, executor, manager_->forget(group, no_fence))); });
    catalog::Snapshot snapshot = now();
    EXPECT_EQ(catalog::History(snapshot).unpurged_repository(group).value(), "");
    return steps / repositories;
  };
  const auto few = steps_for_each("small", 4);
  EXPECT_LT(steps_for_each("large", 80), few * 3 / 2);
}

}  // namespace
}  // namespace hansa::history::manager_test
