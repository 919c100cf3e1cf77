// Tests contention for the WAL index locks between connections of one process.
#include "store/meta/sqlite/vfs.h"

#include <gtest/gtest.h>

#include <future>

#include "store/meta/sqlite/database_impl.h"
#include "store/meta/sqlite/testing/fixtures.h"
#include "store/meta/sqlite/vfs_state.h"

namespace hansa::meta::sqlite::testing::vfs_test {
namespace {

// On a busy machine a writer can be descheduled while it changes the index. Meanwhile other readers take and release
// locks.
TEST(VfsLocks, ReaderWaitsForStalledWriterDespiteOtherUnlocks) {
  constexpr int checkpoint_lock = 1;  // https://sqlite.org/walformat.html, "WAL Locks"
  constexpr int first_read_lock = 3;
  constexpr int read_locks = 5;
  constexpr int releases = 500;  // SQLite gives up after 100 attempts.
  sim::RealHarness harness;
  Vfs vfs(harness.disk(), harness.clock());
  DatabaseOptions options;
  options.path = harness.directory() + "/meta.db";
  const auto writer = RealConnection::open(vfs, options, RealConnection::Role::writer).value();
  ASSERT_TRUE(writer->execute("CREATE TABLE t(x)"));
  const auto reader = RealConnection::open(vfs, options, RealConnection::Role::reader).value();
  const auto locks = vfs.state_of(options.path);

  ASSERT_EQ(locks->lock_shm(this, first_read_lock, read_locks, true), 0);
  auto reading = std::async(std::launch::async, [&] { return reader->execute("SELECT * FROM t"); });
  for (int i = 0; i < releases && reading.wait_for(std::chrono::microseconds(20)) == std::future_status::timeout; ++i) {
    EXPECT_EQ(locks->lock_shm(this, checkpoint_lock, 1, true), 0);
    locks->unlock_shm(this, checkpoint_lock, 1, true);
  }
  locks->unlock_shm(this, first_read_lock, read_locks, true);
  const auto read = reading.get();
  EXPECT_TRUE(read) << describe(read.error());
}

}  // namespace
}  // namespace hansa::meta::sqlite::testing::vfs_test
