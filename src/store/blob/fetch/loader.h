// Loader reads a blob that this node may not have stored yet (docs/design/blobs.md). It tries, in this order:
//
//   1. the stored copy, if the user trusts it
//   2. the running download with the same key, or a new one (fetcher.h)
//   3. memory, if the store is full or fails (pass_through.h)
//
// A reader that follows a download moves on to step 3 at its offset when the store fails, and every transfer
// outlasts an outage of its origin (origin_outage.h). Unverified bytes obey the rule in unverified.h. A user supplies
// its origins, and decides about access.
//
// Operations fail with the errors of the origins, with ErrorCode::out_of_space or io if the store fails and memory
// cannot serve the read, and with ErrorCode::cancelled.
//
// Thread safety: may be used from any executor. A reader serves one caller, on the executor that opened it. This object
// must outlive its readers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "store/blob/fetch/fetcher.h"
#include "store/blob/fetch/pass_through.h"

namespace hansa::blob {

// The responses that continue through memory at once after the store has failed. Further ones wait.
inline constexpr std::size_t max_continued_reads = 128;
// The size of the largest blob that is read into memory for all its clients, in bytes. Every manifest fits.
inline constexpr std::uint64_t max_uncached_size = 4 * MiB;
// The limit for all such blobs together, in bytes.
inline constexpr std::uint64_t max_uncached_memory = 64 * MiB;

enum class Trust : std::uint8_t {
  // Only a download with the key of the load counts. The digest may be a mere claim, or the stored file unreadable.
  own_download,
  stored_copy,  // Any stored file with the digest counts.
};

// Describes a transfer that has no file.
struct Passage {
  // The first bytes have come from elsewhere, so other nodes cannot read this transfer from its start.
  bool resumes = false;
  std::optional<std::uint64_t> size = std::nullopt;  // Of the blob, if the Loader knows it.
};

// One blob and its origins. The functions must own what they use, because a download or a reader may keep them.
struct Load {
  FetchKey key;
  Trust trust = Trust::own_download;
  // No client waits. With Trust::stored_copy, a new download then looks for a stored copy once more.
  bool background = false;
  // Returns the origin of a new download. It is null if the store is known to have no space.
  std::function<std::unique_ptr<BlobOrigin>()> origin_for_store = nullptr;
  // Returns the origin of a transfer through memory, whose admit() is not called. Null rules such transfers out.
  std::function<std::unique_ptr<BlobOrigin>(Passage)> origin_for_memory = nullptr;
  // Admits a new reader to memory, which keeps the handle. May be null.
  std::function<io::Task<Result<ResourceBudget::Handle>>()> admit_to_memory = nullptr;
  // Is called when open() cannot store the blob. May be null.
  std::function<void(const Error&)> on_unstored = nullptr;
  io::Duration max_read_time = max_passing_read_time;  // Of one read from memory, with all its attempts.
};

// What a caller reads.
struct Reading {
  // It reads forwards from `offset` and may reach the last byte, so it may start before the digest is verified.
  // Otherwise it reads anywhere, and waits for the whole blob.
  bool to_end = true;
  std::uint64_t offset = 0;
};

class Loader {
 public:
  using Opened = Result<std::shared_ptr<BlobReader>>;
  struct Options {
    io::Duration stall_timeout;         // A transfer fails if no byte arrives for this long.
    io::Phase phase = io::Phase::peer;  // Of a request that waits for a download.
    // If the store fails, the waiting clients share a blob of up to max_uncached_size in memory. Beyond
    // max_uncached_memory, they fail with ErrorCode::too_many.
    bool shares_small_blobs = false;
  };
  Loader(FetchStore& store, io::Clock& clock, Options options)
      : store_(store), clock_(clock), options_(options), fetcher_(store, options.stall_timeout, options.phase) {}

  // Sets the scope in which downloads run. Call it before the first one. Closing the scope cancels them.
  void run(io::TaskScope& scope) { fetcher_.run(scope); }

  // Takes all steps. Memory serves a new reader only if it reads from the first byte to the last.
  io::Task<Opened> open(Load load, Reading reading);

  // These are the single steps, for a user that has to decide something between them.

  // Fails with ErrorCode::not_found for Trust::own_download.
  io::Task<Opened> open_stored(oci::Digest digest, Trust trust);
  // Start or join the download. It continues if its callers are cancelled.
  io::Task<Result<FetchResult>> join(const Load& load, WaitUntil until);
  void prefetch(const Load& load);
  // Returns a reader for a caller that reads to the end. Fails with PartialBlob::failure() if the download has failed.
  io::Task<Opened> follow(Load load, std::shared_ptr<PartialBlob> partial);
  struct Passing {
    std::optional<BodyStart> start = std::nullopt;
    // Returns the offset after the last byte that the caller reads, given the size of the blob. Null means the size.
    std::function<Result<std::uint64_t>(std::uint64_t)> end_of = nullptr;
  };
  io::Task<Result<std::shared_ptr<PassThroughReader>>> pass(Load load, Passing passing);

  const InFlightFetches& in_flight() const { return fetcher_.in_flight(); }

 private:
  FetchRequest request_for(const Load& load);
  io::Task<Opened> download(const Load& load, WaitUntil until);
  io::Task<Opened> open_downloaded(oci::Digest digest);
  std::shared_ptr<ResumingBody> body_for(const Load& load, Passage passage);
  io::Task<Opened> read_into_memory(Load load, Error store_error);
  io::Task<Opened> continue_in_memory(Load load, BodyStart start);

  FetchStore& store_;
  io::Clock& clock_;
  const Options options_;
  Fetcher fetcher_;
  ResourceBudget memory_{"blobs buffered in memory while the disk is full", max_uncached_memory};
  io::Semaphore continued_{"continuing responses after a failure of the disk", max_continued_reads};
};

}  // namespace hansa::blob
