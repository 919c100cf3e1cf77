#include "host/server/watch.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace hansa::server::watch_test {
namespace {

namespace fs = std::filesystem;

class Watch : public ::testing::Test {
 protected:
  void SetUp() override {
    directory = fs::path(::testing::TempDir()) / ("watch-" + std::to_string(::getpid()));
    fs::remove_all(directory);
    write("1/users", "one");
    write("2/users", "two");
    fs::create_directory_symlink("1", directory / "current");
    watch = FileWatch::open();
    watch->add({directory / "current/users"});
  }
  void TearDown() override { fs::remove_all(directory); }
  void write(const std::string& name, const std::string& text) const {
    fs::create_directories((directory / name).parent_path());
    std::ofstream(directory / name) << text;
  }
  fs::path directory;
  std::unique_ptr<FileWatch> watch;
};

TEST_F(Watch, RescanDetectsChangedLinkInParentPath) {
  EXPECT_FALSE(watch->rescan());
  fs::create_directory_symlink("2", directory / "next");
  fs::rename(directory / "next", directory / "current");
  EXPECT_FALSE(watch->read_events());
  EXPECT_TRUE(watch->rescan());
  EXPECT_FALSE(watch->rescan());
}

TEST_F(Watch, RecreatedDirectoryIsWatchedAfterAdd) {
  fs::remove_all(directory / "1");
  EXPECT_TRUE(watch->rescan());
  fs::create_directory(directory / "1");
  watch->add({directory / "current/users"});
  watch->read_events();
  write("1/users", "new");
  EXPECT_TRUE(watch->read_events());
  EXPECT_TRUE(watch->rescan());
}

}  // namespace
}  // namespace hansa::server::watch_test
