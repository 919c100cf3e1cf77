// Tests that corruption is detected and never served (P4), and that cached verification state is bounded and expires.
#include <cstdlib>

#include "store/blob/disk/testing/fixture.h"

namespace hansa::blob::disk::damage_test {
namespace {

using namespace std::chrono_literals;
using Harness = StoreHarness<SimPorts>;

void write_file(io::Disk& disk, const std::string& path, const std::string& text) {
  auto file = disk.open(path, io::OpenMode::create).value();
  ASSERT_TRUE(file->truncate(0));
  ASSERT_TRUE(file->write(0, as_bytes(text)));
}

std::size_t count_files(io::Disk& disk, const std::string& directory) {
  return disk.list(directory).value().size();
}

DiskStoreOptions with(auto DiskStoreOptions::* option, auto value) {
  DiskStoreOptions options;
  options.*option = value;
  return options;
}

TEST(Damage, AnyFlippedByteIsDetectedAndRepairedByPush) {
  const std::string text = sample(300);
  const auto digest = digest_of(text);
  for (std::uint64_t at = 0; at < text.size(); ++at) {
    Harness harness;
    ASSERT_TRUE(push(harness, "first", text));
    harness.ports().sim_disk.flip(harness.paths().file(digest), at);
    harness.restart();
    const auto got = read_blob(harness, digest);
    ASSERT_FALSE(got) << "byte " << at;
    EXPECT_EQ(got.error().code, ErrorCode::corrupt);
    EXPECT_EQ(got.error().subject, Subject::blob);
    EXPECT_EQ(harness.corrupt(), std::vector{digest}) << "reported once";
    EXPECT_EQ(read_blob(harness, digest).error().code, ErrorCode::not_found) << "quarantined";
    EXPECT_EQ(count_files(harness.disk(), harness.paths().quarantine()), 1u);
    ASSERT_TRUE(push(harness, "second", text));
    EXPECT_TRUE(read_blob(harness, digest).value() == text);
  }
}

// Covers a scrub, a read with verify_every = 0 and a read after a restart. With HANSA_FULL, flips every byte of 256
// blobs of 1 KiB.
TEST(Damage, ScrubAndReadDetectAnyFlippedByte) {
  const std::uint64_t blobs = std::getenv("HANSA_FULL") == nullptr ? 1 : 256;
  DiskStoreOptions options = with(&DiskStoreOptions::verify_every, io::Duration::zero());
  options.max_quarantined = 1;
  Harness always(options);
  Harness restarted(with(&DiskStoreOptions::max_quarantined, std::size_t{1}));
  std::size_t found = 0;
  for (std::uint64_t number = 0; number < blobs; ++number) {
    const std::string text = sample(1024, number);
    const auto digest = digest_of(text);
    const auto harm = [&](Harness& harness, std::uint64_t at) {
      ASSERT_TRUE(push(harness, "again", text));
      ASSERT_TRUE(read_blob(harness, digest).value() == text) << at;
      harness.ports().sim_disk.flip(harness.paths().file(digest), at);
    };
    for (std::uint64_t at = 0; at < text.size(); ++at) {
      harm(always, at);
      ASSERT_EQ(read_blob(always, digest).error().code, ErrorCode::corrupt) << at;
      harm(always, at);
      ASSERT_EQ(await(always, always.store().scrub(digest)).error().code, ErrorCode::corrupt) << at;
      found += 2;
      harm(restarted, at);
      restarted.restart();
      ASSERT_EQ(read_blob(restarted, digest).error().code, ErrorCode::corrupt) << at;
      harm(restarted, at);
      ASSERT_EQ(await(restarted, restarted.store().scrub(digest)).error().code, ErrorCode::corrupt) << at;
    }
  }
  EXPECT_EQ(always.corrupt().size(), found);
}

TEST(Damage, QuarantineSizeIsLimited) {
  DiskStoreOptions options;
  options.max_quarantined = 3;
  Harness harness(options);
  std::vector<oci::Digest> digests;
  for (std::uint64_t i = 0; i < 8; ++i) {
    const std::string text = sample(300, i);
    digests.push_back(digest_of(text));
    ASSERT_TRUE(push(harness, "upload" + std::to_string(i), text));
    harness.ports().sim_disk.flip(harness.paths().file(digests.back()), 7);
  }
  harness.restart();
  for (const auto& digest : digests) {
    EXPECT_FALSE(read_blob(harness, digest));
    EXPECT_FALSE(harness.disk().info(harness.paths().file(digest)));
  }
  EXPECT_EQ(count_files(harness.disk(), harness.paths().quarantine()), 3U);
}

TEST(Damage, AFlipOfAnyByteOfTheSidecarNeverChangesAnAnswer) {
  const std::string text = sample(200'000);
  const auto digest = digest_of(text);
  Harness harness;
  ASSERT_TRUE(push(harness, "blob", text));
  const auto sidecar = harness.paths().sidecar(digest);
  const auto size = harness.disk().info(sidecar)->size;
  for (std::uint64_t at = 0; at < size; ++at) {
    harness.ports().sim_disk.flip(sidecar, at);
    harness.restart();
    ASSERT_TRUE(read_blob(harness, digest).value() == text) << "byte " << at;
  }
  EXPECT_TRUE(harness.corrupt().empty());
}

TEST(Damage, MissingTornOrForeignSidecarIsRebuilt) {
  const std::string text = sample(200'000);
  const auto digest = digest_of(text);
  Harness harness;
  ASSERT_TRUE(push(harness, "blob", text));
  ASSERT_TRUE(push(harness, "other", sample(200'000, 2)));
  ASSERT_TRUE(push(harness, "shorter", sample(100'000, 3)));
  const auto sidecar = harness.paths().sidecar(digest);
  const auto valid = harness.disk().info(sidecar)->size;
  const std::vector<std::function<void()>> harms = {
      [&] { EXPECT_TRUE(harness.disk().remove(sidecar)); },
      [&] { write_file(harness.disk(), sidecar, ""); },
      [&] { EXPECT_TRUE(harness.disk().open(sidecar, io::OpenMode::write).value()->truncate(valid - 1)); },
      [&] { EXPECT_TRUE(harness.disk().open(sidecar, io::OpenMode::write).value()->write(valid, as_bytes("x"))); },
      [&] { EXPECT_TRUE(harness.disk().rename(harness.paths().sidecar(digest_of(sample(100'000, 3))), sidecar)); },
      [&] { EXPECT_TRUE(harness.disk().rename(harness.paths().sidecar(digest_of(sample(200'000, 2))), sidecar)); }};
  for (std::size_t i = 0; i < harms.size(); ++i) {
    harms[i]();
    harness.restart();
    EXPECT_TRUE(read_blob(harness, digest).value() == text) << "harm " << i;
    EXPECT_EQ(harness.disk().info(sidecar)->size, valid) << "harm " << i;
    const auto reads = harness.ports().sim_disk.calls(sim::Call::read);
    harness.restart();
    EXPECT_TRUE(await(harness, harness.store().open(digest)));
    EXPECT_EQ(harness.ports().sim_disk.calls(sim::Call::read), reads + 1) << "the rebuilt sidecar is used";
  }
  EXPECT_TRUE(harness.corrupt().empty()) << "the blob itself is intact";
}

// For small blobs, checking the digest is cheaper than keeping a second file.
TEST(Damage, SingleChunkBlobHasNoSidecarAndIsHashedOnOpen) {
  for (const std::size_t size : {std::size_t{0}, std::size_t{1}, chunk_size, chunk_size + 1}) {
    Harness harness;
    const std::string text = sample(size);
    const auto digest = digest_of(text);
    ASSERT_TRUE(push(harness, "blob", text));
    EXPECT_EQ(harness.disk().info(harness.paths().sidecar(digest)).has_value(), size > chunk_size) << size;
    EXPECT_EQ(count_files(harness.disk(), harness.paths().staging()), 0U);
    harness.restart();
    const auto writes = harness.ports().sim_disk.calls(sim::Call::write);
    EXPECT_TRUE(read_blob(harness, digest).value() == text) << size;
    EXPECT_EQ(harness.ports().sim_disk.calls(sim::Call::write), writes) << size;
    if (size == 0) continue;
    harness.ports().sim_disk.flip(harness.paths().file(digest), size - 1);
    harness.restart();
    EXPECT_EQ(read_blob(harness, digest).error().code, ErrorCode::corrupt) << size;
  }
}

// Each file matches its sidecar, but both belong to another digest.
TEST(Damage, BlobsThatWereSwappedWithTheirSidecarsAreNotServedAsEachOther) {
  Harness harness;
  const std::string one = sample(200'000, 1);
  const std::string two = sample(200'000, 2);
  ASSERT_TRUE(push(harness, "one", one));
  ASSERT_TRUE(push(harness, "two", two));
  const auto swap = [&harness](const std::string& a, const std::string& b) {
    EXPECT_TRUE(harness.disk().rename(a, a + ".swap"));
    EXPECT_TRUE(harness.disk().rename(b, a));
    EXPECT_TRUE(harness.disk().rename(a + ".swap", b));
  };
  swap(harness.paths().file(digest_of(one)), harness.paths().file(digest_of(two)));
  swap(harness.paths().sidecar(digest_of(one)), harness.paths().sidecar(digest_of(two)));
  harness.restart();
  for (const std::string& text : {one, two}) {
    EXPECT_EQ(read_blob(harness, digest_of(text)).error().code, ErrorCode::corrupt);
    ASSERT_TRUE(push(harness, "again", text));
    EXPECT_TRUE(read_blob(harness, digest_of(text)).value() == text);
  }
  EXPECT_EQ(harness.corrupt().size(), 2U);
}

TEST(Damage, TruncatedOrExtendedFileIsCorrupt) {
  for (const bool longer : {false, true}) {
    Harness harness;
    const std::string text = sample(100'000);
    ASSERT_TRUE(push(harness, "blob", text));
    auto file = harness.disk().open(harness.paths().file(digest_of(text)), io::OpenMode::write).value();
    if (longer) {
      ASSERT_TRUE(file->write(text.size(), as_bytes("more")));
    } else {
      ASSERT_TRUE(file->truncate(text.size() - 1));
    }
    harness.restart();
    EXPECT_EQ(read_blob(harness, digest_of(text)).error().code, ErrorCode::corrupt);
    EXPECT_EQ(harness.corrupt(), std::vector{digest_of(text)});
  }
}

TEST(Damage, TruncationOfOpenFileIsDetected) {
  Harness harness;
  const std::string text = sample(100'000);
  ASSERT_TRUE(push(harness, "blob", text));
  const auto reader = await(harness, harness.store().open(digest_of(text))).value();
  ASSERT_TRUE(reader->is_verified(0, text.size()));
  ASSERT_TRUE(
      harness.disk().open(harness.paths().file(digest_of(text)), io::OpenMode::write).value()->truncate(90'000));
  EXPECT_EQ(read_range(harness, *reader, 0, text.size()).error().code, ErrorCode::corrupt);
}

TEST(Damage, IntactChunksAreServedUntilCorruptChunkIsRead) {
  Harness harness;
  const std::string text = sample(200'000);
  ASSERT_TRUE(push(harness, "blob", text));
  harness.ports().sim_disk.flip(harness.paths().file(digest_of(text)), 150'000);  // In the third chunk.
  harness.restart();
  const auto reader = await(harness, harness.store().open(digest_of(text))).value();
  EXPECT_TRUE(await(harness, reader->verify(0, 131'072)));
  EXPECT_TRUE(read_range(harness, *reader, 100, 70'000).value() == text.substr(100, 70'000));
  EXPECT_TRUE(harness.corrupt().empty());
  EXPECT_EQ(await(harness, reader->verify(131'072, 1)).error().code, ErrorCode::corrupt);
  EXPECT_EQ(harness.corrupt().size(), 1u);
}

TEST(Damage, OldReadersCorruptionDoesNotQuarantineRepairedBlob) {
  Harness harness;
  const std::string text = sample(100'000);
  ASSERT_TRUE(push(harness, "corrupt", text));
  harness.ports().sim_disk.flip(harness.paths().file(digest_of(text)), 5);
  harness.restart();
  const auto old_reader = await(harness, harness.store().open(digest_of(text))).value();
  ASSERT_TRUE(push(harness, "healed", text));
  EXPECT_EQ(read_range(harness, *old_reader, 0, 10).error().code, ErrorCode::corrupt) << "its own file stays damaged";
  EXPECT_TRUE(read_blob(harness, digest_of(text)).value() == text);
  harness.restart();
  EXPECT_TRUE(read_blob(harness, digest_of(text)).value() == text);
  EXPECT_TRUE(harness.corrupt().empty());
}

TEST(Damage, TransientReadErrorIsNotCorruption) {
  Harness harness;
  const std::string text = sample(100'000);
  ASSERT_TRUE(push(harness, "blob", text));
  harness.restart();
  const auto reader = await(harness, harness.store().open(digest_of(text))).value();
  harness.ports().sim_disk.fail({.call = sim::Call::read});
  EXPECT_EQ(read_range(harness, *reader, 0, 10).error().code, ErrorCode::io);
  EXPECT_TRUE(harness.corrupt().empty()) << "it can be read again";
  EXPECT_TRUE(await(harness, harness.store().stat(digest_of(text))));
  EXPECT_TRUE(read_range(harness, *reader, 0, text.size()).value() == text);
}

TEST(Damage, AChunkIsCheckedAgainOnceItsCheckIsTooOld) {
  Harness harness(with(&DiskStoreOptions::verify_every, 24h));
  const std::string text = sample(100'000);
  ASSERT_TRUE(push(harness, "blob", text));
  const auto reader = await(harness, harness.store().open(digest_of(text))).value();
  harness.ports().world.run_for(23h);
  EXPECT_TRUE(reader->is_verified(0, text.size()));
  harness.ports().world.run_for(2h);
  EXPECT_FALSE(reader->is_verified(0, text.size()));
  harness.ports().sim_disk.flip(harness.paths().file(digest_of(text)), 5);
  EXPECT_EQ(read_range(harness, *reader, 0, 10).error().code, ErrorCode::corrupt);
}

TEST(Damage, ZeroVerifyIntervalChecksEveryRead) {
  Harness harness(with(&DiskStoreOptions::verify_every, 0s));
  const std::string text = sample(100'000);
  ASSERT_TRUE(push(harness, "blob", text));
  const auto reader = await(harness, harness.store().open(digest_of(text))).value();
  EXPECT_TRUE(read_range(harness, *reader, 0, text.size()).value() == text);
  EXPECT_FALSE(reader->is_verified(0, 1));
  harness.ports().sim_disk.flip(harness.paths().file(digest_of(text)), 70'000);
  EXPECT_EQ(read_range(harness, *reader, 0, text.size()).error().code, ErrorCode::corrupt);
}

TEST(OpenBlobs, CachedBlobOpensWithoutDiskAccess) {
  Harness harness;
  ASSERT_TRUE(push(harness, "blob", "text"));
  const auto calls = harness.ports().sim_disk.calls(sim::Call::any);
  const auto now = harness.ports().world.now();
  EXPECT_TRUE(await(harness, harness.store().open(digest_of("text"))));
  EXPECT_TRUE(await(harness, harness.store().stat(digest_of("text"))));
  EXPECT_EQ(harness.ports().sim_disk.calls(sim::Call::any), calls);
  EXPECT_EQ(harness.ports().world.now(), now) << "no blocking work, so no time passed";
}

TEST(OpenBlobs, ReadersShareVerificationState) {
  Harness harness;
  ASSERT_TRUE(push(harness, "blob", sample(100'000)));
  harness.restart();
  const auto one = await(harness, harness.store().open(digest_of(sample(100'000)))).value();
  const auto two = await(harness, harness.store().open(digest_of(sample(100'000)))).value();
  ASSERT_TRUE(await(harness, one->verify(0, 10)));
  EXPECT_TRUE(two->is_verified(0, 10));
}

TEST(OpenBlobs, CacheEvictsLeastRecentlyUsedAtLimit) {
  for (const DiskStoreOptions& limit :
       // A chunk takes 8 bytes.
       {with(&DiskStoreOptions::open_blobs, 2u), with(&DiskStoreOptions::chunk_memory, 2u * 8)}) {
    Harness harness(limit);
    for (const char* text : {"a", "b", "c"}) ASSERT_TRUE(await(harness, harness.store().put(digest_of(text), text)));
    const auto opens_for = [&](const char* text) {
      const auto before = harness.ports().sim_disk.calls(sim::Call::open);
      EXPECT_EQ(read_blob(harness, digest_of(text)).value(), text);
      return harness.ports().sim_disk.calls(sim::Call::open) - before;
    };
    EXPECT_EQ(opens_for("b"), 0u);
    EXPECT_EQ(opens_for("a"), 1u) << "evicts c, because b was used more recently";
    EXPECT_EQ(opens_for("b"), 0u);
    EXPECT_EQ(opens_for("c"), 1u);
  }
}

TEST(Scrub, DetectsCorruptionInUnreadBlob) {
  Harness harness;
  const std::string text = sample(200'000);
  ASSERT_TRUE(push(harness, "blob", text));
  harness.ports().sim_disk.flip(harness.paths().file(digest_of(text)), 199'999);
  EXPECT_EQ(await(harness, harness.store().scrub(digest_of(text))).error().code, ErrorCode::corrupt);
  EXPECT_EQ(harness.corrupt(), std::vector{digest_of(text)});
  EXPECT_EQ(read_blob(harness, digest_of(text)).error().code, ErrorCode::not_found)
      << "the cached open file is dropped too";
}

// Otherwise hashing a large blob would delay shutdown.
TEST(Scrub, StopsAfterCurrentPieceWhenCancelled) {
  Harness harness;
  const std::string text(200'000'000, 'x');
  const oci::Digest blob = digest_of(text);
  ASSERT_TRUE(push(harness, "blob", text));
  Result<void> done;
  io::TaskScope scope(harness.ports().executor());
  const auto scrub = [](Harness& in, oci::Digest digest, Result<void>& out) -> io::Task<void> {
    out = co_await in.maintenance().scrub(std::move(digest));
  };
  const auto before = harness.ports().sim_disk.calls(sim::Call::read);
  scope.spawn("scrub", scrub(harness, blob, done));
  ASSERT_TRUE(
      harness.ports().world.run_until([&] { return harness.ports().sim_disk.calls(sim::Call::read) > before; }));
  scope.cancel();
  ASSERT_TRUE(harness.ports().world.run_until([&] { return scope.running() == 0; }));
  EXPECT_EQ(done.error().code, ErrorCode::cancelled);
  const auto first = harness.ports().sim_disk.calls(sim::Call::read) - before;
  ASSERT_TRUE(await(harness, harness.store().scrub(blob)));
  EXPECT_GT(harness.ports().sim_disk.calls(sim::Call::read) - before - first, 2 * first);
}

TEST(Scrub, RepairsDamagedSidecar) {
  Harness harness;
  const std::string text = sample(200'000);
  ASSERT_TRUE(push(harness, "blob", text));
  harness.ports().sim_disk.flip(harness.paths().sidecar(digest_of(text)), 20);
  ASSERT_TRUE(await(harness, harness.store().scrub(digest_of(text))));
  const auto before = harness.ports().sim_disk.calls(sim::Call::write);
  harness.restart();
  ASSERT_TRUE(await(harness, harness.store().open(digest_of(text))));
  EXPECT_EQ(harness.ports().sim_disk.calls(sim::Call::write), before) << "open() had nothing to rebuild";
}

// An earlier fsync of the directory does not cover the restored entry.
TEST(Trash, RestoredBlobIsSyncedBeforeReceipt) {
  Harness harness;
  ASSERT_TRUE(push(harness, "blob", "text"));
  harness.set_tick(5);
  const auto yes = [](const oci::Digest&) { return true; };
  ASSERT_EQ(await(harness, harness.maintenance().sweep({digest_of("text")}, yes)).value(), 1U);
  harness.ports().sim_disk.fail({.call = sim::Call::sync_directory, .permanent = true});
  EXPECT_FALSE(await(harness, harness.maintenance().restore_trash()));
  harness.ports().sim_disk.clear_faults();
  const auto before = harness.ports().sim_disk.calls(sim::Call::sync_directory);
  ASSERT_TRUE(await(harness, harness.store().renew_receipt(digest_of("text"))));
  EXPECT_GT(harness.ports().sim_disk.calls(sim::Call::sync_directory), before);
}

// The files on a restored or copied disk cannot be trusted (H4).
class Unchecked : public ::testing::Test {
 protected:
  Result<DurabilityReceipt> receipt() { return await(harness, harness.store().renew_receipt(digest_of(text))); }
  std::uint64_t reads() { return harness.ports().sim_disk.calls(sim::Call::read); }
  // Stores the blob and restarts, so that the file predates the process.
  void store_before_restart() {
    ASSERT_TRUE(push(harness, "before", text));
    harness.restart();
  }
  Harness harness{with(&DiskStoreOptions::unchecked, true)};
  const std::string text = sample(200'000);
};

TEST_F(Unchecked, ExistingFileIsHashedBeforeFirstReceipt) {
  store_before_restart();
  const auto before = reads();
  EXPECT_TRUE(receipt());
  EXPECT_GT(reads(), before);
  const auto after = reads();
  EXPECT_TRUE(receipt());
  EXPECT_EQ(reads(), after) << "once is enough";
}

TEST_F(Unchecked, CorruptFileGetsNoReceipt) {
  store_before_restart();
  harness.ports().sim_disk.flip(harness.paths().file(digest_of(text)), 77);
  EXPECT_EQ(receipt().error().code, ErrorCode::not_found);
  EXPECT_EQ(harness.corrupt(), std::vector{digest_of(text)});
}

TEST_F(Unchecked, FileWrittenByThisProcessIsNotHashedAgain) {
  ASSERT_TRUE(push(harness, "now", text));
  const auto before = reads();
  EXPECT_TRUE(receipt());
  EXPECT_EQ(reads(), before);
}

TEST_F(Unchecked, NothingIsHashedAfterMarkAllVerified) {
  store_before_restart();
  harness.store().mark_all_verified();
  const auto before = reads();
  EXPECT_TRUE(receipt());
  EXPECT_EQ(reads(), before);
}

}  // namespace
}  // namespace hansa::blob::disk::damage_test
