// Tests recovery from the WAL of a crashed process, with bit flips and torn writes at every position.
#include "store/meta/sqlite/log_check.h"

#include <gtest/gtest.h>
#include <sqlite3.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <functional>
#include <iterator>
#include <span>

#include "sim/ports/disk.h"
#include "sim/ports/world.h"
#include "store/meta/sqlite/testing/fixtures.h"
#include "store/meta/sqlite/vfs_state.h"

namespace hansa::meta::sqlite::testing::log_check_test {
namespace {

constexpr int commits = 12;
constexpr std::size_t header = 32;
constexpr std::size_t frame = 24 + 4096;

std::string contents(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}
void write(const std::string& path, const std::string& text) {
  std::ofstream(path, std::ios::binary | std::ios::trunc) << text;
}

class LogCheck : public ::testing::Test {
 protected:
  LogCheck() {
    options.own_thread = false;
    options.database.path = harness.directory() + "/meta.db";
    options.database.checkpoint_pages = 100'000;
    auto store = open().value();
    for (int i = 0; i < commits; ++i) {
      before_last = contents(options.database.path + "-wal").size();
      harness.run(put(store.get(), i));
    }
    // Copy the files while the store is open, which is the state that a crash leaves.
    database = contents(options.database.path);
    log = contents(options.database.path + "-wal");
    revision = store->snapshot().value()->revision();
  }
  io::Task<void> put(Store* store, int i) {
    // The value spans several pages, so that each transaction has several frames.
    Commit commit{.operation = "op",
                  .compares = {},
                  .puts = {{"key" + std::to_string(i), std::string(9000, static_cast<char>('a' + i))}},
                  .deletes = {}};
    const auto done = co_await store->commit(std::move(commit));
    EXPECT_TRUE(done && done->status == CommitStatus::committed);
  }
  Result<std::unique_ptr<Store>> open() { return Store::open(harness.disk(), harness.clock(), null, options, {}); }
  Result<std::unique_ptr<Store>> open_with(const std::string& changed) {
    std::remove((options.database.path + "-shm").c_str());
    write(options.database.path, database);
    write(options.database.path + "-wal", changed);
    return open();
  }
  // Opens a store with the given WAL and returns its revision, or nullopt if it reports corruption.
  std::optional<Revision> shown(const std::string& changed) {
    auto store = open_with(changed);
    if (store) return (*store)->snapshot().value()->revision();
    EXPECT_EQ(store.error().code, ErrorCode::corrupt) << describe(store.error());
    EXPECT_NE(store.error().message.find("truncate -s"), std::string::npos) << store.error().message;
    return std::nullopt;
  }
  std::string flipped(std::size_t at) const {
    std::string out = log;
    out[at] = static_cast<char>(out[at] ^ (1 << at % 8));
    return out;
  }

