// InFlightFetches is the table of running fetches, with one entry per key. It lets any number of callers share one
// fetch.
//
// Thread safety: all methods are thread-safe. A waiter resumes on its own executor.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/io/wait.h"
#include "base/mutex.h"
#include "base/oci/digest.h"
#include "store/blob/fetch/partial_blob.h"
#include "store/blob/store.h"

namespace hansa::blob {

// Callers share a fetch if their keys are equal.
struct FetchKey {
  oci::Digest digest;
  // Separates fetches that must not stand in for each other, such as those from different buckets or with different
  // credentials.
  std::string domain = {};
  std::strong_ordering operator<=>(const FetchKey&) const = default;
};

// A read of the rest of a blob waits for a running transfer that is at most this many bytes before its start. That
// covers the parallel pieces of containerd, which asks for "bytes=N-" and closes the connection after one piece.
inline constexpr std::uint64_t max_lead_over_transfer = 64 * MiB;

// Where a waiter finds the blob. If both fields are null, the blob is in the local store.
struct FetchResult {
  std::shared_ptr<PartialBlob> partial;  // The blob is still arriving.
  std::shared_ptr<BlobReader> uncached;  // The blob is in memory, because the local store has failed.
};

enum class WaitUntil : std::uint8_t {
  first_bytes,  // The result is the partial blob, unless the fetch ends first.
  finished,     // The result is never a partial blob.
};

class InFlightFetches {
 public:
  using Waiter = io::Completion<Result<FetchResult>>;

  // Adds a waiter to the fetch of `key`. Returns true if there was no such fetch. The caller must then start it, and
  // call finish() when it ends.
  bool join(const FetchKey& key, bool background, WaitUntil until, const Waiter& waiter);
  // Works like join() for a background fetch that the caller does not wait for.
  bool add(const FetchKey& key);
  // Sets the blob that is being received. Null withdraws the previous one.
  void set_partial(const FetchKey& key, std::shared_ptr<PartialBlob> partial);
  // Passes the partial blob to the waiters for the first bytes. Call it only after a successful write. Until then the
  // disk may turn out to be full, and the clients could still share one transfer through memory.
  void note_bytes_written(const FetchKey& key);
  // Removes the fetch, ends its partial blob and passes `result` to the remaining waiters.
  void finish(const FetchKey& key, const Result<FetchResult>& result);

  // Returns true if a client has joined the fetch of `key`.
  bool is_urgent(const FetchKey& key) const;
  // Like is_urgent(), but returns false if all callers have left to read the partial blob.
  bool has_waiting_client(const FetchKey& key) const;
  // Returns null until the origin has responded.
  std::shared_ptr<PartialBlob> find_partial(const FetchKey& key) const;
  // Returns true if a fetch of `key` runs and is at most max_lead_over_transfer bytes before `offset`.
  bool will_soon_reach(const FetchKey& key, std::uint64_t offset) const;

 private:
  struct InFlightFetch {
    std::vector<Waiter> finish_waiters;
    std::vector<Waiter> first_bytes_waiters;
    std::shared_ptr<PartialBlob> partial;
    bool has_bytes = false;  // The local disk has accepted some bytes of `partial`.
    bool urgent = false;
  };

  mutable Mutex mutex_;
  std::map<FetchKey, InFlightFetch> fetches_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::blob
