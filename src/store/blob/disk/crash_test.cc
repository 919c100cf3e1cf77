// Injects a failure or a power cut at every disk call. An acknowledged blob must be complete, any other must be
// complete or absent, and a retry must succeed (P1).
#include "store/blob/disk/testing/fixture.h"

namespace hansa::blob::disk::crash_test {
namespace {

using Harness = StoreHarness<SimPorts>;

constexpr std::uint64_t seeds = 12;

const std::string& old_text() {
  static const std::string text = sample(100'000, 1);
  return text;
}
const std::string& new_text() {
  static const std::string text = sample(150'000, 2);
  return text;
}

const std::string& small_text() {  // Fits in one chunk.
  static const std::string text = sample(1000, 3);
  return text;
}

// Returns a store with one acknowledged blob.
std::unique_ptr<Harness> harness_with_old_blob(std::uint64_t seed) {
  auto harness = std::make_unique<Harness>(DiskStoreOptions{}, seed);
  EXPECT_TRUE(push(*harness, "old", old_text()));
  return harness;
}

enum class BlobCondition : std::uint8_t { absent, whole, wrong };

BlobCondition condition_of(Harness& harness, const std::string& text) {
  const auto got = read_blob(harness, digest_of(text));
  if (got) return *got == text ? BlobCondition::whole : BlobCondition::wrong;
  return got.error().code == ErrorCode::not_found ? BlobCondition::absent : BlobCondition::wrong;
}

// Pushes `text` and returns true if the push was acknowledged.
bool try_push(Harness& harness, const std::string& id, const std::string& text = new_text()) {
  return push(harness, id, text, 60'000).has_value();
}

// Resumes the upload at its current offset, as a client would.
Result<DurabilityReceipt> resume(Harness& harness, const std::string& id) {
  HANSA_TRY(const auto staged, await(harness, harness.store().reopen_staged(id, oci::Algorithm::sha256)));
  const auto rest = as_bytes(std::string_view(new_text()).substr(staged->size()));
  HANSA_RETURN_IF_ERROR(await(harness, staged->append(rest)));
  return await(harness, harness.store().finish(staged, digest_of(new_text())));
}

// Simulates a power cut and reopens the store.
void power_cut(Harness& harness, sim::Loss loss = sim::Loss::unsynced) {
  harness.end();
  harness.ports().sim_disk.stop(loss);
  harness.ports().sim_disk.clear_faults();
  harness.ports().sim_disk.start();
  harness.begin();
}

std::uint64_t calls_of_a_push() {
  const auto harness = harness_with_old_blob(1);
  const auto before = harness->ports().sim_disk.calls(sim::Call::any);
  EXPECT_TRUE(try_push(*harness, "new"));
  return harness->ports().sim_disk.calls(sim::Call::any) - before;
}

TEST(Crash, AnyCallThatFailsOnceLosesNothingAndTheNextTrySucceeds) {
  const std::uint64_t calls = calls_of_a_push();
  int refused = 0;
  for (const ErrorCode code : {ErrorCode::io, ErrorCode::out_of_space}) {
    for (std::uint64_t nth = 1; nth <= calls; ++nth) {
      const auto harness = harness_with_old_blob(nth);
      harness->ports().sim_disk.fail({.nth = nth, .code = code});
      const bool acknowledged = try_push(*harness, "new");
      refused += acknowledged ? 0 : 1;
      harness->ports().sim_disk.clear_faults();
      const BlobCondition now = condition_of(*harness, new_text());
      EXPECT_NE(now, BlobCondition::wrong) << "call " << nth;
      if (acknowledged) {
        EXPECT_EQ(now, BlobCondition::whole) << "call " << nth;
      }
      EXPECT_EQ(condition_of(*harness, old_text()), BlobCondition::whole) << "call " << nth;
      EXPECT_TRUE(try_push(*harness, "again")) << "call " << nth;
      power_cut(*harness);
      EXPECT_EQ(condition_of(*harness, new_text()), BlobCondition::whole) << "call " << nth;
      EXPECT_EQ(condition_of(*harness, old_text()), BlobCondition::whole) << "call " << nth;
    }
  }
  EXPECT_GT(refused, 10) << "most failed calls should fail the push";
}

TEST(Crash, FullDiskRejectsUploadWhichResumesOnceSpaceIsFree) {
  for (std::uint64_t free_bytes = 0; free_bytes < 152'000; free_bytes += 9'000) {
    const auto harness = harness_with_old_blob(free_bytes + 1);
    const auto space = harness->disk().space("/data").value();
    harness->ports().sim_disk.set_capacity(space.total - space.available + free_bytes);
    const auto full = push(*harness, "new", new_text(), 60'000);
    if (full) continue;  // The blob fit.
    EXPECT_EQ(full.error().code, ErrorCode::out_of_space) << free_bytes;
    EXPECT_EQ(condition_of(*harness, new_text()), BlobCondition::absent) << free_bytes;
    EXPECT_EQ(condition_of(*harness, old_text()), BlobCondition::whole) << free_bytes;
    harness->ports().sim_disk.set_capacity(std::nullopt);
    EXPECT_TRUE(resume(*harness, "new")) << free_bytes;
    EXPECT_EQ(condition_of(*harness, new_text()), BlobCondition::whole) << free_bytes;
  }
}

// For every n, fails the n-th and all later disk calls and then cuts the power. Each seed loses different unsynced
// data.
void cut_the_power_at_any_point_of_a_push(const std::string& text) {
  const std::uint64_t calls = calls_of_a_push();
  int absent = 0;
  int whole = 0;
  for (std::uint64_t nth = 1; nth <= calls + 1; ++nth) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      const auto harness = harness_with_old_blob(seed);
      harness->ports().sim_disk.fail({.nth = nth, .permanent = true});
      const bool acknowledged = try_push(*harness, "new", text);
      power_cut(*harness);
      const BlobCondition after = condition_of(*harness, text);
      ASSERT_NE(after, BlobCondition::wrong) << "call " << nth << ", seed " << seed;
      if (acknowledged) {
        ASSERT_EQ(after, BlobCondition::whole) << "call " << nth << ", seed " << seed;
      }
      ASSERT_EQ(condition_of(*harness, old_text()), BlobCondition::whole) << "call " << nth << ", seed " << seed;
      (after == BlobCondition::whole ? whole : absent) += 1;
      ASSERT_TRUE(try_push(*harness, "again", text)) << "call " << nth << ", seed " << seed;
      power_cut(*harness);
      ASSERT_EQ(condition_of(*harness, text), BlobCondition::whole) << "call " << nth << ", seed " << seed;
    }
  }
  EXPECT_GT(absent, 0);
  EXPECT_GT(whole, 0);
}

TEST(Crash, APowerCutAtAnyPointOfAPushLeavesTheBlobWholeOrAbsent) {
  cut_the_power_at_any_point_of_a_push(new_text());
}

TEST(Crash, APowerCutAtAnyPointOfAPushLeavesABlobOfOneChunkWholeOrAbsent) {
  cut_the_power_at_any_point_of_a_push(small_text());
}

// The acknowledged blob must survive any failure of a second push of the same digest.
TEST(Crash, FailedSecondPushNeverLosesStoredBlob) {
  const std::uint64_t calls = calls_of_a_push() + 2;
  for (const bool power : {false, true}) {
    for (std::uint64_t nth = 1; nth <= calls; ++nth) {
      for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
        const auto harness = harness_with_old_blob(seed);
        ASSERT_TRUE(try_push(*harness, "first"));
        harness->ports().sim_disk.fail({.nth = nth, .permanent = power});
        (void)try_push(*harness, "second");
        harness->ports().sim_disk.clear_faults();
        ASSERT_EQ(condition_of(*harness, new_text()), BlobCondition::whole) << "call " << nth << ", seed " << seed;
        power_cut(*harness);
        ASSERT_EQ(condition_of(*harness, new_text()), BlobCondition::whole) << "call " << nth << ", seed " << seed;
      }
    }
  }
}

// Returns a reopened store after its process was killed before the n-th disk call of a push. Unsynced data survives.
std::unique_ptr<Harness> killed_in_a_push(std::uint64_t nth, std::uint64_t seed) {
  auto harness = std::make_unique<Harness>(DiskStoreOptions{}, seed);
  harness->ports().sim_disk.fail({.nth = nth, .permanent = true});
  (void)try_push(*harness, "new");
  power_cut(*harness, sim::Loss::nothing);
  return harness;
}

// kill -9 can leave directory entries that were never synced.
TEST(Crash, RenewReceiptSyncsEntryLeftByKilledProcess) {
  const std::uint64_t calls = calls_of_a_push();
  int renewed = 0;
  for (std::uint64_t nth = 1; nth <= calls; ++nth) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      const auto harness = killed_in_a_push(nth, seed);
      if (!await(*harness, harness->store().renew_receipt(digest_of(new_text())))) continue;
      ++renewed;
      power_cut(*harness);
      ASSERT_EQ(condition_of(*harness, new_text()), BlobCondition::whole) << "call " << nth << ", seed " << seed;
    }
  }
  EXPECT_GT(renewed, 0) << "some process was killed between the rename and its fsync";
}

// The cluster counts a successful stat() as a replica.
TEST(Crash, StatSyncsEntryLeftByKilledProcess) {
  const std::uint64_t calls = calls_of_a_push();
  int here = 0;
  for (const bool opened_before : {false, true}) {
    for (std::uint64_t nth = 1; nth <= calls; ++nth) {
      for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
        const auto harness = killed_in_a_push(nth, seed);
        if (opened_before) (void)condition_of(*harness, new_text());
        if (!await(*harness, harness->store().stat(digest_of(new_text())))) continue;
        ++here;
        power_cut(*harness);
        ASSERT_EQ(condition_of(*harness, new_text()), BlobCondition::whole) << "call " << nth << ", seed " << seed;
      }
    }
  }
  EXPECT_GT(here, 0) << "some process was killed between the rename and its fsync";
}

