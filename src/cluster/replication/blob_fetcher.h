// BlobFetcher copies a blob that this node lacks from a peer into the local store. It supplies the other members
// as the origin of a blob::Loader.
//
// All concurrent callers for one digest share one fetch, which continues even if they are cancelled. A large blob comes
// from a chain (member_chains.h). Otherwise a fetch tries one peer after another, and resumes at the offset where the
// previous peer failed. If the local disk fails, clients get the blob through memory from a peer that has all of it.
//
// All three operations fail with:
//   ErrorCode::unavailable        if no peer can supply the blob now (Subject::blob)
//   ErrorCode::out_of_space, io   if the local disk is full or fails
//   ErrorCode::too_many           if the queue of fetches is stuck, or memory has no place for the blob
//   ErrorCode::cancelled          if the caller is cancelled or the node stops
//
// Thread safety: may be used from the thread of any executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/io/rate_limiter.h"
#include "base/io/scope.h"
#include "base/io/semaphore.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/member_chains.h"
#include "cluster/replication/peer_selector.h"
#include "cluster/replication/replication_options.h"
#include "cluster/replication/small_blobs.h"
#include "cluster/replication/staging_registry.h"
#include "store/blob/fetch/loader.h"

namespace hansa::cluster {

// The limit on new readers that get a blob through memory because the disk is full.
inline constexpr std::uint64_t max_pass_through_streams = 16;

// StagingFetchStore lets a blob::Fetcher write into this node's blob store. It registers the staged files, so that the
// cleanup of abandoned ones skips them. Thread-safe.
class StagingFetchStore final : public blob::FetchStore {
 public:
  StagingFetchStore(const ReplicationPorts& ports, StagingRegistry& staging) : ports_(ports), staging_(staging) {}

  io::Task<bool> contains(oci::Digest digest) override { co_return (co_await ports_.blobs.stat(digest)).has_value(); }
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest digest) override {
    return ports_.blobs.open(digest);
  }
  std::shared_ptr<const std::string> new_staged_id() override {
    const auto entry = std::make_shared<StagingRegistry::Entry>(staging_, "fetch-", ports_.random);
    return {entry, &entry->id()};
  }
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> create_staged(std::string id, oci::Algorithm algorithm) override {
    return ports_.blobs.create_staged(std::move(id), algorithm);
  }
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string id) override {
    return ports_.blobs.read_staged(std::move(id));
  }
  io::Task<Result<void>> finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) override {
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.blobs.finish(std::move(staged), digest));
    co_return {};
  }
  io::Task<void> discard(std::shared_ptr<blob::StagedBlob> staged, std::string id) override {
    return discard_staged(ports_, std::move(staged), std::move(id));
  }

 private:
  const ReplicationPorts ports_;
  StagingRegistry& staging_;
};

class BlobFetcher {
 public:
  // What the caller knows about the local file of a blob.
  enum class LocalReplica : std::uint8_t {
    usable,      // Use the local file if there is one.
    unreadable,  // Reading the local file failed. Replace it with the replica of a peer.
  };

  BlobFetcher(const ReplicationPorts& ports, const ReplicationOptions& options, PeerSelector& selector,
              MemberChains& chains, SmallBlobClient& small_blobs, StagingRegistry& staging);

  // Sets the scope in which fetches run. Call it before the first fetch. Closing the scope cancels the fetches.
  void run(io::TaskScope& scope) { loader_.run(scope); }

  // Opens the blob in the local store, and first fetches all of it if it is missing. While the disk is full, this works
  // only for blobs of up to blob::max_uncached_size bytes.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> fetch(oci::Digest digest,
                                                            LocalReplica local = LocalReplica::usable);

  // Works like fetch(), but returns as soon as the first bytes have arrived. Use it only for callers that read to the
  // end.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> stream(oci::Digest digest,
                                                             LocalReplica local = LocalReplica::usable);

  // Fetches the blob at low priority. On success the blob is in the local store.
  //
  // All backfills together are limited to backfill_rate. A backfill loses this limit when a client starts to wait for
  // the same blob, on this member or further down its chain.
  io::Task<Result<void>> backfill(oci::Digest digest);
  // Starts a backfill unless the blob is being fetched, and does not wait for it.
  void start_backfill(const oci::Digest& digest) { loader_.prefetch(load_of(digest, LocalReplica::usable, true)); }

  // Returns the verified content of a blob of at most max_small_blob_size without storing it, or nullopt if the first
  // peer does not supply it. Concurrent calls share a request.
  io::Task<std::optional<std::string>> read_in_batch(oci::Digest digest, std::uint64_t size);

  // Return the totals of all successful fetches and backfills since the process started.
  std::uint64_t fetched_blobs() const { return fetched_blobs_; }
  std::uint64_t fetched_bytes() const { return fetched_bytes_; }

  const blob::InFlightFetches& in_flight() const { return loader_.in_flight(); }

 private:
  class PeerOrigin;

  blob::Load load_of(const oci::Digest& digest, LocalReplica local, bool background);
  io::Task<std::optional<std::string>> ask_in_batch(oci::Digest digest, std::uint64_t size);
  io::Task<Result<bool>> backfill_in_batch(oci::Digest digest);

  const ReplicationPorts ports_;
  const ReplicationOptions options_;
  PeerSelector& selector_;
  MemberChains& chains_;
  SmallBlobClient& small_blobs_;
  StagingFetchStore store_;
  blob::Loader loader_;
  ResourceBudget streams_{"large blobs streamed from peers while the disk is full", max_pass_through_streams};
  io::Semaphore large_fetches_;
  io::Semaphore small_fetches_;
  io::Semaphore backfills_;
  io::Semaphore small_backfills_;  // Keeps the fsyncs of a push from queueing behind those of a whole batch.
  io::RateLimiter backfill_limiter_;
  std::atomic<std::uint64_t> fetched_blobs_ = 0;
  std::atomic<std::uint64_t> fetched_bytes_ = 0;
};

}  // namespace hansa::cluster
