#include "store/meta/etcd/load_pages.h"

#include <gtest/gtest.h>

#include <set>

#include "sim/ports/random.h"

namespace hansa::meta::etcd::load_pages_test {
namespace {

constexpr std::size_t limit = 100;

struct ScanResult {
  std::vector<std::string> read;
  std::size_t ranges = 0;
  std::size_t visited = 0;  // The number of keys that etcd would visit.
};

ScanResult read_all(const std::set<std::string>& keys) {
  LoadPages pages("hansa/");
  ScanResult scan;
  while (true) {
    RangeReply reply;
    for (auto at = keys.lower_bound(pages.key()); at != keys.end() && *at < pages.end(); ++at) {
      ++reply.count;
      if (reply.values.size() < limit) reply.values.emplace_back().key = *at;
    }
    reply.more = reply.count > reply.values.size();
    ++scan.ranges;
    scan.visited += reply.count;
    for (const auto& value : reply.values) scan.read.push_back(value.key);
    if (!pages.advance(reply, limit)) return scan;
  }
}

std::string digest(sim::SimRandom& random) {
  constexpr std::string_view digits = "0123456789abcdef";
  std::string out = "sha256:";
  for (int i = 0; i < 64; ++i) out += digits[random.below(digits.size())];
  return out;
}

// Returns keys of a few large and many small repositories, and keys that are prefixes of each other.
std::set<std::string> many_keys(std::uint64_t seed) {
  sim::SimRandom random(seed);
  std::set<std::string> keys = {"hansa/",       "hansa/head",    "hansa/tick",
                                "hansa/node/a", "hansa/node/ab", "hansa/\xff\xff"};
  for (int i = 0; i < 8000; ++i) keys.insert("hansa/manifest/team/large@" + digest(random));
  for (int i = 0; i < 4000; ++i) keys.insert("hansa/tag/team/large:" + std::to_string(i));
  for (int i = 0; i < 3000; ++i) {
    keys.insert("hansa/manifest/app" + std::to_string(random.below(2000)) + "/x@" + digest(random));
  }
  return keys;
}

TEST(LoadPages, ReturnsEveryKeyOnceInOrder) {
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    auto keys = many_keys(seed);
    const std::vector<std::string> all(keys.begin(), keys.end());
    keys.insert({"hansa", "hansa0", "other/key"});  // Outside the prefix.
    EXPECT_EQ(read_all(keys).read, all);
  }
  EXPECT_TRUE(read_all({}).read.empty());
  EXPECT_EQ(read_all({"hansa/only"}).read, std::vector<std::string>{"hansa/only"});
}

TEST(LoadPages, EtcdVisitsEachKeyOnlyAFewTimes) {
  const auto keys = many_keys(7);
  const ScanResult scan = read_all(keys);
  EXPECT_LT(scan.visited, 20 * keys.size());  // With ranges up to the end of the prefix, the factor is 75.
  EXPECT_LT(scan.ranges, 5 * keys.size() / limit);
}

}  // namespace
}  // namespace hansa::meta::etcd::load_pages_test
