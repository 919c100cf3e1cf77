#include "cluster/managed_etcd/process.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <iterator>
#include <sstream>

#include "sim/ports/testing/harnesses.h"

namespace hansa::managed_etcd::process_test {
namespace {

const std::string panic =
    "panic: tocommit(3484) is out of range [lastIndex(3409)]. Was the raft log corrupted, truncated, or lost?\n"
    "\ngoroutine 63 [running]:\ngo.etcd.io/etcd/raft.(*node).run(0xc0001)\n";

// The text is that of etcd 3.4.23 and 3.6.9.
TEST(EtcdLog, DetectsLossOfAcknowledgedRaftEntries) {
  const std::string line = R"({"level":"panic","msg":"tocommit(3484) is out of range [lastIndex(3409)]."})";
  EXPECT_TRUE(log_shows_lost_entries(line + "\n" + panic));
  EXPECT_FALSE(log_shows_lost_entries(""));
  EXPECT_FALSE(log_shows_lost_entries(R"({"level":"fatal","msg":"no space left on device"})"));
  EXPECT_FALSE(log_shows_lost_entries("panic: slice bounds out of range [lastIndex(1)]"));
  EXPECT_FALSE(log_shows_lost_entries("panic: tocommit(3484)\nis out of range [lastIndex(3409)]"));
}

// The later process exited for another reason or was killed.
TEST(EtcdLog, IgnoresPanicOfEarlierProcess) {
  EXPECT_FALSE(log_shows_lost_entries(panic + R"({"level":"info","msg":"started"})" + "\n"));
  EXPECT_TRUE(log_shows_lost_entries(panic + R"({"level":"info","msg":"started"})" + "\n" + panic));
}

// A disk on which renames to a chosen path fail.
class RenameFailingDisk final : public io::Disk {
 public:
  explicit RenameFailingDisk(io::Disk& below) : below_(below) {}
  std::string refused_target;  // Renames to a path with this suffix fail. Empty means that none fail.

  Result<std::unique_ptr<io::File>> open(const std::string& path, io::OpenMode mode) override {
    return below_.open(path, mode);
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    if (!refused_target.empty() && to.ends_with(refused_target)) return errno_error(ENOSPC, to);
    return below_.rename(from, to);
  }
  Result<void> link(const std::string& from, const std::string& to) override { return below_.link(from, to); }
  Result<void> remove(const std::string& path) override { return below_.remove(path); }
  Result<void> make_directories(const std::string& path) override { return below_.make_directories(path); }
  Result<void> sync_directory(const std::string& path) override { return below_.sync_directory(path); }
  Result<std::vector<io::DirectoryEntry>> list(const std::string& path) override { return below_.list(path); }
  Result<io::FileInfo> info(const std::string& path) override { return below_.info(path); }
  Result<io::DiskSpace> space(const std::string& path) override { return below_.space(path); }
  Result<std::unique_ptr<io::DirectoryLock>> lock(const std::string& path) override { return below_.lock(path); }

 private:
  io::Disk& below_;
};

// Replaces etcd with a script that prints a version and otherwise sleeps.
class EtcdProcessTest : public ::testing::Test {
 protected:
  EtcdProcessTest() {
    std::ofstream(directory_ + "/etcd") << "#!/bin/sh\n[ \"$1\" = --version ] && echo 'etcd Version: 3.4.23' && exit\n"
                                           "exec sleep 60\n";
    ::chmod((directory_ + "/etcd").c_str(), 0700);
    EtcdSettings settings;
    settings.binary = directory_ + "/etcd";
    settings.data_dir = directory_ + "/data";
    settings.name = "n1";
    settings.host = "localhost";
    etcd_.emplace(disk_, harness_.clock(), settings);
    EXPECT_TRUE(disk_.make_directories(settings.data_dir + "/member/member/snap"));
  }

  void write(const std::string& name, const std::string& text) { std::ofstream(directory_ + "/data/" + name) << text; }
  std::string read(const std::string& name) {
    std::ostringstream text;
    text << std::ifstream(directory_ + "/data/" + name).rdbuf();
    return text.str();
  }

