// Every disk call that can fail, every point where the power can go: an acknowledged blob is whole, an unacknowledged
// one is whole or absent, and the next try succeeds (P1).
#include "blob/disk/testing/fixture.h"

namespace hansa::blob::disk {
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

const std::string& small_text() {  // of one chunk
  static const std::string text = sample(1000, 3);
  return text;
}

// A store with one acknowledged blob.
std::unique_ptr<Harness> harness_with_old_blob(std::uint64_t seed) {
  auto harness = std::make_unique<Harness>(DiskStoreOptions{}, seed);
  EXPECT_TRUE(push(*harness, "old", old_text()));
  return harness;
}

enum class Fate : std::uint8_t { absent, whole, wrong };

Fate fate(Harness& harness, const std::string& text) {
  const auto got = read_blob(harness, digest_of(text));
  if (got) return *got == text ? Fate::whole : Fate::wrong;
  return got.error().code == ErrorCode::not_found ? Fate::absent : Fate::wrong;
}

// The steps of a push, each with an error that a client could see. True: acknowledged.
bool try_push(Harness& harness, const std::string& id, const std::string& text = new_text()) {
  return push(harness, id, text, 60'000).has_value();
}

// The session goes on where it stands, as a client does that asks for the offset.
Result<Receipt> resume(Harness& harness, const std::string& id) {
  HANSA_TRY(const auto staged, await(harness, harness.store().reopen_staged(id, oci::Algorithm::sha256)));
  const auto rest = as_bytes(std::string_view(new_text()).substr(staged->size()));
  HANSA_CHECK(await(harness, staged->append(rest)));
  return await(harness, harness.store().finish(staged, digest_of(new_text())));
}

// Ends the process and the power, and starts both again.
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
      const Fate now = fate(*harness, new_text());
      EXPECT_NE(now, Fate::wrong) << "call " << nth;
      if (acknowledged) EXPECT_EQ(now, Fate::whole) << "call " << nth;
      EXPECT_EQ(fate(*harness, old_text()), Fate::whole) << "call " << nth;
      EXPECT_TRUE(try_push(*harness, "again")) << "call " << nth;
      power_cut(*harness);
      EXPECT_EQ(fate(*harness, new_text()), Fate::whole) << "call " << nth;
      EXPECT_EQ(fate(*harness, old_text()), Fate::whole) << "call " << nth;
    }
  }
  EXPECT_GT(refused, 10) << "most calls matter";
}

