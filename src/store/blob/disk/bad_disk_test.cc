// Tests with disks that have I/O errors or little space. Other blobs stay usable, and a push repairs the affected one
// (P1, P7).
#include <functional>

#include "store/blob/disk/sidecar.h"
#include "store/blob/disk/testing/fixture.h"

namespace hansa::blob::disk::bad_disk_test {
namespace {

using Harness = StoreHarness<SimPorts>;

bool always(const oci::Digest&) {
  return true;
}

std::vector<oci::Digest> push_some(Harness& harness, std::uint64_t count) {
  std::vector<oci::Digest> digests;
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::string text = sample(300, 100 + i);
    digests.push_back(digest_of(text));
    EXPECT_TRUE(push(harness, "upload" + std::to_string(i), text));
  }
  std::ranges::sort(digests);
  return digests;
}

TEST(BadDisk, UnreadableBlobIsReportedAbsentUntilPushedAgain) {
  for (const std::size_t size : {std::size_t{300}, std::size_t{200'000}}) {
    Harness harness;
    const std::string text = sample(size);
    const auto digest = digest_of(text);
    ASSERT_TRUE(push(harness, "first", text));
    harness.restart();
    harness.ports().sim_disk.fail({.call = sim::Call::read, .nth = size > chunk_size ? 2U : 1U, .permanent = true});
    EXPECT_EQ(read_blob(harness, digest).error().code, ErrorCode::io) << size;
    EXPECT_EQ(harness.corrupt(), std::vector{digest}) << "reported so that it can be fetched from a peer";
    EXPECT_EQ(await(harness, harness.store().stat(digest)).error().code, ErrorCode::not_found)
        << "a client must upload it again";
    EXPECT_EQ(await(harness, harness.store().renew_receipt(digest)).error().code, ErrorCode::not_found);
    EXPECT_TRUE(harness.disk().info(harness.paths().file(digest))) << "the file may be the only replica";
    harness.ports().sim_disk.clear_faults();
    ASSERT_TRUE(push(harness, "second", text));
    EXPECT_TRUE(await(harness, harness.store().stat(digest)));
    EXPECT_TRUE(await(harness, harness.store().renew_receipt(digest)));
    EXPECT_TRUE(read_blob(harness, digest).value() == text);
  }
}

TEST(BadDisk, SuccessfulScrubClearsUnreadableState) {
  Harness harness;
  const std::string text = sample(200'000);
  const auto digest = digest_of(text);
  ASSERT_TRUE(push(harness, "blob", text));
  harness.ports().sim_disk.fail({.call = sim::Call::read});
  EXPECT_EQ(await(harness, harness.maintenance().scrub(digest)).error().code, ErrorCode::io);
  EXPECT_FALSE(await(harness, harness.store().stat(digest)));
  EXPECT_TRUE(read_blob(harness, digest).value() == text) << "the blob is served whenever it can be read";
  EXPECT_TRUE(await(harness, harness.maintenance().scrub(digest)));
  EXPECT_TRUE(await(harness, harness.store().stat(digest)));
}

TEST(BadDisk, ErrorOnOneFileDoesNotStopListOrSweep) {
  Harness harness;
  const auto digests = push_some(harness, 5);
  harness.set_tick(3);
  harness.ports().sim_disk.fail({.call = sim::Call::info, .nth = 2});
  EXPECT_EQ(await(harness, harness.maintenance().list({}, 100)).value().size(), 4U);
  harness.ports().sim_disk.fail({.call = sim::Call::rename, .nth = 2});
  EXPECT_EQ(await(harness, harness.maintenance().sweep(digests, always)).value(), 4U);
  harness.set_tick(5);
  harness.ports().sim_disk.fail({.call = sim::Call::remove, .nth = 2});
  EXPECT_EQ(await(harness, harness.maintenance().empty_trash()).value(), 3U);
  EXPECT_EQ(await(harness, harness.maintenance().empty_trash()).value(), 1U);
}

TEST(BadDisk, ADirectoryThatCannotBeReadHidesItsOwnBlobsOnly) {
  Harness harness;
  const auto digests = push_some(harness, 5);
  // The first two calls list the parent and the first directory.
  harness.ports().sim_disk.fail({.call = sim::Call::list, .nth = 3});
  EXPECT_EQ(await(harness, harness.maintenance().list({}, 100)).value().size(), 4U);
  EXPECT_EQ(harness.maintenance().unlisted(), 1U);
}

// The error concerns the replaced file that the old reader still has open.
TEST(BadDisk, OldReadersErrorDoesNotAffectReplacedBlob) {
  Harness harness;
  const std::string text = sample(200'000);
  const auto digest = digest_of(text);
  ASSERT_TRUE(push(harness, "first", text));
  harness.restart();
  const auto old_reader = await(harness, harness.store().open(digest)).value();
  ASSERT_TRUE(push(harness, "second", text));
  harness.ports().sim_disk.fail({.call = sim::Call::read});
  EXPECT_EQ(read_range(harness, *old_reader, 0, 10).error().code, ErrorCode::io);
  EXPECT_TRUE(await(harness, harness.store().stat(digest)));
}

TEST(BadDisk, FailedFsyncsKeepFewQuarantinedFiles) {
  Harness harness;
  for (int i = 0; i < 10; ++i) {
    harness.ports().sim_disk.fail({.call = sim::Call::sync, .code = ErrorCode::out_of_space});
    const auto staged =
        await(harness, harness.store().create_staged("u" + std::to_string(i), oci::Algorithm::sha256)).value();
    ASSERT_TRUE(await(harness, staged->append(as_bytes("a small blob"))));
    EXPECT_TRUE(staged->usable());
    EXPECT_EQ(await(harness, harness.store().finish(staged, digest_of("a small blob"))).error().code,
              ErrorCode::out_of_space);
    EXPECT_FALSE(staged->usable());
  }
  EXPECT_LE(harness.disk().list(harness.paths().quarantine())->size(), 3U);
  EXPECT_EQ(harness.disk().list(harness.paths().staging())->size(), 0U);
}

TEST(BadDisk, UploadsLeaveHeadroomForMetadata) {
  DiskStoreOptions options;
  options.headroom = 50'000;
  Harness harness(options);
  harness.ports().sim_disk.set_capacity(1'000'000);
  const auto staged = await(harness, harness.store().create_staged("large", oci::Algorithm::sha256)).value();
  const std::string piece = sample(10'000);
  Result<void> appended;
  while (appended) appended = await(harness, staged->append(as_bytes(piece)));
  EXPECT_EQ(appended.error().code, ErrorCode::out_of_space);
  const auto left = harness.disk().space("/data")->available;
  EXPECT_GE(left, 50'000U - piece.size());
  EXPECT_LT(left, 50'000U);
  EXPECT_EQ(await(harness, harness.store().put(digest_of("small"), "small")).error().code, ErrorCode::out_of_space);
  EXPECT_TRUE(await(harness, harness.store().discard_staged("large")));
  EXPECT_TRUE(await(harness, harness.store().put(digest_of("small"), "small")));
}

// A blob has no checksums after it is restored from the trash or its sidecar is damaged.
TEST(BadDisk, ConcurrentOpensHashLargeBlobOnce) {
  Harness harness;
  const std::string text = sample(max_piece + 100'000);
  const auto digest = digest_of(text);
  ASSERT_TRUE(push(harness, "large", text, text.size()));
  ASSERT_TRUE(harness.disk().remove(harness.paths().sidecar(digest)));
  harness.restart();
  const auto before = harness.ports().sim_disk.calls(sim::Call::read);
  ASSERT_TRUE(await(harness, harness.store().open(digest)));
  const auto once = harness.ports().sim_disk.calls(sim::Call::read) - before;

  ASSERT_TRUE(harness.disk().remove(harness.paths().sidecar(digest)));
  harness.restart();
  const auto again = harness.ports().sim_disk.calls(sim::Call::read);
  int opened = 0;
  const auto open = [](DiskBlobStore& store, oci::Digest of, int& count) -> io::Task<void> {
    if (co_await store.open(std::move(of))) ++count;
  };
  const auto many = [](auto one, DiskBlobStore& store, oci::Digest of, int& count) -> io::Task<void> {
    const io::TaskContext& context = co_await io::current_context();
    io::TaskScope scope(context.executor());
    for (int i = 0; i < 20; ++i) scope.spawn("open", one(store, of, count));
    co_await scope.join();
  };
  harness.run(many(open, harness.store(), digest, opened));
  EXPECT_EQ(opened, 20);
  EXPECT_LT(harness.ports().sim_disk.calls(sim::Call::read) - again, 2 * once);
}

// A caller that sees a reference in the view and then finds the file must not lose it to a sweep that read an older
// view.
TEST(BadDisk, StatWaitsForConcurrentSweep) {
  StoreHarness<sim::RealHarness> harness;
  const auto digest = digest_of("swept");
  for (TickNumber tick = 0; tick < 300; tick += 3) {
    harness.set_tick(tick);
    ASSERT_TRUE(await(harness, harness.store().put(digest, "swept")));
    harness.set_tick(tick + 2);
    bool present = false;
    bool swept = false;
    const auto stat_blob = [](DiskBlobStore& store, oci::Digest of, bool& out) -> io::Task<void> {
      out = (co_await store.stat(std::move(of))).has_value();
    };
    const auto race = [](auto ask, DiskBlobStore& store, oci::Digest of, bool& seen, bool& gone) -> io::Task<void> {
      const io::TaskContext& context = co_await io::current_context();
      io::TaskScope scope(context.executor());
      io::Executor& executor = context.executor();
      std::function<bool(const oci::Digest&)> is_unreferenced = [&](const oci::Digest& one) {
        executor.post([&scope, &ask, &store, one, &seen] { scope.spawn("stat", ask(store, one, seen)); });
        return true;
      };
      gone = (co_await store.sweep({of}, std::move(is_unreferenced))).value_or(0) == 1;
      co_await scope.join();
    };
    harness.run(race(stat_blob, harness.store(), digest, present, swept));
    ASSERT_TRUE(swept) << tick;
    ASSERT_FALSE(present) << tick;
  }
}

}  // namespace
}  // namespace hansa::blob::disk::bad_disk_test
