#include "host/server/open_files.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

namespace hansa::server::open_files_test {
namespace {

TEST(OpenFiles, LimitsAreUnchangedWithEnoughFiles) {
  for (const std::uint64_t files : {std::uint64_t{65'536}, std::uint64_t{RLIM_INFINITY}}) {
    const EffectiveLimits effective = fit_limits(config::Limits{}, files);
    EXPECT_EQ(effective.limits, config::Limits{});
    EXPECT_EQ(effective.connection_files, 0U);
  }
}

TEST(OpenFiles, LimitsFitIntoAvailableFiles) {
  for (const std::uint64_t files : {1'024U, 4'096U, 20'000U, 40'000U}) {
    const auto [limits, open_blobs, connection_files] = fit_limits(config::Limits{}, files);
    EXPECT_LT(connection_files + open_blobs + limits.uploads, files);
    EXPECT_GE(connection_files, limits.connections + limits.connections / 3 - 1) << "some connections can be active";
    EXPECT_LE(limits.connections_per_client, default_client_quota(limits.connections));
    EXPECT_LE(limits.uploads_per_client, default_client_quota(limits.uploads));
    EXPECT_GT(limits.connections, files / 4);
  }
}

TEST(OpenFiles, UnlimitedAndSmallPerClientLimitsAreKept) {
  const config::Limits unlimited = fit_limits({.connections_per_client = 0, .uploads_per_client = 0}, 1'024).limits;
  EXPECT_EQ(unlimited.connections_per_client, 0U);
  EXPECT_EQ(unlimited.uploads_per_client, 0U);
  EXPECT_EQ(fit_limits({.connections_per_client = 7, .uploads_per_client = 3}, 1'024).limits.connections_per_client,
            7U);
}

TEST(OpenFiles, SoftLimitIsRaisedToHardLimit) {
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit low = before;
  low.rlim_cur = std::min<rlim_t>(before.rlim_max, 256);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
  EXPECT_EQ(raise_open_files(), before.rlim_max);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
}

}  // namespace
}  // namespace hansa::server::open_files_test
