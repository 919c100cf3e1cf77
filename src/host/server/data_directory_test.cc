#include "host/server/data_directory.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace hansa::server::data_directory_test {
namespace {

namespace fs = std::filesystem;

class DataDirectory : public ::testing::Test {
 protected:
  void SetUp() override {
    fs::remove_all(directory);
    fs::create_directories(directory);
  }
  void TearDown() override { fs::remove_all(directory); }
  void write(const std::string& name) const {
    fs::create_directories((directory / name).parent_path());
    std::ofstream(directory / name) << "text";
  }
  const fs::path directory = fs::path(::testing::TempDir()) / ("data-directory-" + std::to_string(::getpid()));
};

TEST_F(DataDirectory, IsRejectedIfZotRepositoryUsesReservedName) {
  for (const char* name : {"staging/oci-layout", "cluster/oci-layout", "imported/app/oci-layout"}) {
    write("app/oci-layout");
    write("staging/web/oci-layout");
    EXPECT_TRUE(check_reserved_names(directory));
    write(name);
    const auto refused = check_reserved_names(directory);
    ASSERT_FALSE(refused) << name;
    EXPECT_EQ(refused.error().code, ErrorCode::exists);
    fs::remove_all(directory);
  }
  EXPECT_TRUE(check_reserved_names(directory)) << "a missing directory is accepted";
}

TEST_F(DataDirectory, RootMayNotWriteToAnotherUsersDirectory) {
  constexpr uid_t other = 65534;  // The conventional unprivileged user.
  constexpr uid_t nameless = 4'000'000;
  EXPECT_TRUE(check_not_root(directory / "none"));
  EXPECT_TRUE(check_not_root(directory));
  if (::chown(directory.c_str(), other, other) != 0) GTEST_SKIP() << "only root can change the owner of a directory";
  EXPECT_EQ(check_not_root(directory).error().code, ErrorCode::denied);
  ASSERT_EQ(::chown(directory.c_str(), nameless, nameless), 0);
  EXPECT_EQ(foreign_owner(directory), "#4000000");
  EXPECT_TRUE(check_not_root(directory)) << "a user id without a name is accepted, as in a container";
  ASSERT_EQ(::chown(directory.c_str(), other, other), 0);
  write("disk.json");
  EXPECT_TRUE(check_not_root(directory)) << "the server last ran as root";
}

TEST_F(DataDirectory, ReservedNamesAreAcceptedAfterImport) {
  write("staging/oci-layout");
  write("imported");
  EXPECT_TRUE(check_reserved_names(directory));
}

}  // namespace
}  // namespace hansa::server::data_directory_test
