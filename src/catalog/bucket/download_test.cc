#include "catalog/bucket/testing/fixture.h"
#include "catalog/bucket/verify.h"

namespace hansa::bucket::testing {
namespace {

constexpr std::size_t layer_size = 2 * MiB + 123;

class BucketDownload : public Fixture {
 protected:
  BucketDownload() {
    store.wrap_body = [this](auto body) { return std::make_shared<SlowSource>(std::move(body), break_after); };
  }
  // Stores a blob of several parts, which does not enter the cache.
  Object stored(const std::string& bytes) {
    Object result = run(push(bytes)).value();
    store.requests.clear();
    return result;
  }
  void flip(const std::string& key, std::size_t offset) {
    std::string bytes = *store.objects.at(key);
    bytes[offset] ^= 1;
    store.objects[key] = io::share_bytes(std::move(bytes));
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
  EXPECT_EQ(store.requests["get"], 1U);
  restart();
  EXPECT_TRUE(pulls(object, text));
  EXPECT_TRUE(pulls(object, text, 70'000, 10));
  EXPECT_EQ(store.requests["get"], 1U);
  EXPECT_EQ(storage->stats().cache_hits, 2U);
  EXPECT_EQ(disk.calls(sim::Call::sync), 0U);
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
  EXPECT_EQ(store.requests["get"], 5U);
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

TEST_P(BucketDownloadAnyCache, WrongBytesAreNotCompletedFromAReplacement) {
  replacement = stored(text);
  flip(object.key, 100);
  EXPECT_TRUE(pull(object).error);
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
  for (const Pulled& pulled : pull_concurrently(MiB, 10)) EXPECT_EQ(pulled.bytes, text.substr(MiB, 10));
  EXPECT_LT(storage->stats().downloaded_bytes, 3 * layer_size);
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
  for (const CacheOptions limit : {CacheOptions{.max_bytes = 250'000}, CacheOptions{.max_files = 2}}) {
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
}  // namespace hansa::bucket::testing
