#include "bucket/downloader.h"
#include "bucket/prefetcher.h"
#include "bucket/read_plan.h"
#include "bucket/testing/fixture.h"
#include "bucket/verify.h"
#include "store/blob/cache/cache.h"
#include "store/blob/fetch/transfer.h"

namespace hansa::bucket::testing::download_test {
namespace {

constexpr std::size_t layer_size = 2 * MiB + 123;

class BucketDownload : public Fixture {
 protected:
  BucketDownload() {
    store.wrap_body = [this](auto body) { return std::make_shared<SlowSource>(std::move(body), break_after); };
  }
  // A blob of up to one part also enters the cache.
  Object stored(const std::string& bytes) {
    return bytes.size() > options.upload.part_size ? push_elsewhere(bytes) : run(push(bytes)).value();
  }
  void set_cache_size(std::uint64_t bytes) {
    options.cache.max_bytes = bytes;
    restart();
  }
  bool pulls(const Object& from, const std::string& bytes, std::uint64_t offset = 0, std::uint64_t length = to_end) {
    const Pulled pulled = pull(from, offset, length);
    return !pulled.error && pulled.bytes == bytes.substr(offset, length);
  }
  std::vector<Pulled> pull_concurrently(std::uint64_t offset, std::uint64_t length) {
    std::vector<Pulled> results(5);
    io::TaskScope clients(executor);
    for (Pulled& pulled : results) clients.spawn("pull", pull_into(&pulled, object, offset, length));
    run(clients.join());
    return results;
  }
  // Lets `readers` clients pull each of `blobs` new blobs at once, and returns the number of failed pulls.
  std::ptrdiff_t failures_of_fleet(std::size_t blobs, std::size_t size, std::size_t readers) {
    std::vector<Object> objects;
    for (std::size_t i = 0; i < blobs; ++i) objects.push_back(push_elsewhere(content(size, i + 2)));
    store.before = [](std::string, std::string) { return io::sleep_for(std::chrono::seconds(2)); };
    std::vector<Pulled> results(blobs * readers);
    io::TaskScope clients(executor);
    for (std::size_t i = 0; i < results.size(); ++i) {
      clients.spawn("pull", pull_into(&results[i], objects[i % blobs], 0, to_end));
    }
    run(clients.join());
    return std::ranges::count_if(results, [](const Pulled& pulled) { return pulled.error.has_value(); });
  }
  std::string cached_file() { return "/cache/blobs/" + disk.list("/cache/blobs")->at(0).name; }

