#include "cluster/routing/choose.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "cluster/routing/load_estimate.h"
#include "sim/ports/random.h"

namespace hansa::cluster::choose_test {
namespace {

constexpr std::uint64_t layer = 64ULL * 1024 * 1024;

std::vector<Source> members(std::size_t count) {
  std::vector<Source> out;
  for (std::size_t i = 0; i < count; ++i) out.push_back({.id = io::NodeId("node-" + std::to_string(i)), .load = 0});
  return out;
}

oci::Digest digest(int n) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes("layer " + std::to_string(n)));
}

TEST(ChooseSource, ReturnsNothingWithoutSources) {
  EXPECT_EQ(choose_source({}, "key", 1), std::nullopt);
}

TEST(ChooseSource, WithoutLoadTheSameBytesComeFromTheSameMember) {
  auto sources = members(5);
  const auto key = source_key(digest(1), 0);
  const auto first = choose_source(sources, key, layer);
  EXPECT_EQ(choose_source(sources, key, layer), first);
  std::ranges::reverse(sources);
  EXPECT_EQ(4 - *choose_source(sources, key, layer), *first) << "the order of the list must not matter";
}

TEST(ChooseSource, ManyBlobsSpreadEvenlyWithoutLoad) {
  const auto sources = members(5);
  std::map<std::size_t, int> chosen;
  for (int n = 0; n < 10'000; ++n) ++chosen[*choose_source(sources, source_key(digest(n), 0), layer)];
  for (const auto& [index, count] : chosen) EXPECT_NEAR(count, 2000, 200) << index;
}

// Twenty clients pull eight layers each, and every request adds to the load of its source.
TEST(ChooseSource, OneHotImageSpreadsEvenlyOverAnyNumberOfMembers) {
  for (const std::size_t count : {2U, 3U, 5U}) {
    auto sources = members(count);
    for (int client = 0; client < 20; ++client) {
      for (int n = 0; n < 8; ++n) sources[*choose_source(sources, source_key(digest(n), 0), layer)].load += layer;
    }
    const auto [least, most] = std::ranges::minmax(sources, {}, &Source::load);
    EXPECT_LE(static_cast<double>(most.load), 1.15 * static_cast<double>(least.load)) << count;
  }
}

TEST(ChooseSource, HeavilyLoadedMemberIsNotChosen) {
  sim::SimRandom random(7, "loads");
  for (int n = 0; n < 1000; ++n) {
    auto sources = members(5);
    for (auto& source : sources) source.load = random.below(20) * layer;
    const auto least = std::ranges::min_element(sources, {}, &Source::load)->load;
    EXPECT_LT(sources[*choose_source(sources, source_key(digest(n), 0), layer)].load, least + load_slack * layer);
  }
}

TEST(ChooseSource, RangesOfOneBlobSpreadOverMembers) {
  const auto sources = members(5);
  std::map<std::size_t, int> chosen;
  for (std::uint64_t at = 0; at < 100; ++at) {
    ++chosen[*choose_source(sources, source_key(digest(1), at * range_bucket), range_bucket)];
  }
  EXPECT_EQ(chosen.size(), 5U);
  EXPECT_EQ(source_key(digest(1), 1), source_key(digest(1), range_bucket - 1));
}

TEST(LoadEstimate, CountsAnAssignmentOnceUntilTheReportsShowItsEnd) {
  const io::MonotonicTime start{std::chrono::hours(1)};
  LoadEstimate load;
  load.assign(100, start);
  load.report(60, start + client_arrival_time / 2);
  EXPECT_EQ(load.bytes(), 100U);
  load.report(300, start + client_arrival_time / 2);
  EXPECT_EQ(load.bytes(), 300U);
  load.report(20, start + 2 * client_arrival_time);
  EXPECT_EQ(load.bytes(), 20U);
}

}  // namespace
}  // namespace hansa::cluster::choose_test