TEST(Crash, AnUploadThatAKilledProcessLeftCanBeResumed) {
  const std::uint64_t calls = calls_of_a_push();
  int resumed = 0;
  for (std::uint64_t nth = 1; nth <= calls; ++nth) {
    const auto harness = harness_with_old_blob(nth);
    harness->ports().sim_disk.fail({.nth = nth, .permanent = true});
    (void)try_push(*harness, "new");
    power_cut(*harness, sim::Loss::nothing);
    const auto staged = await(*harness, harness->store().list_staged()).value();
    if (staged.empty()) continue;
    ASSERT_EQ(staged, std::vector<std::string>{"new"});
    ++resumed;
    // An interrupted write may have left wrong bytes. The digest check must then reject the resumed upload.
    const auto receipt = resume(*harness, "new");
    if (!receipt) {
      EXPECT_EQ(receipt.error().code, ErrorCode::invalid) << "call " << nth;
    }
    EXPECT_EQ(condition_of(*harness, new_text()), receipt ? BlobCondition::whole : BlobCondition::absent)
        << "call " << nth;
  }
  EXPECT_GT(resumed, 3);
}

TEST(Crash, FailedFsyncAbandonsUploadPermanently) {
  const auto harness = harness_with_old_blob(1);
  const auto staged = await(*harness, harness->store().create_staged("new", oci::Algorithm::sha256)).value();
  ASSERT_TRUE(await(*harness, staged->append(as_bytes("a small blob"))));
  harness->ports().sim_disk.fail({.call = sim::Call::sync});
  const auto failed = await(*harness, harness->store().finish(staged, digest_of("a small blob")));
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, ErrorCode::io);
  EXPECT_FALSE(await(*harness, harness->store().finish(staged, digest_of("a small blob"))))
      << "a second fsync proves nothing";
  EXPECT_FALSE(await(*harness, staged->append(as_bytes("more"))));
  EXPECT_EQ(condition_of(*harness, "a small blob"), BlobCondition::absent);
  EXPECT_EQ(harness->disk().list(harness->paths().quarantine())->size(), 1u);
  EXPECT_EQ(harness->disk().list(harness->paths().staging())->size(), 0u);
}

