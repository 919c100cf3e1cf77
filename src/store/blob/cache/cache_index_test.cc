#include "store/blob/cache/cache_index.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace hansa::blob::cache_index_test {
namespace {

// Each letter is a blob. The capitals are primary, and the cache has space for four.
class Eviction : public testing::Test {
 protected:
  static oci::Digest digest_of(char name) {
    return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(std::string_view(&name, 1)));
  }

  // Returns the blobs that had to be downloaded.
  std::string pull(std::string_view names) {
    std::string missed;
    for (const char name : names) {
      if (index.use(digest_of(name))) continue;
      missed += name;
      EXPECT_TRUE(index.reserve(size, 0));
      index.commit(index.new_entry(digest_of(name), size, name >= 'a'));
    }
    return missed;
  }

  std::string kept(std::string names) const {
    std::erase_if(names, [this](char name) { return !index.contains(digest_of(name)); });
    return names;
  }

  static constexpr std::uint64_t size = 1000;
  CacheIndex index{4 * cached_file_size(size), 100};
};

TEST_F(Eviction, CyclesThroughTooManyBlobsKeepThePrimaryOnes) {
  pull("AabBcdCef");
  for (int round = 0; round < 3; ++round) EXPECT_EQ(pull("AabBcdCef"), "abcdef");
}

TEST_F(Eviction, SecondaryBlobsThatAreNeededAgainOutliveIdleOnes) {
  pull("ABCD");
  EXPECT_EQ(pull("abababab"), "abab");
  EXPECT_EQ(kept("ABCDab"), "CDab");
}

TEST_F(Eviction, AHitAfterAnotherDownloadShowsThatABlobIsInUse) {
  pull("ABab");
  pull("acd");
  EXPECT_EQ(kept("ABabcd"), "ABad");
}

TEST_F(Eviction, TheReadsOfOnePullDoNotShowThat) {
  pull("ABCaaab");
  EXPECT_EQ(kept("ABCab"), "ABCb");
}

TEST_F(Eviction, BlobsThatAreReadInRangesOutliveIdleOnesUntilTheyAreIdleThemselves) {
  pull("ABCD");
  for (const char name : {'a', 'b'}) index.note_ranges(digest_of(name));
  EXPECT_EQ(pull("abab"), "ab");
  pull("CDE");
  EXPECT_EQ(kept("ABCDEab"), "CDEb");
}

TEST_F(Eviction, ABlobThatIsBeingReadGoesLast) {
  pull("ABCa");
  std::map<char, std::optional<CacheEntry>> readers;
  for (const char name : {'A', 'a'}) readers[name] = index.use(digest_of(name));
  pull("BCDE");
  EXPECT_EQ(kept("ABCDEa"), "ADEa");
  readers.erase('a');
  pull("F");
  EXPECT_EQ(kept("ADEFa"), "ADEF");
  for (const char name : {'D', 'E', 'F'}) readers[name] = index.use(digest_of(name));
  EXPECT_EQ(index.shrink(index.bytes()).size(), 4U) << "a full disk takes precedence";
}

}  // namespace
}  // namespace hansa::blob::cache_index_test
