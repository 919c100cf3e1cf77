// Tests checksums over key ranges of a replica.
#include <gtest/gtest.h>

#include "sim/ports/testing/harnesses.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::meta::sqlite::replica_sums_test {
namespace {

std::unique_ptr<Replica> replica_with(sim::SimHarness& harness, Logger& log, const std::string& name,
                                      const std::vector<std::string>& keys) {
  DatabaseOptions options;
  options.path = harness.directory() + "/" + name;
  auto replica = Replica::open(harness.disk(), harness.clock(), log, options, {}).value();
  std::vector<KeyValue> records;
  for (const auto& key : keys) records.push_back({.key = key, .value = "1", .create = 5, .mod = 5, .version = 1});
  EXPECT_TRUE(replica->begin_load());
  EXPECT_TRUE(replica->load(records));
  EXPECT_TRUE(replica->finish_load(9, "origin"));
  return replica;
}

// A lease expiry does not change the version of `head`, so views at the same version may have different leased keys.
TEST(ReplicaSums, LeasedKeysDoNotAffectRangesOrSums) {
  sim::SimHarness harness;
  NullLogger log;
  const auto one = replica_with(harness, log, "one.db", {"a", "b", "c", "liveness/n", "tag/a", "tag/b", "task/t"});
  const auto other = replica_with(harness, log, "other.db", {"a", "b", "c", "tag/a", "tag/b"});
  std::string after;
  for (const std::string last : {"b", "tag/a", ""}) {
    const auto mine = one->sums({.after = after, .to = {}, .limit = 2}).value();
    EXPECT_EQ(mine.last, last);
    EXPECT_FALSE(mine.sums.empty());
    EXPECT_EQ(other->sums({.after = after, .to = last, .limit = 2}).value().sums, mine.sums);
    after = last;
  }
}

TEST(ReplicaSums, RangeExcludesLowerBoundAndIncludesUpperBound) {
  sim::SimHarness harness;
  NullLogger log;
  const auto replica = replica_with(harness, log, "one.db", {"a", "b", "c", "d"});
  std::vector<std::string> parts;
  for (const auto& [part, sum] : replica->sums({.after = "a", .to = "c"}).value().sums) parts.push_back(part);
  EXPECT_EQ(parts, (std::vector<std::string>{"b", "c"}));
}

}  // namespace
}  // namespace hansa::meta::sqlite::replica_sums_test
