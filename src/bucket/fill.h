// A Fill copies one blob into the cache, and lets any number of readers follow it. It fetches the segments that readers
// wait for first, by parallel requests. The rest arrives in order: from another node of its chain, or by parallel
// requests to the bucket if it is the head. It continues when its readers are gone. Fills is the table of the running
// ones. Private to this module. Thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/io/semaphore.h"
#include "base/io/wakeup.h"
#include "bucket/origin.h"
#include "store/blob/cache/cache.h"
#include "store/blob/chain/receiver.h"
#include "store/blob/fetch/size_queues.h"

namespace hansa::bucket {

// The fills of one size class that have a file. Further ones wait, and their readers with them.
inline constexpr std::size_t max_open_fills = 256;
// The open fills of one size class take turns for this many streams, one segment at a time.
inline constexpr std::size_t max_first_streams = 32;
// How long a fill waits for the space in the cache that other fills occupy. Its readers then bypass the cache.
inline constexpr io::Duration max_fill_space_wait = std::chrono::minutes(1);
inline constexpr std::size_t max_streams_per_fill = 16;
// All fills share these for their further streams. A stream needs about 0.6 MiB of memory.
inline constexpr std::size_t max_shared_streams = 64;
// Parallel requests can be faster than the hash. A reader of the whole blob may begin a read only so many bytes ahead
// of the hash, because the reader would otherwise wait for all the difference before its last bytes.
inline constexpr std::uint64_t max_lead_over_hash = 4 * MiB;
// The next node of a chain reads in order, so a head reads only as many segments at once as arrive within this time.
inline constexpr io::Duration max_time_in_flight_for_chain = std::chrono::seconds(2);

// What fills wait for.
class FillQueues {
 public:
  // Manifests and uploads do not wait for space, so an eighth of the cache is left to them.
  explicit FillQueues(std::uint64_t cache_bytes) : capacity_(cache_bytes - cache_bytes / 8) {}

  // Waits until a blob fits into the cache beside the other fills, but at most for max_fill_space_wait. The caller must
  // call return_space() afterwards.
  io::Task<void> take_space(std::uint64_t size);
  void return_space(std::uint64_t size);

  blob::SizeQueues files{"fills of the cache", max_open_fills};
  blob::SizeQueues first_streams{"requests to the bucket", max_first_streams};

 private:
  io::Task<Result<void>> take_free_space(std::uint64_t size);

  const std::uint64_t capacity_;
  Mutex mutex_;
  std::uint64_t taken_ HANSA_GUARDED_BY(mutex_) = 0;
  io::Condition returned_{mutex_, "space in the cache"};
};

// The methods fail like ObjectSource, with ErrorCode::invalid if the content does not match the digest, and with
// ErrorCode::out_of_space or io if the cache fails.
class Fill final : public StreamingReader, public std::enable_shared_from_this<Fill> {
 public:
  Fill(Environment& environment, blob::Cache& cache, std::shared_ptr<Origin> origin);

  const std::shared_ptr<Origin>& origin() const { return origin_; }
  // Has `spans` fetched before the rest of the blob.
  void prefer(const std::vector<Span>& spans);
  // Waits for the byte at `offset`, and returns it with those after it that have arrived. They are NOT verified.
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  // Returns true if the fill is at most blob::max_lead_over_transfer bytes before `offset`.
  bool will_soon_reach(std::uint64_t offset) const;
  // Waits until the byte at `offset` has arrived, or the fill has ended. Fails only with ErrorCode::cancelled.
  io::Task<Result<void>> await_written(std::uint64_t offset);
  // Waits until the first `count` bytes are hashed, or the fill has ended.
  io::Task<Result<void>> await_hashed(std::uint64_t count);
  // Waits until the blob has matched its digest and is in the cache.
  io::Task<Result<void>> await_end();
  bool has_failed() const;
  // Returns the result of Origin::report_damage(), if the fill has failed because the bucket's object is damaged.
  std::optional<Result<Object>> replacement() const;

  // Performs the fill. Call it once. `shared_streams` has max_shared_streams permits.
  io::Task<void> run(FillQueues& queues, io::Semaphore& shared_streams);

 private:
  struct Segment {
    std::uint32_t written = 0;  // Bytes from its start.
    std::uint32_t sum = 0;      // Their CRC32C.
    bool preferred = false;
    bool claimed = false;
  };

