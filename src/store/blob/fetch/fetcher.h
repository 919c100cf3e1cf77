// Fetcher copies blobs from an origin (origin.h) into a local store, and lets clients read them while they arrive.
//
// All concurrent callers with the same key share one fetch, which continues even if they are cancelled. After a failed
// transfer, the next one resumes at the same offset. A blob is stored only if it matches its digest. Clients read
// through a Loader (loader.h).
//
// Operations fail with the errors of the origin, with ErrorCode::out_of_space or io if the local store is full or
// fails, and with ErrorCode::cancelled if the caller is cancelled or the node stops.
//
// Thread safety: may be used from the thread of any executor.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/io/scope.h"
#include "base/resource_budget.h"
#include "store/blob/fetch/in_flight_fetches.h"
#include "store/blob/fetch/origin.h"

namespace hansa::blob {

// The bytes for the buffers that are larger than transfer_buffer_size. Those of large_buffer_size get half of them.
inline constexpr std::size_t max_large_buffer_memory = 24 * MiB;
inline constexpr std::size_t large_buffer_size = 2 * MiB;

// The place where a Fetcher stores blobs. The methods behave like those of BlobStore, but need not make anything
// durable. The Fetcher calls StagedBlob::check_space() with the size of the blob before it appends. Thread-safe.
class FetchStore {
 public:
  virtual ~FetchStore() = default;
  virtual io::Task<bool> contains(oci::Digest digest) = 0;
  virtual io::Task<Result<std::shared_ptr<BlobReader>>> open(oci::Digest digest) = 0;
  // Returns an id for a staged blob. It is in use for as long as the pointer exists.
  virtual std::shared_ptr<const std::string> new_staged_id() = 0;
  virtual io::Task<Result<std::shared_ptr<StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) = 0;
  virtual io::Task<Result<std::shared_ptr<StagedReader>>> read_staged(std::string id) = 0;
  // Fails with ErrorCode::invalid if the content does not match the digest.
  virtual io::Task<Result<void>> finish(std::shared_ptr<StagedBlob> staged, oci::Digest digest) = 0;
  // Removes a staged blob. `staged` may be null.
  virtual io::Task<void> discard(std::shared_ptr<StagedBlob> staged, std::string id) = 0;
};

struct FetchRequest {
  FetchKey key;
  std::function<std::unique_ptr<BlobOrigin>()> make_origin;  // Is called only if this request starts a fetch.
  bool background = false;                                   // No client is waiting for this request.
  // Is called if a client waits and the local store fails. May be null. Returns a verified reader for all waiters.
  std::function<io::Task<Result<std::shared_ptr<BlobReader>>>(Error)> read_uncached = nullptr;
};

class Fetcher {
 public:
  // A transfer fails if no byte arrives for `stall_timeout`. A request that waits for a fetch is in `phase`.
  Fetcher(FetchStore& store, io::Duration stall_timeout, io::Phase phase = io::Phase::peer)
      : store_(store), stall_timeout_(stall_timeout), phase_(phase) {}

  // Sets the scope in which fetches run. Call it before the first fetch. Closing the scope cancels the fetches.
  void run(io::TaskScope& scope) { scope_ = &scope; }

  // Starts or joins a fetch, and waits for it.
  io::Task<Result<FetchResult>> join(FetchRequest request, WaitUntil until);
  // Starts a fetch unless one is running, and does not wait for it.
  void prefetch(FetchRequest request);

  const InFlightFetches& in_flight() const { return in_flight_; }

 private:
  struct Download;

  void start(FetchRequest request, std::string request_id = {});
  io::Task<void> run_fetch(FetchRequest request, std::string request_id);
  io::Task<Result<FetchResult>> store_or_buffer(const FetchRequest& request);
  io::Task<Result<void>> store(const FetchKey& key, BlobOrigin& origin, const io::Semaphore::Permit& permit);
  io::Task<Result<void>> transfer_with_retries(Download& download);
  io::Task<Result<void>> transfer(Download& download);
  io::Task<void> discard(Download& download);
  FetchStatus status_of(const Download& download) const;

  FetchStore& store_;
  const io::Duration stall_timeout_;
  const io::Phase phase_;
  InFlightFetches in_flight_;
  ResourceBudget large_buffers_{"large buffers for downloads", max_large_buffer_memory};
  io::TaskScope* scope_ = nullptr;
};

}  // namespace hansa::blob
