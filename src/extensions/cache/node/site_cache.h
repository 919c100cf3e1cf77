// SiteCache chooses where a cache node gets the bytes of a blob: from its own disk, or from the blob's distribution
// chain in its site (docs/design/chains.md), whose head reads from a store node.
//
// It decides nothing about access. Its callers must have a grant that a store node has just issued or confirmed.
//
// Thread safety: all methods may be called concurrently. The ports must outlive this object, and it the readers.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "extensions/cache/node/blob_source.h"
#include "store/blob/cache/cache.h"
#include "store/blob/chain/chain_origin.h"
#include "store/blob/fetch/loader.h"
#include "store/blob/fetch/size_queues.h"

namespace hansa::cache {

// Concurrent downloads into the cache, as the owner and as another node, for each size class. Further ones wait.
inline constexpr std::size_t max_fills = 64;
inline constexpr std::size_t max_pass_throughs = 256;  // Each needs about a third of a MiB.
// A read of a range waits this long for a whole blob of up to this size. Otherwise a store node serves the range, and
// the download continues.
inline constexpr io::Duration range_wait = std::chrono::seconds(3);
inline constexpr std::uint64_t max_awaited_bytes = 16 * MiB;
inline constexpr io::Duration unstored_memory = std::chrono::hours(1);

class SiteCache {
 public:
  SiteCache(SourcePorts ports, blob::Cache& disk, io::PeerRecords& peers)
      : ports_(std::move(ports)),
        disk_(disk),
        chains_(ports_.clock, ports_.log, peers),
        loader_(disk, ports_.clock, {.stall_timeout = transfer_stall_timeout}) {}
  // Sets the scope in which downloads run. Call it before the first open().
  void run(io::TaskScope& scope) {
    chains_.run(scope);
    loader_.run(scope);
  }

  // Returns a reader of exactly the granted size. After any error but ErrorCode::cancelled, a store node may still be
  // able to serve the client itself. Returns after blob::max_wait_before_header even if the download still waits.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(GrantedBlob blob, blob::Reading reading);
  // Answers another node of the site. Fails like chain::Chains::answer().
  io::Task<Result<chain::Reply>> answer(GrantedBlob blob, ChainCall call);
  void note_ranges(const oci::Digest& digest) { disk_.note_ranges(digest); }  // See blob::CacheIndex.
  std::uint64_t unstored_size() const;                                        // See Report::unstored_size.

 private:
  using Opened = io::Task<Result<std::shared_ptr<blob::BlobReader>>>;
  Opened open_any(const GrantedBlob& blob, blob::Reading reading);
  io::Task<Result<void>> fetch_for_peer(const GrantedBlob& blob, std::optional<blob::FetchResult>& joined);
  Opened open_for_peer(const GrantedBlob& blob, const std::optional<blob::FetchResult>& joined);
  blob::FetchKey key_of(const GrantedBlob& blob) const;
  blob::Load load_of(const GrantedBlob& blob);
  std::unique_ptr<blob::BlobOrigin> make_origin(const GrantedBlob& blob, chain::ChainOrigin::Options options);
  void note_unstored(std::uint64_t size, const Error& error);
  bool owns(const GrantedBlob& blob) const { return ports_.site.owners(blob.grant.digest).empty(); }

  const SourcePorts ports_;
  blob::Cache& disk_;
  chain::Chains chains_;
  blob::Loader loader_;
  // Another node waits for the owner's download while it holds its permit, so shared permits could deadlock two nodes
  // (T8).
  blob::SizeQueues store_fills_{"downloading blobs from the store nodes", max_fills};
  blob::SizeQueues peer_fills_{"downloading blobs from other cache nodes", max_fills};
  std::atomic<std::uint64_t> unstored_size_ = 0;
  std::atomic<io::MonotonicTime> unstored_at_ = {};
  ResourceBudget pass_throughs_{"blobs that pass through without being stored", max_pass_throughs};
};

}  // namespace hansa::cache