  class ForwardedBody;

  // The chain, in fill_chain.cc.
  io::Task<void> follow_chain(const io::Semaphore::Permit& place);
  io::Task<Result<void>> copy_from_chain(io::ByteSource& body, std::size_t& index, const io::Semaphore::Permit& place);
  io::Task<Result<std::size_t>> lead_chain();
  void offer_to_chain();
  bool is_due_at_bucket(std::size_t index) const HANSA_REQUIRES(mutex_);

  std::optional<std::size_t> claim();
  std::optional<std::size_t> claim_in_order() HANSA_REQUIRES(mutex_);
  void release(std::size_t index) HANSA_REQUIRES(mutex_);
  std::uint64_t available(std::uint64_t offset) const HANSA_REQUIRES(mutex_);
  io::Task<void> end(Result<void> outcome);
  Result<void> check_read_back(std::uint64_t end, std::uint32_t sum);
  io::Task<void> fetch_segments(io::Semaphore& streams, const io::Semaphore::Permit& place);
  Span rest_of(std::size_t index) const;
  io::Task<Result<void>> fetch_segment(std::size_t index, io::ByteSource& source, const io::Semaphore::Permit& place,
                                       bool from_chain);
  io::Task<Result<void>> create_file();
  io::Task<Result<std::size_t>> read_when_written(std::uint64_t offset, Bytes out);
  io::Task<Result<void>> verify_and_install();

  Environment& environment_;
  blob::Cache& cache_;
  const std::shared_ptr<Origin> origin_;
  std::shared_ptr<chain::Receiver> receiver_;  // Null if this node is alone.
  blob::Cache::NewFile file_;
  io::Semaphore creating_{"creating a file in the cache", 1};
  bool ending_ = false;
  std::optional<Result<void>> created_;
  std::unique_ptr<io::File> readable_;  // Set before any segment has a byte.

  mutable Mutex mutex_;
  std::vector<Segment> segments_ HANSA_GUARDED_BY(mutex_);
  // The segments that readers wait for, and those that they will need. Some may be claimed already.
  std::deque<std::size_t> awaited_ HANSA_GUARDED_BY(mutex_);
  std::deque<std::size_t> preferred_ HANSA_GUARDED_BY(mutex_);
  std::size_t next_in_order_ HANSA_GUARDED_BY(mutex_) = 0;
  bool leads_ HANSA_GUARDED_BY(mutex_) = false;                // The segments in order come from the bucket.
  std::size_t streams_in_order_ HANSA_GUARDED_BY(mutex_) = 0;  // Those that read such a segment.
  bool forwards_ HANSA_GUARDED_BY(mutex_) = false;             // Another node has read from this fill.
  std::uint64_t written_ HANSA_GUARDED_BY(mutex_) = 0;
  io::MonotonicTime first_written_at_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t hashed_ HANSA_GUARDED_BY(mutex_) = 0;
  std::optional<Result<void>> outcome_ HANSA_GUARDED_BY(mutex_);
  std::optional<Result<Object>> replacement_ HANSA_GUARDED_BY(mutex_);
  io::Condition progressed_{mutex_, "more bytes of a blob"};
};

class Fills {
 public:
  Fills(Environment& environment, blob::Cache& cache) : environment_(environment), cache_(cache) {}

  std::shared_ptr<Fill> find(const Object& object) const;  // Returns null if the blob is not being filled.
  // Starts a fill that fetches `first` before the rest, or returns the one that runs for this blob.
  std::shared_ptr<Fill> start(std::shared_ptr<Origin> origin, const std::vector<Span>& first);

 private:
  io::Task<void> run(std::shared_ptr<Fill> fill);

  Environment& environment_;
  blob::Cache& cache_;
  // A fill that waits for a peer's fill must hold nothing that the fills for other nodes need (T8, T9).
  FillQueues independent_{environment_.options.cache.max_bytes};
  FillQueues behind_peers_{environment_.options.cache.max_bytes};
  io::Semaphore shared_streams_{"parallel requests to the bucket", max_shared_streams};
  mutable Mutex mutex_;
  std::map<blob::FetchKey, std::shared_ptr<Fill>> running_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::bucket