  sim::RealHarness harness_;
  const std::string directory_ = harness_.directory();
  RenameFailingDisk disk_{harness_.disk()};
  std::optional<EtcdProcess> etcd_;
};

TEST_F(EtcdProcessTest, StopsEtcdIfProcessIdCannotBeSaved) {
  disk_.refused_target = "etcd.pid";
  const auto started = etcd_->start(EtcdStart::bootstrap, "n1=https://localhost:5380");
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::out_of_space);
  EXPECT_NE(started.error().message.find("its process id could not be saved"), std::string::npos)
      << started.error().message;
  EXPECT_EQ(::waitpid(-1, nullptr, WNOHANG), -1) << "a child is left";
  EXPECT_EQ(errno, ECHILD);
}

// etcd outlives this process, so an inherited pipe or lock would stay open until etcd exits.
TEST_F(EtcdProcessTest, EtcdDoesNotInheritFileDescriptors) {
  std::ofstream(directory_ + "/etcd") << "#!/bin/sh\n[ \"$1\" = --version ] && echo 'etcd Version: 3.4.23' && exit\n"
                                         "while :; do sleep 0.1; done\n";
  std::array<int, 2> ends{};
  ASSERT_EQ(::pipe2(ends.data(), O_NONBLOCK), 0);
  const auto started = etcd_->start(EtcdStart::bootstrap, "n1=https://localhost:5380");
  ASSERT_TRUE(started) << started.error().message;
  ::close(ends[1]);
  char byte = 0;
  EXPECT_EQ(::read(ends[0], &byte, 1), 0) << "etcd holds the other end";
  ::close(ends[0]);
  EXPECT_TRUE(etcd_->stop(std::chrono::seconds(5)));
}

// etcd creates these files before it contacts the other members. If they were treated as data after an interrupted
// first start, etcd would bootstrap a cluster of its own.
TEST_F(EtcdProcessTest, LeftoversOfInterruptedFirstStartAreNotData) {
  EXPECT_FALSE(etcd_->has_data().value());
  write("member/member/snap/db", "db");
  EXPECT_FALSE(etcd_->has_data().value());
  write("member/member/wal", "wal");
  EXPECT_TRUE(etcd_->has_data().value());
}

TEST(EtcdArguments, OnlyBootstrapCreatesNewCluster) {
  const auto state_of = [](EtcdStart start) {
    const auto words = etcd_arguments({}, start, "n1=https://a:1", 4);
    const auto found =
        std::ranges::find_if(words, [](const auto& word) { return word.starts_with("--initial-cluster-state="); });
    return found == words.end() ? std::string() : found->substr(found->find('=') + 1);
  };
  EXPECT_EQ(state_of(EtcdStart::bootstrap), "new");
  EXPECT_EQ(state_of(EtcdStart::join), "existing");
  EXPECT_EQ(state_of(EtcdStart::restart), "existing");
}

TEST(EtcdArguments, PreVoteIsEnabled) {
  const auto words = etcd_arguments({}, EtcdStart::restart, "n1=https://a:1", 4);
  EXPECT_NE(std::ranges::find(words, "--pre-vote=true"), words.end());
}

// Otherwise a panic in the log would be attributed to the next data.
TEST_F(EtcdProcessTest, DataIsArchivedOnlyTogetherWithItsLog) {
  write("member/member/wal", "wal");
  write("etcd.log", panic);
  EXPECT_TRUE(etcd_->lost_raft_entries());
  disk_.refused_target = ".log";
  EXPECT_FALSE(etcd_->archive_data());
  EXPECT_EQ(read("member/member/wal"), "wal");
  EXPECT_TRUE(etcd_->lost_raft_entries());
  disk_.refused_target.clear();
  EXPECT_TRUE(etcd_->archive_data());
  EXPECT_EQ(read("member.old-1/member/wal"), "wal");
  EXPECT_EQ(read("member.old-1.log"), panic);
  EXPECT_FALSE(etcd_->lost_raft_entries());
  EXPECT_FALSE(etcd_->has_data().value());
}

// The log shares a disk with the blobs, and an etcd that cannot reach its peers logs many lines per second.
TEST_F(EtcdProcessTest, LogSizeIsBounded) {
  std::ofstream(directory_ + "/etcd") << "#!/bin/sh\necho 'etcd Version: 3.4.23'\n";  // Exits at once.
  write("etcd.log", std::string(rotate_log_size, 'x'));
  EXPECT_FALSE(etcd_->start(EtcdStart::restart, {}));
  EXPECT_EQ(read("etcd.log").size(), rotate_log_size + 21);
  EXPECT_FALSE(etcd_->start(EtcdStart::restart, {}));
  EXPECT_EQ(read("etcd.log.1").size(), rotate_log_size + 21);
  EXPECT_EQ(read("etcd.log"), "etcd Version: 3.4.23\n");
  etcd_->bound_log();
  EXPECT_EQ(read("etcd.log"), "etcd Version: 3.4.23\n");
  write("etcd.log", std::string(max_log + 1, 'x'));
  etcd_->bound_log();
  EXPECT_EQ(read("etcd.log"), "");
}

}  // namespace
}  // namespace hansa::managed_etcd::process_test