  sim::RealHarness harness;
  NullLogger null;
  StoreOptions options;
  std::string database;
  std::string log;
  std::size_t before_last = 0;  // The size of the WAL before the last commit.
  Revision revision = 0;
};

// The other program uses SQLite's default locking, as a backup tool or the sqlite3 shell would.
TEST_F(LogCheck, AnotherProgramCannotOpenTheDatabaseWhileItIsInUse) {
  const auto store = open().value();
  harness.run(put(store.get(), commits));
  sqlite3* other = nullptr;
  ASSERT_EQ(sqlite3_open_v2(options.database.path.c_str(), &other, SQLITE_OPEN_READWRITE, "unix"), SQLITE_OK);
  EXPECT_EQ(sqlite3_exec(other, "SELECT count(*) FROM sqlite_schema", nullptr, nullptr, nullptr), SQLITE_BUSY);
  sqlite3_close(other);
  EXPECT_FALSE(contents(options.database.path + "-wal").empty()) << "the other program removed the WAL";
}

// The checksums are stored in database files, so the algorithm must never change.
TEST(PageSum, IsStable) {
  std::string text;
  // 61 bytes cover a full block, some single words and some single bytes.
  for (int i = 0; i < 61; ++i) text += static_cast<char>('a' + i % 26);
  EXPECT_EQ(page_sum(as_bytes(text), 7), 0xB2B7D2234B70454DU);
}

TEST_F(LogCheck, IntactLogIsReplayed) {
  EXPECT_EQ(shown(log), revision);
}

TEST_F(LogCheck, NoBitFlipSilentlyLosesAnAcknowledgedCommit) {
  const bool full = std::getenv("HANSA_FULL") != nullptr;
  ASSERT_GT(before_last, header + 20 * frame);
  std::size_t refused = 0;
  std::size_t tried = 0;
  for (std::size_t at = 0; at < before_last;) {
    ++tried;
    const auto seen = shown(flipped(at));
    refused += seen ? 0 : 1;
    // Corruption in the last frame of the next-to-last commit can look like a torn write.
    if (seen) {
      EXPECT_GE(*seen, revision - 1) << "byte " << at << " flipped";
    }
    if (::testing::Test::HasFailure()) return;
    // Flip every header byte and a sample of the page bytes.
    const std::size_t in_frame = at < header ? 0 : (at - header) % frame;
    at += at < header || in_frame < 24 ? 1 : std::min<std::size_t>(full ? 13 : 509, frame - in_frame);
  }
  EXPECT_GT(refused, tried * 9 / 10);
}

TEST_F(LogCheck, SuggestedTruncationRecoversCommitsBeforeTheCorruption) {
  const std::size_t at = header + 18 * frame + 1000;
  auto store = open_with(flipped(at));
  ASSERT_FALSE(store);
  const std::string& message = store.error().message;
  const std::size_t length = std::stoull(message.substr(message.find("truncate -s ") + 12));
  EXPECT_EQ(length, header + 18 * frame);
  const auto seen = shown(log.substr(0, length));
  ASSERT_TRUE(seen);
  EXPECT_GT(*seen, 0U);
  EXPECT_LT(*seen, revision);
}

// A power failure can leave the end of the WAL torn, missing, or filled with frames of an older WAL.
TEST_F(LogCheck, TornLastTransactionIsNotCorruption) {
  for (std::size_t length = before_last; length <= log.size(); length += 512) {
    EXPECT_GE(shown(log.substr(0, length)).value_or(0), revision - 1) << length;
    std::string torn = log;
    for (std::size_t at = before_last; at < log.size(); at += 1024) torn.replace(at, 512, 512, '\0');
    torn.resize(std::max(torn.size(), log.size()));
    EXPECT_GE(shown(torn.substr(0, log.size())).value_or(0), revision - 1);
  }
}

TEST_F(LogCheck, TrailingFramesOfAnOlderLogAreNotCorruption) {
  std::string other = log.substr(header);
  for (std::size_t at = 0; at < other.size(); at += frame) other[at + 9] = static_cast<char>(other[at + 9] ^ 0x55);
  EXPECT_EQ(shown(log + other), revision);
}

TEST_F(LogCheck, LogWithoutFramesIsEmpty) {
  for (const std::size_t length : {std::size_t{0}, std::size_t{5}, header, header + 100}) {
    EXPECT_EQ(shown(log.substr(0, length)).value_or(99), 0U) << length;
  }
}

// Simulates a new WAL header whose write was interrupted after `length` bytes. The checkpoint sequence number (from
// byte 12), the salts and the checksum differ from the old header.
constexpr std::size_t first_new = 15;
std::string with_torn_header(std::string log, std::size_t length) {
  for (std::size_t at = first_new; at < length; ++at) log[at] = static_cast<char>(log[at] ^ 0x5a);
  return log;
}

class CheckpointedLogCheck : public LogCheck {
 protected:
  CheckpointedLogCheck() {
    options.database.path = harness.directory() + "/copied.db";
    options.database.checkpoint_pages = 20;
    auto store = open().value();
    const auto now = [this] { return contents(options.database.path); };
    // Commit until SQLite checkpoints. The next commit would restart the WAL.
    for (database = before = now(); database == before; database = now()) harness.run(put(store.get(), next++));
    log = contents(options.database.path + "-wal");
    revision = store->snapshot().value()->revision();
  }
  // Returns what remains of the synced WAL if the power fails right after `meanwhile`.
  std::string left_by_power_cut(std::uint64_t seed, const std::function<void(sim::SimDisk&, io::File&)>& meanwhile) {
    sim::World world({.seed = seed});
    sim::SimDisk disk(world, "power");
    auto file = disk.open("/log", io::OpenMode::create).value();
    EXPECT_TRUE(file->write(0, as_bytes(log)) && file->sync() && disk.sync_directory("/"));
    meanwhile(disk, *file);
    disk.crash();
    file = disk.open("/log", io::OpenMode::read).value();
    std::string left(file->size().value(), '\0');
    EXPECT_EQ(file->read(0, std::as_writable_bytes(std::span(left))).value(), left.size());
    return left;
  }

