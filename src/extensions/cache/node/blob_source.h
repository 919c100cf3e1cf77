// The two sources of a cache node: the store nodes as a blob::BlobOrigin, and the other nodes of its site as a
// chain::Group. Those interfaces have the contracts.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/log.h"
#include "extensions/cache/node/site.h"
#include "extensions/cache/node/store_client.h"
#include "extensions/cache/node/suspect_stores.h"
#include "store/blob/chain/group.h"
#include "store/blob/fetch/origin.h"

namespace hansa::cache {

// What a cache node counts for its metrics and heartbeats. All figures are totals since the process started.
struct Counters {
  // Reads of blobs, for clients and for other cache nodes.
  std::atomic<std::uint64_t> hits = 0;        // From the local disk.
  std::atomic<std::uint64_t> misses = 0;      // From a download of the owner, which may be shared.
  std::atomic<std::uint64_t> from_peers = 0;  // From a download of another node than the owner.
  std::atomic<std::uint64_t> bypasses = 0;    // Left to a store node.

  // The bytes that have arrived.
  std::atomic<std::uint64_t> store_bytes = 0;
  std::atomic<std::uint64_t> peer_bytes = 0;
  std::atomic<std::uint64_t> peer_failures = 0;
};

inline constexpr io::Duration transfer_stall_timeout = std::chrono::seconds(20);

// A blob to which a store node has just admitted a caller.
struct GrantedBlob {
  std::string field;  // The signed form of `grant`.
  Grant grant;
  bool arriving = false;  // See api::distribution::blob_arriving.
};

// The referenced objects must outlive all sources and their readers.
struct SourcePorts {
  StoreClient& stores;
  SuspectStores& suspects;
  http::Sender& peers;
  std::string peer_name;  // The name in the certificates of other cache nodes. Empty means the host of their URL.
  Site& site;
  io::Clock& clock;
  Logger& log;
  Counters& counters;
  std::function<bool()> is_leaving;
  std::function<bool()> is_disk_hung;
};

class StoreOrigin final : public blob::BlobOrigin {
 public:
  // `permits` limits the concurrent downloads into the cache.
  StoreOrigin(const SourcePorts& ports, io::Semaphore& permits, GrantedBlob blob)
      : ports_(ports), permits_(permits), blob_(std::move(blob)) {}

  io::Task<Result<io::Semaphore::Permit>> admit() override { return permits_.take_in_turn(); }
  io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override;
  io::Task<Result<void>> recover(Error error, blob::FetchStatus status) override;
  void on_stored(blob::FetchStatus) override { ports_.suspects.note_stored(blob_.grant.digest); }

 private:
  const SourcePorts& ports_;
  io::Semaphore& permits_;
  const GrantedBlob blob_;
  std::optional<Server> source_;            // The store node that has answered last.
  std::vector<Server> failed_;              // Those whose transfers have broken off. The latest is the last.
  std::vector<StoreSender> senders_;        // Those that have sent the bytes so far.
  std::uint64_t furthest_ = 0;              // The highest offset at which a transfer has failed.
  std::size_t fruitless_transfers_ = 0;     // Since furthest_ last grew.
  std::optional<std::uint64_t> opened_at_;  // The offset of the current transfer, once its source has accepted it.
  std::size_t queued_transfers_ = 0;        // Those that were accepted but timed out before their first byte.
};

// Presents the grant with each request. The other node has a store node check it.
class SiteGroup final : public chain::Group {
 public:
  SiteGroup(const SourcePorts& ports, GrantedBlob blob) : ports_(ports), blob_(std::move(blob)) {}

  std::string self() const override { return ports_.site.self().url(); }
  std::vector<std::string> trackers() override { return ports_.site.owners(blob_.grant.digest); }
  io::Task<Result<chain::Reply>> call(std::string node, chain::Request request) override;
  bool is_avoided() const override { return ports_.is_leaving() || ports_.is_disk_hung(); }
  void count_failure() override { ++ports_.counters.peer_failures; }
  void count_received(std::size_t bytes, bool from_peer) override {
    (from_peer ? ports_.counters.peer_bytes : ports_.counters.store_bytes) += bytes;
    outage_pauses_ = 0;
  }

 private:
  io::Task<Result<chain::Reply>> await_registry(bool reads);

  const SourcePorts& ports_;
  const GrantedBlob blob_;
  std::atomic<int> outage_pauses_ = -1;  // Since the last byte, or -1 before the first.
};

}  // namespace hansa::cache
