// BlobSource obtains one blob for a cache node: from the given owners in turn, and then from the store nodes. A
// transfer that fails is continued by the next source. See blob::BlobOrigin for the contract.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "extensions/cache/node/site.h"
#include "extensions/cache/node/store_client.h"
#include "store/blob/fetch/origin.h"
#include "store/blob/fetch/pass_through.h"

namespace hansa::cache {

// What a cache node counts for its metrics and heartbeats. All figures are totals since the process started.
struct Counters {
  // Reads of blobs, for clients and for other cache nodes.
  std::atomic<std::uint64_t> hits = 0;        // From the local disk.
  std::atomic<std::uint64_t> misses = 0;      // From a download, which may be shared.
  std::atomic<std::uint64_t> from_peers = 0;  // Streamed from the owner.
  std::atomic<std::uint64_t> bypasses = 0;    // Left to a store node.

  // Transfers that were begun, by their length in bytes.
  std::atomic<std::uint64_t> store_bytes = 0;
  std::atomic<std::uint64_t> peer_bytes = 0;
  std::atomic<std::uint64_t> peer_failures = 0;

  std::atomic<std::uint64_t> unstored_size = 0;  // Not a total. See Report::unstored_size.
};

inline constexpr io::Duration transfer_stall_timeout = std::chrono::seconds(20);
// A reader waits for at most so many bytes that it does not need. Beyond that, a store node serves the reader.
inline constexpr std::uint64_t max_awaited_bytes = 16 * MiB;

// A blob to which a store node has just admitted a caller.
struct GrantedBlob {
  std::string field;  // The signed form of `grant`.
  Grant grant;
  bool arriving = false;  // See api::distribution::blob_arriving.
};

// The referenced objects must outlive all sources and their readers.
struct SourcePorts {
  StoreClient& stores;
  http::Client& peers;
  std::string peer_name;  // The name in the certificates of other cache nodes. Empty means the host of their URL.
  Site& site;
  io::Clock& clock;
  Counters& counters;
};

class BlobSource final : public blob::BlobOrigin {
 public:
  // `permits` limits the concurrent downloads into the cache.
  BlobSource(const SourcePorts& ports, io::Semaphore& permits, GrantedBlob blob, std::vector<Server> owners)
      : ports_(ports), permits_(permits), blob_(std::move(blob)), owners_(std::move(owners)) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override;
  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override;
  io::Task<Result<void>> recover(Error error, blob::FetchStatus status) override;

 private:
  bool at_owner() const { return failures_ < owners_.size(); }
  io::Task<Result<http::ClientResponse>> send(std::uint64_t offset);

  const SourcePorts& ports_;
  io::Semaphore& permits_;
  const GrantedBlob blob_;
  const std::vector<Server> owners_;
  std::size_t failures_ = 0;
  std::uint64_t furthest_ = 0;              // The highest offset at which a transfer has failed.
  std::size_t fruitless_transfers_ = 0;     // From store nodes, since furthest_ last grew.
  std::optional<std::uint64_t> opened_at_;  // The offset of the current transfer, once its source has accepted it.
  std::size_t queued_transfers_ = 0;        // Those that were accepted but timed out before their first byte.
};

// Returns a reader that passes the blob from `origin` to one caller without storing it, as a blob::PassThroughReader
// does. Fails if no source begins a transfer.
io::Task<Result<std::shared_ptr<blob::BlobReader>>> pass_through(std::unique_ptr<blob::BlobOrigin> origin,
                                                                 oci::Digest digest,
                                                                 ResourceBudget::Handle reservation);

}  // namespace hansa::cache
