#include "registry/auth/refusal_limit.h"

#include <gtest/gtest.h>

#include <vector>

#include "base/io/wait.h"
#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::auth::refusal_limit_test {
namespace {

struct Summaries final : Logger {
  std::vector<std::uint64_t> counts;
  bool enabled(LogLevel) const override { return true; }
  void write(LogLevel, std::string_view, LogFields fields, const std::source_location&) override {
    counts.push_back(std::get<std::uint64_t>(fields.begin()->value));
  }
};

TEST(RefusalLimit, ManyAddressesShareOneLimitUntilTheWindowEnds) {
  sim::World world;
  sim::SimExecutor executor{world, "n"};
  sim::SimClock clock{world, "n"};
  Summaries audit;
  RefusalLimit limit(clock, audit);
  for (std::size_t i = 0; i < max_refusal_lines + 7; ++i) {
    EXPECT_EQ(limit.admit(RefusalLimit::Source::address, std::to_string(i)), i < max_refusal_lines);
  }
  EXPECT_TRUE(limit.admit(RefusalLimit::Source::user, "ann"));
  limit.report_if_due();
  EXPECT_TRUE(audit.counts.empty());
  EXPECT_TRUE(sim::run(world, executor, io::sleep_for(refusal_window + std::chrono::seconds(1))));
  limit.report_if_due();
  EXPECT_TRUE(limit.admit(RefusalLimit::Source::address, "new"));
  EXPECT_EQ(audit.counts, std::vector<std::uint64_t>{7});
  EXPECT_EQ(limit.suppressed(), 7U);
}

}  // namespace
}  // namespace hansa::auth::refusal_limit_test