  std::uint64_t break_after = to_end;
  const std::string text = content(layer_size);
  Object object = stored(text);
};

// Runs with a cache and without one.
class BucketDownloadAnyCache : public BucketDownload, public ::testing::WithParamInterface<std::uint64_t> {
 protected:
  BucketDownloadAnyCache() { set_cache_size(GetParam()); }
};
INSTANTIATE_TEST_SUITE_P(CacheSize, BucketDownloadAnyCache, ::testing::Values(0, GiB));

TEST_F(BucketDownload, ConcurrentPullsShareOneFetchAndLaterOnesNeedNoBucket) {
  for (const Pulled& pulled : pull_concurrently(0, to_end)) EXPECT_TRUE(pulled.bytes == text);
  EXPECT_EQ(store.requests["get"], 2U);
  restart();
  EXPECT_TRUE(pulls(object, text));
  EXPECT_TRUE(pulls(object, text, 70'000, 10));
  EXPECT_EQ(store.requests["get"], 2U);
  EXPECT_EQ(storage->stats().cache_hits, 2U);
  EXPECT_EQ(disk.calls(sim::Call::sync), 0U);
}

TEST_F(BucketDownload, ReadersShareFillsThatWaitForTheirTurn) {
  constexpr std::size_t blobs = max_open_fills + 50;
  EXPECT_EQ(failures_of_fleet(blobs, 1000, 2), 0);
  EXPECT_EQ(storage->stats().downloaded_bytes, blobs * 1000);
}

TEST_F(BucketDownload, FillsWaitForSpaceInASmallCache) {
  set_cache_size(3 * layer_size);
  EXPECT_EQ(failures_of_fleet(6, layer_size, 2), 0);
  EXPECT_EQ(storage->stats().downloaded_bytes, 6 * layer_size);
}

TEST_F(BucketDownload, ReadsWithoutTheCacheWaitForTheirTurn) {
  set_cache_size(0);
  EXPECT_EQ(failures_of_fleet(1, MiB, 2 * max_direct_small_reads + 1), 0);
}

TEST_F(BucketDownload, StalledReadersDelayOnlyBlobsOfTheirSize) {
  set_cache_size(0);
  const Object small = stored(content(100'000));
  std::vector<std::shared_ptr<blob::BlobReader>> stalled;
  while (stalled.size() < max_direct_small_reads) stalled.push_back(run(storage->open(small)).value());
  EXPECT_TRUE(pulls(stored("manifest"), "manifest"));
  EXPECT_TRUE(pulls(object, text));
  EXPECT_EQ(pull(small).error, ErrorCode::too_many) << "the queue is stuck";
  stalled.pop_back();
  EXPECT_FALSE(pull(small).error);
}

TEST_F(BucketDownload, ClientThatStopsReadingLeavesPlacesToOthers) {
  set_cache_size(0);
  const Object small = stored(content(100'000));
  std::vector<std::shared_ptr<blob::BlobReader>> stalled;
  while (auto reader =
             run(io::with_deadline(std::chrono::seconds(5), storage->open(small, 0, to_end, {}, "stalled")))) {
    stalled.push_back(*std::move(reader));
  }
  EXPECT_TRUE(run(storage->open(small, 0, to_end, {}, "other")));
}

TEST_F(BucketDownload, AnyNumberOfRangesFollowsOneFill) {
  store.before = [](std::string, std::string) { return io::sleep_for(std::chrono::seconds(2)); };
  std::vector<Pulled> results(300);
  io::TaskScope clients(executor);
  Pulled whole;
  clients.spawn("pull", pull_into(&whole, object, 0, to_end));
  world.run_for(std::chrono::seconds(1));
  for (Pulled& pulled : results) clients.spawn("pull", pull_into(&pulled, object, 65'530, 10));
  run(clients.join());
  EXPECT_EQ(std::ranges::count(results, text.substr(65'530, 10), &Pulled::bytes), std::ssize(results));
  EXPECT_EQ(storage->stats().downloaded_bytes, layer_size);
}

TEST_F(BucketDownload, ClientReadsWhileTheFillRuns) {
  const auto reader = run(storage->open(object)).value();
  std::byte first{};
  EXPECT_EQ(run(reader->read(0, Bytes(&first, 1))).value(), 1U);
  EXPECT_LT(storage->stats().downloaded_bytes, layer_size / 2);
}

TEST_P(BucketDownloadAnyCache, BrokenTransferIsResumedWithARange) {
  break_after = 500'000;
  EXPECT_TRUE(pulls(object, text));
  EXPECT_EQ(storage->stats().downloaded_bytes, layer_size);
  EXPECT_EQ(store.requests["get"], 6U);
}

TEST_P(BucketDownloadAnyCache, OutageIsUnavailableAndMarksNothing) {
  break_after = 0;
  EXPECT_EQ(pull(object).error, ErrorCode::unavailable);
  store.before = failing("get");
  EXPECT_EQ(pull(object).error, ErrorCode::unavailable);
  EXPECT_EQ(pull(object, 5, 5).error, ErrorCode::unavailable);
  EXPECT_TRUE(reported.empty());
}

TEST_P(BucketDownloadAnyCache, CorruptObjectIsNeverServedCompletely) {
  flip(object.key, 100);
  const Pulled pulled = pull(object);
  world.run_until_idle();
  EXPECT_TRUE(pulled.error);
  EXPECT_LT(pulled.bytes.size(), layer_size);
  EXPECT_EQ(reported, std::vector{object.key});
  EXPECT_FALSE(storage->is_cached(object.digest));
  EXPECT_TRUE(disk.list("/cache/tmp")->empty());
}

TEST_P(BucketDownloadAnyCache, CorruptObjectIsReportedWhereverItEnds) {
  for (const std::size_t size : {2 * MiB, 2 * MiB + 200 * KiB}) {
    const Object other = stored(content(size));
    flip(other.key, 100);
    reported.clear();
    EXPECT_EQ(pull(other).error, ErrorCode::corrupt);
    EXPECT_EQ(reported, std::vector{other.key});
  }
}

TEST_F(BucketDownload, FillReportsDamageThatNoClientReads) {
  flip(object.key, layer_size - 1);
  EXPECT_TRUE(pulls(object, text, 0, 600 * KiB));
  world.run_until_idle();
  EXPECT_EQ(reported, std::vector{object.key});
}

TEST_F(BucketDownload, FaultOfTheCacheDiskDuringAFillIsNotBlamedOnTheBucket) {
  // The second segment is complete long before the first, and is hashed after it.
  const auto reader = run(storage->open(object, 2 * MiB - MiB / 2, MiB)).value();
  disk.flip("/cache/tmp/" + disk.list("/cache/tmp")->at(0).name, 2 * MiB + 1);
  world.run_until_idle();
  EXPECT_TRUE(reported.empty());
  EXPECT_FALSE(storage->is_cached(object.digest));
  EXPECT_TRUE(pulls(object, text));
}

TEST_P(BucketDownloadAnyCache, WrongBytesAreNotCompletedFromAReplacement) {
  replacement = stored(text);
  flip(object.key, 100);
  EXPECT_EQ(pull(object).error, ErrorCode::corrupt) << "the client must not resume";
}

TEST_P(BucketDownloadAnyCache, MissingOrTruncatedObjectIsReportedBeforeTheFirstByte) {
  store.objects[object.key] = io::share_bytes(text.substr(1));
  EXPECT_EQ(run(storage->open(object)).error().code, ErrorCode::corrupt);
  store.objects.erase(object.key);
  EXPECT_EQ(run(storage->open(object)).error().code, ErrorCode::corrupt);
  EXPECT_EQ(run(storage->open(object, 5, 5)).error().code, ErrorCode::corrupt);
  EXPECT_EQ(storage->stats().damaged_objects, 3U);
}

TEST_P(BucketDownloadAnyCache, ReadContinuesFromTheObjectThatReplacedItsKey) {
  replacement = stored(text);
  store.objects.erase(object.key);
  EXPECT_TRUE(pulls(object, text, 5, 5));
  EXPECT_TRUE(pulls(object, text));
  EXPECT_EQ(storage->stats().damaged_objects, 0U);
}

TEST_P(BucketDownloadAnyCache, RangeReadsOnlyItsChunksAndVerifiesThem) {
  flip(object.key, 200'000);
  EXPECT_TRUE(pulls(object, text, 65'530, 10));
  EXPECT_EQ(storage->stats().downloaded_bytes, 2 * blob::chunk_size);
  EXPECT_TRUE(pulls(object, text, layer_size - 51));
  EXPECT_EQ(pull(object, 200'001, 1).error, ErrorCode::corrupt);
  EXPECT_EQ(reported, std::vector{object.key});
}

TEST_P(BucketDownloadAnyCache, UnannouncedRangeIsVerifiedToo) {
  flip(object.key, 200'000);
  for (const std::uint64_t length : {to_end, std::uint64_t{0}}) {
    const auto reader = run(storage->open(object, 0, length)).value();
    std::byte one{};
    EXPECT_FALSE(run(reader->read(200'000, Bytes(&one, 1))));
  }
}

TEST_P(BucketDownloadAnyCache, AdoptedObjectIsHashedOnceBeforeARangeIsServed) {
  object.checksums.clear();
  flip(object.key, 100);
  EXPECT_EQ(pull(object, MiB, 10).error, ErrorCode::corrupt);
  flip(object.key, 100);
  const std::uint64_t before = storage->stats().downloaded_bytes;
  for (const Pulled& pulled : pull_concurrently(MiB, 10)) EXPECT_EQ(pulled.bytes, text.substr(MiB, 10));
  EXPECT_LT(storage->stats().downloaded_bytes - before, layer_size + MiB);
}

TEST_P(BucketDownloadAnyCache, SmallBlobIsVerifiedBeforeItsFirstByte) {
  const std::string small = content(300'000);
  const Object other = stored(small);
  flip(other.key, 299'999);
  EXPECT_EQ(run(storage->open(other)).error().code, ErrorCode::corrupt);
  flip(other.key, 299'999);
  EXPECT_TRUE(pulls(other, small, 10, 10));
}

TEST_F(BucketDownload, LargeRangeFillsTheCacheInTheBackground) {
  EXPECT_TRUE(pulls(object, text, 100));
  world.run_until_idle();
  EXPECT_TRUE(storage->is_cached(object.digest));
}

TEST_P(BucketDownloadAnyCache, LargeBlobIsReadOverManyConnections) {
  const std::string large = content(16 * MiB);
  const Object other = stored(large);
  store.before = [](std::string, std::string) { return io::sleep_for(std::chrono::milliseconds(25)); };
  const auto reader = run(storage->open(other)).value();
  EXPECT_EQ(store.requests["get"], 8U) << "all are sent before the first byte arrives";
  Pulled pulled;
  for (std::vector<std::byte> buffer(MiB); pulled.bytes.size() < large.size();) {
    pulled.bytes += as_text(Bytes(buffer).first(run(reader->read(pulled.bytes.size(), buffer)).value()));
  }
  EXPECT_TRUE(pulled.bytes == large);
  EXPECT_EQ(storage->stats().downloaded_bytes, large.size());
}

TEST_F(BucketDownload, ParallelRangesAndAWholePullShareOneFill) {
  const std::string large = content(8 * MiB);
  const Object other = stored(large);
  std::vector<Pulled> results(9);
  io::TaskScope clients(executor);
  for (std::size_t i = 0; i < 8; ++i) clients.spawn("pull", pull_into(&results[i], other, i * MiB, MiB));
  clients.spawn("pull", pull_into(&results[8], other, 0, to_end));
  run(clients.join());
  for (std::size_t i = 0; i < 8; ++i) EXPECT_TRUE(results[i].bytes == large.substr(i * MiB, MiB)) << i;
  EXPECT_TRUE(results[8].bytes == large);
  EXPECT_EQ(storage->stats().downloaded_bytes, large.size());
}

TEST_F(BucketDownload, RangeAtTheEndDoesNotWaitForTheRestOfAFill) {
  const std::string large = content(48 * MiB);
  const Object other = stored(large);
  EXPECT_TRUE(pulls(other, large, 46 * MiB, 2 * MiB));
  EXPECT_LT(storage->stats().downloaded_bytes, 40 * MiB);
}

TEST_F(BucketDownload, SmallRangesFillTheCacheOnlyOnceTheyAddUp) {
  EXPECT_TRUE(pulls(object, text, 0, 2));
  world.run_until_idle();
  EXPECT_FALSE(storage->is_cached(object.digest));
  for (std::uint64_t at = 0; at < MiB; at += 128 * KiB) EXPECT_TRUE(pulls(object, text, at, 128 * KiB));
  world.run_until_idle();
  EXPECT_TRUE(storage->is_cached(object.digest));
}

TEST_F(BucketDownload, DamagedRangeOfAFillIsNeverReturned) {
  flip(object.key, 700'000);
  const Pulled pulled = pull(object, 100, MiB);
  EXPECT_EQ(pulled.error, ErrorCode::corrupt);
  EXPECT_TRUE(text.substr(100).starts_with(pulled.bytes));
  EXPECT_EQ(reported, std::vector{object.key});
}

TEST_F(BucketDownload, AnnouncedRangesAreRequestedTogether) {
  set_cache_size(0);
  const std::string large = content(8 * MiB);
  const Object other = stored(large);
  std::vector<Span> further;
  for (std::uint64_t at = 15; at > 0; --at) further.push_back({.offset = at * 512 * KiB, .end = at * 512 * KiB + 10});
  const auto reader = run(storage->open(other, 5, 10, further)).value();
  EXPECT_EQ(store.requests["get"], 16U);
  for (const Span span : further) {
    std::array<std::byte, 10> bytes{};
    ASSERT_EQ(run(reader->read(span.offset, bytes)).value(), 10U);
    EXPECT_EQ(as_text(bytes), large.substr(span.offset, 10));
  }
  EXPECT_EQ(store.requests["get"], 16U);
}

TEST_F(BucketDownload, ReadsContinueOnOneConnectionWhenStalledClientsHoldAllMemory) {
  set_cache_size(0);
  const std::string large = content(16 * MiB);
  const Object other = stored(large);
  std::vector<std::shared_ptr<blob::BlobReader>> stalled;
  for (int count = 0; count < 6; ++count) stalled.push_back(run(storage->open(other)).value());
  world.run_until_idle();
  EXPECT_LE(storage->stats().downloaded_bytes, max_prefetch_memory);
  EXPECT_TRUE(pulls(other, large));
  EXPECT_TRUE(pulls(other, large, 100'000, 5 * MiB));
}

TEST(ReadPlan, RequestsHaveWholeChunksAndJoinNearSpans) {
  constexpr std::uint64_t chunk = blob::chunk_size;
  constexpr std::uint64_t size = 5 * MiB + 1;
  using Spans = std::vector<Span>;
  EXPECT_EQ(plan_requests({{1, 2}, {3 * chunk, 3 * chunk + 1}, {MiB, MiB + 1}, {7, 8}}, size),
            (Spans{{0, 4 * chunk}, {MiB, MiB + chunk}, {0, chunk}}));
  EXPECT_EQ(plan_requests({{MiB, to_end}}, size), (Spans{{MiB, 3 * MiB}, {3 * MiB, 5 * MiB}, {5 * MiB, size}}));
  EXPECT_EQ(plan_requests({{9, 9}, {size, to_end}}, size), Spans{});
}

TEST_F(BucketDownload, LargeObjectHasSeparateChecksumsThatAScrubRestores) {
  const std::string large = content(8 * MiB + 1);
  const Object other = stored(large);
  ASSERT_TRUE(has_checksums_object(other.checksums));
  const std::string sums = *store.objects.at(checksums_key(other.key));
  EXPECT_TRUE(pulls(other, large, 5 * MiB, 10));
  EXPECT_EQ(storage->stats().downloaded_bytes, blob::chunk_size);

  set_cache_size(0);
  flip(checksums_key(other.key), 20);
  EXPECT_TRUE(pulls(other, large, 5 * MiB, 10));
  EXPECT_TRUE(reported.empty());
  EXPECT_TRUE(run(verify_object(store, other)));
  EXPECT_TRUE(*store.objects.at(checksums_key(other.key)) == sums);
  run(storage->discard(other));
  EXPECT_EQ(store.objects.size(), 1U);
}

TEST_F(BucketDownload, ScrubDistinguishesDamageFromAnOutage) {
  store.before = failing("get", 1);
  EXPECT_EQ(run(verify_object(store, object)).error().code, ErrorCode::unavailable);
  EXPECT_TRUE(run(verify_object(store, object)));
  flip(object.key, layer_size - 1);
  EXPECT_EQ(run(verify_object(store, object)).error().code, ErrorCode::corrupt);
  store.objects.clear();
  EXPECT_EQ(run(verify_object(store, object)).error().code, ErrorCode::not_found);
}

// ---- the cache --------------------------------------------------------------------------------------------------

TEST_F(BucketDownload, CacheEvictsTheLeastRecentlyUsedBlob) {
  for (const CacheOptions& limit : {CacheOptions{.max_bytes = 250'000}, CacheOptions{.max_files = 2}}) {
    set_cache_size(0);
    options.cache = limit;
    restart();
    const Object first = stored(content(100'000, 1));
    const Object second = stored(content(100'000, 2));
    EXPECT_TRUE(run(storage->read(first)));
    const Object third = stored(content(100'000, 3));
    EXPECT_TRUE(storage->is_cached(first.digest) && storage->is_cached(third.digest));
    EXPECT_FALSE(storage->is_cached(second.digest));
    EXPECT_EQ(disk.list("/cache/blobs")->size(), 2U);
    EXPECT_EQ(storage->stats().cache_evictions, 1U);
  }
}

TEST_F(BucketDownload, FastClientDoesNotWaitForMostOfTheHashBeforeItsLastBytes) {
  const Object large = stored(std::string(32 * MiB, 'l'));
  store.wrap_body = [](auto body) { return body; };
  disk.set_delay(std::chrono::milliseconds(10), std::chrono::milliseconds(10));
  const auto reader = run(storage->open(large)).value();
  std::vector<std::byte> buffer(2 * MiB);
  std::uint64_t at = 0;
  while (at < large.size - blob::withheld_tail) at += run(reader->read(at, buffer)).value();
  const std::uint64_t before = disk.calls(sim::Call::read);
  ASSERT_TRUE(run(reader->read(at, buffer)));
  EXPECT_LE(disk.calls(sim::Call::read) - before, 8 * MiB / blob::transfer_buffer_size);
}

TEST_F(BucketDownload, LargeFileRemovesWhatItEvictsOnlyAsItIsWritten) {
  blob::Cache cache({disk, clock, random, log}, "/full", {.max_bytes = 25 * MiB});
  run(cache.load());
  for (const char filler : {'a', 'b', 'c'}) {
    const std::string old(8 * MiB, filler);
    run(cache.put(digest_of(old), io::share_bytes(old), blob::disk::ChunkSums(old.size() / blob::chunk_size)));
  }
  blob::Cache::NewFile file(cache);
  ASSERT_TRUE(file.reserve(24 * MiB));
  ASSERT_TRUE(file.write(0, as_bytes(std::string(blob::max_eviction_lag, 'n'))));
  EXPECT_EQ(disk.list("/full/blobs")->size(), 3U);
  ASSERT_TRUE(file.write(blob::max_eviction_lag, as_bytes(std::string("n"))));
  EXPECT_EQ(disk.list("/full/blobs")->size(), 2U);
  file.remove();
  EXPECT_EQ(disk.list("/full/blobs")->size(), 0U);
}

TEST_F(BucketDownload, CacheShrinksToKeepDiskSpaceFree) {
  disk.set_capacity(MiB);
  for (std::uint64_t seed = 1; seed <= 12; ++seed) stored(content(100'000, seed));
  EXPECT_GE(disk.space("/cache")->available, MiB / 4);
  EXPECT_EQ(storage->stats().cache_errors, 0U);
  EXPECT_TRUE(pulls(object, text)) << "a blob that is larger than the disk is streamed";
  EXPECT_GT(storage->stats().cache_files, 0U);
}

TEST_F(BucketDownload, MissDuringAnOutageEvictsNothing) {
  set_cache_size(layer_size + 50'000);
  const Object cached = stored(content(100'000));
  store.before = failing("get");
  EXPECT_EQ(pull(object).error, ErrorCode::unavailable);
  EXPECT_TRUE(pulls(cached, content(100'000)));
}

TEST_F(BucketDownload, CorruptCachedFileIsReplacedWithoutFailingThePull) {
  for (const std::size_t offset : {std::size_t{0}, layer_size - 1, layer_size + 20}) {
    ASSERT_TRUE(pulls(object, text));
    disk.flip(cached_file(), offset);
    restart();
    EXPECT_TRUE(pulls(object, text)) << offset;
    EXPECT_EQ(storage->stats().cache_errors, 1U);
  }
  EXPECT_TRUE(reported.empty());
}

TEST_F(BucketDownload, PullSucceedsAfterAPowerFailure) {
  for (int round = 0; round < 4; ++round) {
    ASSERT_TRUE(pulls(object, text));
    stop();
    ASSERT_TRUE(disk.sync_directory("/cache/blobs"));
    disk.crash();
    restart();
  }
}

TEST_F(BucketDownload, NoDiskFailureFailsAPull) {
  for (const sim::Call call : {sim::Call::open, sim::Call::write, sim::Call::read, sim::Call::rename, sim::Call::any}) {
    for (const std::uint64_t nth : {1U, 2U, 9U}) {
      set_cache_size(0);
      set_cache_size(GiB);
      disk.fail({.call = call, .nth = nth, .permanent = true});
      EXPECT_TRUE(pulls(object, text) && pulls(object, text)) << static_cast<int>(call) << " " << nth;
      disk.clear_faults();
    }
  }
  EXPECT_TRUE(reported.empty());
}

TEST_F(BucketDownload, CacheRecoversFromTheLossOfItsDirectories) {
  ASSERT_TRUE(disk.remove("/cache/blobs") && disk.remove("/cache/tmp"));
  EXPECT_TRUE(pulls(object, text));
  EXPECT_TRUE(storage->is_cached(object.digest));
}

}  // namespace
}  // namespace hansa::bucket::testing::download_test