TEST(Crash, FailedAppendLeavesContentUnchanged) {
  for (const bool truncate_fails_too : {false, true}) {
    const auto harness = harness_with_old_blob(1);
    const std::string_view text = new_text();
    const auto staged = await(*harness, harness->store().create_staged("new", oci::Algorithm::sha256)).value();
    ASSERT_TRUE(await(*harness, staged->append(as_bytes(text.substr(0, 70'000)))));
    harness->ports().sim_disk.fail({.call = sim::Call::write, .code = ErrorCode::out_of_space});
    if (truncate_fails_too) harness->ports().sim_disk.fail({.call = sim::Call::truncate});
    const auto failed = await(*harness, staged->append(as_bytes(std::string(100'000, 'x'))));
    ASSERT_FALSE(failed);
    EXPECT_EQ(failed.error().code, ErrorCode::out_of_space);
    EXPECT_EQ(staged->size(), 70'000u);
    if (!truncate_fails_too) {
      EXPECT_EQ(harness->disk().info(harness->paths().staged("new"))->size, 70'000u);
    }
    // Even when nothing more is appended, no byte of the failed one may end up in the blob.
    ASSERT_TRUE(await(*harness, harness->store().finish(staged, digest_of(text.substr(0, 70'000)))));
    power_cut(*harness);
    EXPECT_EQ(condition_of(*harness, std::string(text.substr(0, 70'000))), BlobCondition::whole);
  }
}

TEST(Crash, AnInterruptedSweepLeavesTheBlobWholeOrGone) {
  for (std::uint64_t nth = 1; nth <= 8; ++nth) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      const auto harness = harness_with_old_blob(seed);
      harness->set_tick(2);
      harness->ports().sim_disk.fail({.nth = nth, .permanent = true});
      (void)await(*harness, harness->store().sweep({digest_of(old_text())}, [](const oci::Digest&) { return true; }));
      power_cut(*harness);
      ASSERT_NE(condition_of(*harness, old_text()), BlobCondition::wrong) << "call " << nth << ", seed " << seed;
      ASSERT_TRUE(await(*harness, harness->store().list(std::nullopt, 10)));
      ASSERT_TRUE(push(*harness, "again", old_text()));
      ASSERT_EQ(condition_of(*harness, old_text()), BlobCondition::whole);
    }
  }
}

TEST(Crash, StartupRemovesPutLeftoversAndKeepsSessions) {
  const auto harness = harness_with_old_blob(1);
  ASSERT_TRUE(await(*harness, harness->store().create_staged("session", oci::Algorithm::sha256)));
  // The write fails, and so does the cleanup.
  harness->ports().sim_disk.fail({.call = sim::Call::write});
  harness->ports().sim_disk.fail({.call = sim::Call::remove, .permanent = true});
  EXPECT_FALSE(await(*harness, harness->store().put(digest_of("manifest"), "manifest")));
  EXPECT_EQ(harness->disk().list(harness->paths().staging())->size(), 2u);
  harness->ports().sim_disk.clear_faults();
  harness->restart();
  EXPECT_EQ(harness->disk().list(harness->paths().staging())->size(), 1u);
  EXPECT_EQ(await(*harness, harness->store().list_staged()).value(), std::vector<std::string>{"session"});
}

TEST(Crash, StartupKeepsUnknownEntriesInStaging) {
  const auto harness = harness_with_old_blob(1);
  const std::string directory = harness->paths().staging() + "/web";
  const std::string file = harness->paths().staging() + "/index.json";
  ASSERT_TRUE(harness->disk().make_directories(directory));
  ASSERT_TRUE(harness->disk().open(file, io::OpenMode::create_new));
  harness->restart();
  EXPECT_TRUE(harness->disk().info(directory));
  EXPECT_TRUE(harness->disk().info(file));
  EXPECT_EQ(await(*harness, harness->store().list_staged()).value(), std::vector<std::string>{})
      << "a directory is not a session";
}

}  // namespace
}  // namespace hansa::blob::disk::crash_test
