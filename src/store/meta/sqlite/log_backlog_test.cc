// Tests a database whose WAL does not fit on the disk.
#include "store/meta/sqlite/log_backlog.h"

#include <gtest/gtest.h>

#include "sim/ports/testing/harnesses.h"
#include "store/meta/sqlite/database_impl.h"
#include "store/meta/sqlite/record_tables.h"

namespace hansa::meta::sqlite::log_backlog_test {
namespace {

class LogBacklogTest : public ::testing::Test {
 protected:
  static constexpr std::uint64_t limit = MiB;

  LogBacklogTest() { reopen(); }
  void reopen() {
    writer.reset();
    vfs.emplace(disk, harness.clock());
    vfs->allow_backlog(options.path, limit);
    EXPECT_TRUE(vfs->rewrite_wal(options.path));
    writer = RealConnection::open(*vfs, options, RealConnection::Role::writer).value();
    EXPECT_TRUE(create_record_tables(*writer, options.path));
    EXPECT_TRUE(check_structure(*writer));
  }
  void leave_free(std::uint64_t bytes) {
    const auto space = disk.space(harness.directory()).value();
    disk.set_capacity(space.total - space.available + bytes);
  }
  // Each row makes the database grow.
  Result<void> add_rows(int count) {
    for (int i = 0; i < count; ++i) {
      HANSA_RETURN_IF_ERROR(writer->execute("INSERT INTO kv SELECT count(*), zeroblob(5000), 0, 0, 0, 0 FROM kv"));
    }
    return {};
  }
  std::int64_t rows() {
    const auto reader = RealConnection::open(*vfs, options, RealConnection::Role::reader).value();
    auto count = reader->prepare("SELECT count(*) FROM kv WHERE v=zeroblob(5000)").value();
    EXPECT_TRUE(count.step());
    return count.column_int(0);
  }

  sim::SimHarness harness;
  sim::SimDisk& disk = dynamic_cast<sim::SimDisk&>(harness.disk());
  const DatabaseOptions options{.path = harness.directory() + "/view.db", .checkpoint_pages = 8, .full_sync = false};
  std::optional<Vfs> vfs;
  std::unique_ptr<RealConnection> writer;
};

TEST_F(LogBacklogTest, ReadersSeeEveryCommitAndTheDiskKeepsAConsistentPrefix) {
  for (std::uint64_t free = 0; free < 90'000; free += 7001) {
    disk.set_capacity(std::nullopt);
    reopen();
    const std::int64_t before = rows();
    leave_free(free);
    ASSERT_TRUE(add_rows(20)) << free;
    EXPECT_EQ(rows(), before + 20);
    reopen();
    EXPECT_GE(rows(), before);
    EXPECT_LT(rows(), before + 20);
  }
}

TEST_F(LogBacklogTest, RefusesCommitsBeyondTheLimitAndIsWrittenWhenSpaceReturns) {
  leave_free(0);
  EXPECT_EQ(add_rows(limit / page_size).error().code, ErrorCode::out_of_space);
  const std::int64_t held = rows();
  EXPECT_GT(held, 20);
  disk.set_capacity(std::nullopt);
  ASSERT_TRUE(add_rows(1));
  reopen();
  EXPECT_EQ(rows(), held + 1);
}

// A copy-on-write file system also refuses to overwrite.
TEST_F(LogBacklogTest, OpensAnExistingLogThatCannotBeRewritten) {
  ASSERT_TRUE(add_rows(5));
  disk.fail({.call = sim::Call::write, .code = ErrorCode::out_of_space, .permanent = true});
  reopen();
  ASSERT_TRUE(add_rows(20));
  disk.clear_faults();
  reopen();
  EXPECT_EQ(rows(), 25);
}

}  // namespace
}  // namespace hansa::meta::sqlite::log_backlog_test
