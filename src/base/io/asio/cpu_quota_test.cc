#include "base/io/asio/scheduling.h"

#include <gtest/gtest.h>

#include <map>

namespace hansa::io::asio::cpu_quota_test {
namespace {

constexpr const char* unified_mount = "30 25 0:26 / /cg rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n";

std::optional<std::size_t> quota_with(const std::string& groups, const std::string& mounts,
                                      std::map<std::string, std::string> files) {
  files["/proc/self/cgroup"] = groups;
  files["/proc/self/mountinfo"] = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + mounts;
  return cpu_quota([&files](const std::string& path) { return files[path]; });
}

TEST(CpuQuota, IsRoundedUpToWholeCores) {
  EXPECT_EQ(quota_with("0::/\n", unified_mount, {{"/cg/cpu.max", "200000 100000\n"}}), 2U);
  EXPECT_EQ(quota_with("0::/\n", unified_mount, {{"/cg/cpu.max", "250000 100000\n"}}), 3U);
  EXPECT_EQ(quota_with("0::/\n", unified_mount, {{"/cg/cpu.max", "1000 100000\n"}}), 1U);
}

TEST(MemoryLimit, IsTheLowestOfAllAncestorsInEitherVersion) {
  std::map<std::string, std::string> files = {{"/proc/self/cgroup", "0::/pod/node\n"},
                                              {"/proc/self/mountinfo", unified_mount},
                                              {"/cg/pod/memory.max", "536870912\n"},
                                              {"/cg/pod/node/memory.max", "max\n"}};
  const auto read = [&files](const std::string& path) { return files[path]; };
  EXPECT_EQ(memory_limit(read), 536870912U);
  files = {{"/proc/self/cgroup", "4:cpu:/other\n3:memory:/node\n"},
           {"/proc/self/mountinfo", "30 25 0:26 / /m rw - cgroup cgroup rw,memory\n"},
           {"/m/memory.limit_in_bytes", "9223372036854771712\n"}};
  EXPECT_FALSE(memory_limit(read));
  files["/m/node/memory.limit_in_bytes"] = "268435456\n";
  EXPECT_EQ(memory_limit(read), 268435456U);
}

TEST(CpuQuota, IsAbsentWithoutALimit) {
  EXPECT_FALSE(quota_with("0::/\n", unified_mount, {{"/cg/cpu.max", "max 100000\n"}}));
  EXPECT_FALSE(quota_with("0::/\n", unified_mount, {{"/cg/cpu.max", "100000 0\n"}}));
  EXPECT_FALSE(quota_with("0::/a\n", unified_mount, {}));
  EXPECT_FALSE(quota_with("", "", {}));
}

TEST(CpuQuota, IsTheLowestOfAllAncestors) {
  EXPECT_EQ(quota_with("0::/a/b/c\n", unified_mount,
                       {{"/cg/a/cpu.max", "300000 100000\n"},
                        {"/cg/a/b/cpu.max", "max 100000\n"},
                        {"/cg/a/b/c/cpu.max", "800000 100000\n"}}),
            3U);
}

TEST(CpuQuota, ComesFromTheCpuControllerOfVersion1) {
  const std::string groups = "5:cpuset:/other\n4:cpu,cpuacct:/docker/abc\n0::/\n";
  const std::string mounts = std::string(unified_mount) +
                             "31 25 0:27 / /set ro - cgroup cgroup rw,cpuset\n"
                             "32 25 0:28 /docker/abc /cpu ro master:9 - cgroup cgroup rw,cpu,cpuacct\n";
  const auto with_quota = [&](const std::string& quota) {
    return quota_with(groups, mounts, {{"/cpu/cpu.cfs_quota_us", quota}, {"/cpu/cpu.cfs_period_us", "50000\n"}});
  };
  EXPECT_EQ(with_quota("200000\n"), 4U);
  EXPECT_FALSE(with_quota("-1\n"));
}

}  // namespace
}  // namespace hansa::io::asio::cpu_quota_test
