#include "cluster/managed_etcd/versions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace hansa::managed_etcd::versions_test {
namespace {

TEST(EtcdVersions, MemberMayRunTheOldestMinorVersionOrTheNext) {
  const struct {
    const char* oldest;
    const char* program;
    const char* answer;
  } rows[] = {{"3.4.23", "3.4.16", "allowed"},
              {"3.4.23", "3.5.16", "allowed"},
              {"3.5.26", "3.6.9", "allowed"},
              {"3.6.11", "3.7.4", "allowed"},
              {"", "3.7.4", "allowed"},
              {"3.4.23", "3.6.9", "run etcd 3.5 on all members first"},
              {"3.5.16", "3.6.9", "run etcd 3.5.26"},
              {"3.6.9", "3.7.4", "run etcd 3.6.11"},
              {"3.6.9", "3.5.36", "use etcd 3.6"}};
  for (const auto& [oldest, program, answer] : rows) {
    const auto checked = check_member_version(oldest, program);
    EXPECT_THAT(checked ? "allowed" : checked.error().message, testing::HasSubstr(answer)) << oldest << " " << program;
  }
}

TEST(EtcdVersions, SnapshotNeedsNoPatchRelease) {
  EXPECT_TRUE(check_data_version("3.5.16", "3.6.9"));
  EXPECT_FALSE(check_data_version("3.6.9", "3.4.23"));
}

}  // namespace
}  // namespace hansa::managed_etcd::versions_test
