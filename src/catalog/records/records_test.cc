#include "catalog/records/records.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::catalog::records_test {
namespace {

using testing::digest;
using testing::name;

TEST(Records, SplitKeyReturnsKeyComponents) {
  const auto d = digest("x");
  const std::string text = keys::manifest(name("team/app"), d);
  EXPECT_EQ(text, "manifest/team/app@" + d.text());
  const KeyParts parts = split_key(text);
  EXPECT_EQ(parts.kind, KeyKind::manifest);
  EXPECT_EQ(parts.repository, "team/app");
  EXPECT_EQ(parts.rest, d.text());
  EXPECT_EQ(split_key(keys::tag(name("a/b"), testing::tag("v1"))).rest, "v1");
  EXPECT_EQ(split_key(keys::push_guard(name("a/b"))).repository, "a/b");
  EXPECT_EQ(split_key("head").kind, KeyKind::head);
  EXPECT_EQ(split_key("settings/x").kind, KeyKind::other);
}

TEST(Records, ManifestRecordRoundTrips) {
  auto manifest = testing::referrer("subject", "application/sbom", {"a", "b"});
  manifest->annotations = {{"org.x", "1"}, {"quote", "\"\\\n"}};
  ManifestRecord record = make_manifest_record(*manifest);
  record.operation = "op1";
  record.pushed_by = "me";
  record.pushed_ms = 5;
  const auto again = decode<ManifestRecord>(encode(record));
  ASSERT_TRUE(again) << describe(again.error());
  EXPECT_EQ(again->operation, "op1");
  EXPECT_EQ(again->annotations, manifest->annotations);
  EXPECT_EQ(again->subject, digest("subject"));
  ASSERT_EQ(again->references.size(), 2u);
  EXPECT_EQ(again->references[1].descriptor.digest, digest("b"));
  EXPECT_EQ(encode(*again), encode(record));
}

TEST(Records, UnknownFieldsArePreserved) {
  const auto link = decode<LinkRecord>(R"({"f":1,"op":"a","size":7,"later":{"x":[1]}})");
  ASSERT_TRUE(link);
  LinkRecord changed = *link;
  changed.size = 8;
  EXPECT_EQ(encode(changed), R"({"f":1,"later":{"x":[1]},"op":"a","size":8})");
}

TEST(Records, RewrittenTombstoneKeepsDeleteRevision) {
  const auto old = decode<ManifestTombstone>(R"({"f":1,"op":"a","was":{"f":1,"op":"b","mt":"x","size":1}})");
  ASSERT_TRUE(old) << describe(old.error());
  EXPECT_EQ(old->deleted_at(7), 7u);
  ManifestTombstone again = *old;
  again.deleted_mod = 7;
  EXPECT_EQ(decode<ManifestTombstone>(encode(again))->deleted_at(9), 7u);
}

TEST(Records, RejectsNewerFormatAndMalformedValues) {
  EXPECT_EQ(decode<LinkRecord>(R"({"f":2,"op":"a"})").error().code, ErrorCode::unsupported);
  EXPECT_EQ(decode<LinkRecord>("nonsense").error().code, ErrorCode::corrupt);
  EXPECT_EQ(decode<TagRecord>(R"({"f":1,"d":3})").error().code, ErrorCode::corrupt);
  EXPECT_EQ(decode<ManifestRecord>(R"({"f":1,"refs":[[9,"x",1,""]]})").error().code, ErrorCode::corrupt);
}

TEST(Records, LargeReferenceListIsNotStoredInline) {
  std::vector<std::string> layers;
  for (int i = 0; i < 1000; ++i) layers.push_back("layer " + std::to_string(i));
  const ManifestRecord record = make_manifest_record(*testing::image(layers));
  EXPECT_TRUE(record.details_in_body);
  EXPECT_TRUE(record.references.empty());
  EXPECT_LT(encode(record).size(), 1000u);
}

TEST(Records, ConfigListedAmongBlobsIsOneReference) {
  auto manifest = testing::image({"config", "layer", "layer"});
  manifest->config = testing::blob("config");
  const auto items = references_of(*manifest);
  ASSERT_EQ(items.size(), 2u);
  EXPECT_EQ(items[0].kind, ReferenceKind::config);
  EXPECT_EQ(items[1].kind, ReferenceKind::layer);
}

TEST(Records, AgeIsLowerBoundWhenTickHistoryIsSparse) {
  TickRecord tick;
  tick.number = 30;
  tick.past = {{10, 100, 0}, {28, 280, 0}, {29, 290, 0}};
  const Revision mod = 300;  // Start of tick 30.
  EXPECT_EQ(age_of(tick, mod, 301), 0u);
  EXPECT_EQ(age_of(tick, mod, 300), 0u);  // The tick's own commit.
  EXPECT_EQ(age_of(tick, mod, 299), 1u);
  EXPECT_EQ(age_of(tick, mod, 285), 2u);
  EXPECT_EQ(age_of(tick, mod, 110), 3u);  // The true age may be up to 20.
  EXPECT_EQ(age_of(tick, mod, 50), 21u);
}

TEST(Records, MeasuredAgeIsLowerBound) {
  TickRecord tick;
  tick.number = 30;
  tick.measured_ms = 9000;
  tick.past = {{10, 100, 0, 2000}, {28, 280, 0, 8000}, {29, 290, 0, 8400}};
  const Revision mod = 300;  // Start of tick 30.
  EXPECT_EQ(measured_since(tick, mod, 300), 0);
  EXPECT_EQ(measured_since(tick, mod, 295), 0);  // At an unknown time within tick 29.
  EXPECT_EQ(measured_since(tick, mod, 285), 600);
  EXPECT_EQ(measured_since(tick, mod, 110), 1000);
  EXPECT_EQ(measured_since(tick, mod, 50), 7000);
}

TEST(Records, TickAdvancesClockByShorterOfOldAndNewLength) {
  testing::Fixture fixture;
  fixture.tick(2);
  const auto length = [&](io::Duration passed) {
    fixture.must([&](const Planning& p) { return plan_tick(p, fixture.catalog->newest_tick(), passed); });
    return fixture.now().tick().value()->record.measured_ms;
  };
  const std::int64_t before = fixture.now().tick().value()->record.measured_ms;
  EXPECT_EQ(before, 2 * 7 * 60 * 1000);
  EXPECT_EQ(length(std::chrono::hours(3)), before + 7 * 60 * 1000);  // The ending tick had the old length.
  EXPECT_EQ(length(std::chrono::seconds(1)), before + 7 * 60 * 1000 + 1000);
}

TEST(Records, WrittenByMatchesBothOperationsOfTombstone) {
  ManifestTombstone tombstone;
  tombstone.operation = "delete";
  tombstone.manifest = make_manifest_record(*testing::image({}));
  tombstone.manifest.operation = "put";
  EXPECT_TRUE(written_by(encode(tombstone), "delete"));
  EXPECT_TRUE(written_by(encode(tombstone), "put"));
  EXPECT_FALSE(written_by(encode(tombstone), "other"));
  EXPECT_TRUE(written_by(R"({"op":"abc","n":2})", "abc"));
}

}  // namespace
}  // namespace hansa::catalog::records_test
