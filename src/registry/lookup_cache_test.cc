// Tests which requests share a cached lookup, and when an entry becomes invalid.
#include "registry/lookup_cache.h"

#include <gtest/gtest.h>

#include "catalog/query/snapshot.h"

namespace hansa::registry::lookup_cache_test {
namespace {

class LookupCacheTest : public ::testing::Test {
 protected:
  using Cache = LookupCache<oci::Reference, catalog::ManifestState>;
  static oci::RepositoryName repository(std::string_view text) { return oci::RepositoryName::parse(text).value(); }
  static oci::Reference reference(std::string_view text) { return oci::parse_reference(text).value(); }
  static Cache::StatePtr state(std::uint64_t size) {
    catalog::ManifestState out;
    out.size = size;
    return std::make_shared<const catalog::ManifestState>(out);
  }
  static std::uint64_t found(Cache& cache, std::uint64_t round, std::string_view name, std::string_view text) {
    const auto seen = cache.find({.revision = 0, .round = round}, repository(name), reference(text));
    return seen ? seen->size : 0;
  }
  static void put(Cache& cache, std::uint64_t round, meta::Revision seen, std::string_view name, std::string_view text,
                  std::uint64_t size) {
    cache.put({.revision = seen, .round = round}, seen, repository(name), reference(text), state(size));
  }
  catalog::Changes changes_;
  Cache by_round_{nullptr};
  Cache by_change_{&changes_};
};

TEST_F(LookupCacheTest, EntryIsSharedOnlyWithinItsBarrierBatch) {
  put(by_round_, 7, 1, "team/app", "v1", 100);
  EXPECT_EQ(found(by_round_, 7, "team/app", "v1"), 100u);
  EXPECT_EQ(found(by_round_, 8, "team/app", "v1"), 0u);
  EXPECT_EQ(found(by_round_, 6, "team/app", "v1"), 0u);
  put(by_round_, 8, 1, "team/app", "v1", 200);
  EXPECT_EQ(found(by_round_, 8, "team/app", "v1"), 200u);
  EXPECT_EQ(found(by_round_, 7, "team/app", "v1"), 0u);
}

TEST_F(LookupCacheTest, CollisionNeverReturnsAnotherKeysEntry) {
  const auto tag = [](std::uint64_t i) { return "v" + std::to_string(i); };
  for (std::uint64_t i = 1; i <= 10'000; ++i) put(by_round_, 3, 1, "team/app", tag(i), i);
  std::size_t kept = 0;
  for (std::uint64_t i = 1; i <= 10'000; ++i) {
    const std::uint64_t seen = found(by_round_, 3, "team/app", tag(i));
    EXPECT_TRUE(seen == 0 || seen == i) << tag(i) << " returned the entry of v" << seen;
    if (seen != 0) ++kept;
    EXPECT_EQ(found(by_round_, 3, "team/other", tag(i)), 0u);
  }
  EXPECT_GT(kept, 0u);
}

TEST_F(LookupCacheTest, UnbatchedLookupIsNotShared) {
  put(by_round_, 0, 1, "team/app", "v1", 100);
  EXPECT_EQ(found(by_round_, 0, "team/app", "v1"), 0u);
}

TEST_F(LookupCacheTest, SingleNodeEntryIsValidUntilRepositoryChanges) {
  changes_.record("team/app", 10);
  put(by_change_, 0, 12, "team/app", "v1", 100);
  EXPECT_EQ(found(by_change_, 0, "team/app", "v1"), 100u);
  changes_.record("team/other", 13);
  EXPECT_EQ(found(by_change_, 0, "team/app", "v1"), 100u);
  changes_.record("team/app", 14);
  EXPECT_EQ(found(by_change_, 0, "team/app", "v1"), 0u);
}

TEST_F(LookupCacheTest, EntryReadBeforeChangeIsNotServed) {
  changes_.record("team/app", 14);
  put(by_change_, 0, 13, "team/app", "v1", 100);  // The snapshot predates the change.
  EXPECT_EQ(found(by_change_, 0, "team/app", "v1"), 0u);
  put(by_change_, 0, 14, "team/app", "v1", 200);
  put(by_change_, 0, 13, "team/app", "v1", 100);
  EXPECT_EQ(found(by_change_, 0, "team/app", "v1"), 200u) << "an older lookup replaced a newer entry";
}

}  // namespace
}  // namespace hansa::registry::lookup_cache_test