TEST(Crash, AFullDiskRefusesAndTheUploadGoesOnWhenThereIsRoom) {
  for (std::uint64_t room = 0; room < 152'000; room += 9'000) {
    const auto harness = harness_with_old_blob(room + 1);
    const auto space = harness->disk().space("/data").value();
    harness->ports().sim_disk.set_capacity(space.total - space.available + room);
    const auto full = push(*harness, "new", new_text(), 60'000);
    if (full) continue;  // it fitted
    EXPECT_EQ(full.error().code, ErrorCode::out_of_space) << room;
    EXPECT_EQ(fate(*harness, new_text()), Fate::absent) << room;
    EXPECT_EQ(fate(*harness, old_text()), Fate::whole) << room;
    harness->ports().sim_disk.set_capacity(std::nullopt);
    EXPECT_TRUE(resume(*harness, "new")) << room;
    EXPECT_EQ(fate(*harness, new_text()), Fate::whole) << room;
  }
}

// The n-th call fails and so does every later one, then the power goes: a cut at every point, each with other losses.
void cut_the_power_at_any_point_of_a_push(const std::string& text) {
  const std::uint64_t calls = calls_of_a_push();
  int absent = 0;
  int whole = 0;
  for (std::uint64_t nth = 1; nth <= calls + 1; ++nth) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      const auto harness = harness_with_old_blob(seed);
      harness->ports().sim_disk.fail({.nth = nth, .for_ever = true});
      const bool acknowledged = try_push(*harness, "new", text);
      power_cut(*harness);
      const Fate after = fate(*harness, text);
      ASSERT_NE(after, Fate::wrong) << "call " << nth << ", seed " << seed;
      if (acknowledged) ASSERT_EQ(after, Fate::whole) << "call " << nth << ", seed " << seed;
      ASSERT_EQ(fate(*harness, old_text()), Fate::whole) << "call " << nth << ", seed " << seed;
      (after == Fate::whole ? whole : absent) += 1;
      ASSERT_TRUE(try_push(*harness, "again", text)) << "call " << nth << ", seed " << seed;
      power_cut(*harness);
      ASSERT_EQ(fate(*harness, text), Fate::whole) << "call " << nth << ", seed " << seed;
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

// A new push over a blob that is there: the acknowledged one must survive whatever happens to the new one.
TEST(Crash, AFailedPushOfABlobThatIsHereNeverLosesIt) {
  const std::uint64_t calls = calls_of_a_push() + 2;
  for (const bool power : {false, true}) {
    for (std::uint64_t nth = 1; nth <= calls; ++nth) {
      for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
        const auto harness = harness_with_old_blob(seed);
        ASSERT_TRUE(try_push(*harness, "first"));
        harness->ports().sim_disk.fail({.nth = nth, .for_ever = power});
        (void)try_push(*harness, "second");
        harness->ports().sim_disk.clear_faults();
        ASSERT_EQ(fate(*harness, new_text()), Fate::whole) << "call " << nth << ", seed " << seed;
        power_cut(*harness);
        ASSERT_EQ(fate(*harness, new_text()), Fate::whole) << "call " << nth << ", seed " << seed;
      }
    }
  }
}

// A new process on the disk of one that was killed before the n-th call of its push; the kernel lives on.
std::unique_ptr<Harness> killed_in_a_push(std::uint64_t nth, std::uint64_t seed) {
  auto harness = std::make_unique<Harness>(DiskStoreOptions{}, seed);
  harness->ports().sim_disk.fail({.nth = nth, .for_ever = true});
  (void)try_push(*harness, "new");
  power_cut(*harness, sim::Loss::nothing);
  return harness;
}

// kill -9 leaves names that were made and never synced; the next process must not vouch for them unsynced.
TEST(Crash, ANameThatAKilledProcessLeftIsMadeDurableBeforeItGivesAReceipt) {
  const std::uint64_t calls = calls_of_a_push();
  int renewed = 0;
  for (std::uint64_t nth = 1; nth <= calls; ++nth) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      const auto harness = killed_in_a_push(nth, seed);
      if (!await(*harness, harness->store().renew_receipt(digest_of(new_text())))) continue;
      ++renewed;
      power_cut(*harness);
      ASSERT_EQ(fate(*harness, new_text()), Fate::whole) << "call " << nth << ", seed " << seed;
    }
  }
  EXPECT_GT(renewed, 0) << "some process was killed between the rename and its fsync";
}

