#include "server/data_directory.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace hansa::server {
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
  const fs::path directory = fs::path(::testing::TempDir()) / ("data-folder-" + std::to_string(::getpid()));
};

TEST_F(DataDirectory, IsRefusedWhereAnotherRegistryHasImagesUnderOneOfItsNames) {
  for (const char* name : {"staging/oci-layout", "cluster/oci-layout", "imported/app/oci-layout"}) {
    write("app/oci-layout");
    write("staging/web/oci-layout");
    EXPECT_TRUE(refuse_own_names(directory));
    write(name);
    const auto refused = refuse_own_names(directory);
    ASSERT_FALSE(refused) << name;
    EXPECT_EQ(refused.error().code, ErrorCode::exists);
    fs::remove_all(directory);
  }
  EXPECT_TRUE(refuse_own_names(directory)) << "one that is not there yet is fine";
}

TEST_F(DataDirectory, IsNoneOfRootsWhereAnotherUserHasIt) {
  constexpr uid_t other = 65534;  // nobody
  constexpr uid_t nameless = 4'000'000;
  EXPECT_TRUE(refuse_root(directory / "none"));
  EXPECT_TRUE(refuse_root(directory));
  if (::chown(directory.c_str(), other, other) != 0) GTEST_SKIP() << "only root can give a directory away";
  EXPECT_EQ(refuse_root(directory).error().code, ErrorCode::denied);
  ASSERT_EQ(::chown(directory.c_str(), nameless, nameless), 0);
  EXPECT_EQ(user_beside_root(directory), "#4000000");
  EXPECT_TRUE(refuse_root(directory)) << "as in a container, where root is nobody else's";
  ASSERT_EQ(::chown(directory.c_str(), other, other), 0);
  write("disk.json");
  EXPECT_TRUE(refuse_root(directory)) << "the server that uses it is root's";
}

TEST_F(DataDirectory, IsTakenOnceItsImagesWereTakenIn) {
  write("staging/oci-layout");
  write("imported");
  EXPECT_TRUE(refuse_own_names(directory));
}

}  // namespace
}  // namespace hansa::server