  std::string before;  // The database before the checkpoint.
  int next = 0;
};

// Regression test (single-node simulator, seed 106868): a torn header was mistaken for lost commits and the store
// refused to start.
TEST_F(CheckpointedLogCheck, TornHeaderLosesNothing) {
  ASSERT_GT(next, 2);
  for (std::size_t length = first_new + 1; length <= header; ++length) {
    EXPECT_EQ(shown(with_torn_header(log, length)), revision) << length << " bytes of a new header";
  }
}

// SQLite reuses the salts of an invalid header, so the old frames would follow the new ones with the same salts.
TEST_F(CheckpointedLogCheck, OldFramesAfterTornHeaderAreNotLaterSeenAsCorruption) {
  std::string crashed;
  {
    auto store = open_with(with_torn_header(log, 16)).value();
    harness.run(put(store.get(), next));
    database = contents(options.database.path);
    crashed = contents(options.database.path + "-wal");
  }
  EXPECT_EQ(shown(crashed), revision + 1);
}

TEST_F(CheckpointedLogCheck, TornHeaderIsCorruptionIfAPageIsMissingFromTheDatabase) {
  const std::string whole = database;
  ASSERT_EQ(whole.size() % 4096, 0U);
  std::size_t differing = 0;
  for (std::size_t at = 0; at < whole.size(); at += 4096) {
    const std::string old = at < before.size() ? before.substr(at, 4096) : std::string(4096, '\0');
    if (old == whole.substr(at, 4096)) continue;
    ++differing;
    database = whole;
    database.replace(at, 4096, old);
    EXPECT_FALSE(shown(with_torn_header(log, 20))) << "page at " << at;
  }
  EXPECT_GT(differing, 5U);
  database = whole.substr(0, whole.size() - 4096);
  EXPECT_FALSE(shown(with_torn_header(log, 20))) << "the last page is missing";
}

TEST_F(CheckpointedLogCheck, TornHeaderIsCorruptionIfFrameSaltsAreAlsoCorrupt) {
  std::string changed = with_torn_header(log, 20);
  const std::size_t at = header + 3 * frame + 9;
  changed[at] = static_cast<char>(changed[at] ^ 1);
  EXPECT_FALSE(shown(changed));
}

// Regression test (single-node simulator, seed 203096): replaying only the start of the WAL overwrote newer pages.
TEST_F(CheckpointedLogCheck, PowerFailureDuringTruncationRestoresNoOldPages) {
  ASSERT_LT(shown(log.substr(0, log.size() / 2 / frame * frame + header)).value_or(revision), revision)
      << "without the marker, a partial WAL restores old pages";
  const std::string marked = left_by_power_cut(1, [](sim::SimDisk& disk, io::File& file) {
    disk.fail({.call = sim::Call::truncate});
    EXPECT_FALSE(empty_log(file));
  });
  ASSERT_EQ(marked.size(), log.size());
  for (std::size_t length = 0; length <= marked.size(); length += 1024) {
    EXPECT_EQ(shown(marked.substr(0, length)), revision) << length << " bytes are left";
  }
}

// Regression test (single-node simulator, seed 674): part of the next header replaced the marker before the truncation
// was durable. The old frames reappeared and the store refused to start.
TEST_F(CheckpointedLogCheck, TruncatedFramesDoNotReappearAfterTheNextHeader) {
  const std::string begun = with_torn_header(log, 20).substr(0, 20);
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    const std::string left = left_by_power_cut(seed, [&begun](sim::SimDisk&, io::File& file) {
      EXPECT_TRUE(empty_log(file) && file.write(0, as_bytes(begun)));
    });
    EXPECT_LE(left.size(), begun.size()) << "seed " << seed;
    EXPECT_EQ(shown(left), revision) << "seed " << seed;
  }
}

// Regression test (single-node simulator, seed 223149): a failed commit followed the checkpointed ones and the store
// refused to start.
TEST_F(CheckpointedLogCheck, PartlyWrittenMarkerIsRecognized) {
  const std::string mark = "hansa: nothing of this is needed";
  std::string failed = log.substr(log.size() - frame);
  failed[30] = static_cast<char>(failed[30] ^ 1);
  for (std::size_t length = 1; length <= mark.size(); ++length) {
    std::string cut = log + failed;
    cut.replace(0, length, mark, 0, length);
    EXPECT_EQ(shown(cut), revision) << length << " bytes of the marker";
  }
}

TEST_F(LogCheck, TornHeaderIsCorruptionIfTheLogWasNotCheckpointed) {
  for (std::size_t length = first_new + 1; length < 24; ++length) {
    EXPECT_FALSE(shown(with_torn_header(log, length))) << length << " bytes of a new header";
  }
}

}  // namespace
}  // namespace hansa::meta::sqlite::testing::log_check_test