// What is said to be here is counted as a copy by the cluster.
TEST(Crash, ANameThatAKilledProcessLeftIsMadeDurableBeforeItIsSaidToBeHere) {
  const std::uint64_t calls = calls_of_a_push();
  int here = 0;
  for (const bool opened_before : {false, true}) {
    for (std::uint64_t nth = 1; nth <= calls; ++nth) {
      for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
        const auto harness = killed_in_a_push(nth, seed);
        if (opened_before) (void)fate(*harness, new_text());
        if (!await(*harness, harness->store().stat(digest_of(new_text())))) continue;
        ++here;
        power_cut(*harness);
        ASSERT_EQ(fate(*harness, new_text()), Fate::whole) << "call " << nth << ", seed " << seed;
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
    harness->ports().sim_disk.fail({.nth = nth, .for_ever = true});
    (void)try_push(*harness, "new");
    power_cut(*harness, sim::Loss::nothing);
    const auto staged = await(*harness, harness->store().list_staged()).value();
    if (staged.empty()) continue;
    ASSERT_EQ(staged, std::vector<std::string>{"new"});
    ++resumed;
    // A write that was cut left bytes of unknown worth; a client that goes on from there is told so, never believed.
    const auto receipt = resume(*harness, "new");
    if (!receipt) EXPECT_EQ(receipt.error().code, ErrorCode::invalid) << "call " << nth;
    EXPECT_EQ(fate(*harness, new_text()), receipt ? Fate::whole : Fate::absent) << "call " << nth;
  }
  EXPECT_GT(resumed, 3);
}

TEST(Crash, AfterAFailedFsyncTheUploadIsGivenUpForGood) {
  const auto harness = harness_with_old_blob(1);
  const auto staged = await(*harness, harness->store().create_staged("new", oci::Algorithm::sha256)).value();
  ASSERT_TRUE(await(*harness, staged->append(as_bytes("a small blob"))));
  harness->ports().sim_disk.fail({.call = sim::Call::sync});
  const auto failed = await(*harness, harness->store().finish(staged, digest_of("a small blob")));
  ASSERT_FALSE(failed);
  EXPECT_EQ(failed.error().code, ErrorCode::io);
  EXPECT_FALSE(await(*harness, harness->store().finish(staged, digest_of("a small blob")))) << "a second fsync proves nothing";
  EXPECT_FALSE(await(*harness, staged->append(as_bytes("more"))));
  EXPECT_EQ(fate(*harness, "a small blob"), Fate::absent);
  EXPECT_EQ(harness->disk().list(harness->layout().quarantine())->size(), 1u);
  EXPECT_EQ(harness->disk().list(harness->layout().staging())->size(), 0u);
}

TEST(Crash, AFailedAppendLeavesTheLengthAndTheNextOneGoesOn) {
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
    if (!truncate_fails_too) EXPECT_EQ(harness->disk().info(harness->layout().staged("new"))->size, 70'000u);
    // Even when nothing more is appended, no byte of the failed one may end up in the blob.
    ASSERT_TRUE(await(*harness, harness->store().finish(staged, digest_of(text.substr(0, 70'000)))));
    power_cut(*harness);
    EXPECT_EQ(fate(*harness, std::string(text.substr(0, 70'000))), Fate::whole);
  }
}

TEST(Crash, AnInterruptedSweepLeavesTheBlobWholeOrGone) {
  for (std::uint64_t nth = 1; nth <= 8; ++nth) {
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      const auto harness = harness_with_old_blob(seed);
      harness->set_tick(2);
      harness->ports().sim_disk.fail({.nth = nth, .for_ever = true});
      (void)await(*harness, harness->store().sweep({digest_of(old_text())}, [](const oci::Digest&) { return true; }));
      power_cut(*harness);
      ASSERT_NE(fate(*harness, old_text()), Fate::wrong) << "call " << nth << ", seed " << seed;
      ASSERT_TRUE(await(*harness, harness->store().list(std::nullopt, 10)));
      ASSERT_TRUE(push(*harness, "again", old_text()));
      ASSERT_EQ(fate(*harness, old_text()), Fate::whole);
    }
  }
}

TEST(Crash, TheStartRemovesWhatAPutLeftAndKeepsSessions) {
  const auto harness = harness_with_old_blob(1);
  ASSERT_TRUE(await(*harness, harness->store().create_staged("session", oci::Algorithm::sha256)));
  // Its write and everything after it fails, the cleaning up too.
  harness->ports().sim_disk.fail({.call = sim::Call::write});
  harness->ports().sim_disk.fail({.call = sim::Call::remove, .for_ever = true});
  EXPECT_FALSE(await(*harness, harness->store().put(digest_of("manifest"), "manifest")));
  EXPECT_EQ(harness->disk().list(harness->layout().staging())->size(), 2u);
  harness->ports().sim_disk.clear_faults();
  harness->restart();
  EXPECT_EQ(harness->disk().list(harness->layout().staging())->size(), 1u);
  EXPECT_EQ(await(*harness, harness->store().list_staged()).value(), std::vector<std::string>{"session"});
}

TEST(Crash, TheStartLeavesAloneWhatOthersHaveInStaging) {
  const auto harness = harness_with_old_blob(1);
  const std::string directory = harness->layout().staging() + "/web";
  const std::string file = harness->layout().staging() + "/index.json";
  ASSERT_TRUE(harness->disk().make_directories(directory));
  ASSERT_TRUE(harness->disk().open(file, io::OpenMode::create_new));
  harness->restart();
  EXPECT_TRUE(harness->disk().info(directory));
  EXPECT_TRUE(harness->disk().info(file));
  EXPECT_EQ(await(*harness, harness->store().list_staged()).value(), std::vector<std::string>{}) << "a directory is no session";
}

}  // namespace
}  // namespace hansa::blob::disk
