// The dependencies and limits that the components of BlobReplication share.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/io/clock.h"
#include "base/io/peer_network.h"
#include "base/io/random.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "cluster/membership/membership.h"
#include "store/blob/store.h"

namespace hansa::cluster {

struct ReplicationPorts {
  io::PeerNetwork& peers;
  const Membership& members;
  blob::BlobStore& blobs;
  catalog::Catalog& catalog;
  io::Clock& clock;
  io::Random& random;
  Logger& log;
};

// PeerSelector limits each step of a transfer from a peer. This only bounds the sum of the steps in one read.
inline constexpr io::Duration max_peer_read_time = std::chrono::minutes(10);

struct ReplicationOptions {
  // Bytes per second for all backfills together. 0 means no limit.
  std::uint64_t backfill_rate = 0;

  // Limits on concurrent transfers. Each kind has its own limit, so that it never waits for another kind (T8).
  // Those for clients only bound the memory, which is 256 KiB for most transfers. They are high, so that a small image
  // shares the link with huge layers instead of waiting for their end.
  std::size_t max_sends = 16;          // blob.put requests to peers
  std::size_t max_receives = 32;       // blob.put requests from peers
  std::size_t max_fetches = 128;       // fetches of large blobs for clients
  std::size_t max_small_fetches = 64;  // fetches of small blobs, including manifests, for clients
  std::size_t max_backfills = 16;      // background fetches
  std::size_t max_serves = 1024;       // blob.get requests from peers, and as many for chains

  // A blob of at least this many bytes is large. Members fetch a large blob in chains.
  std::uint64_t large_blob_size = 1024 * 1024;
  // The pause before a fetch tries all peers again.
  io::Duration retry_delay = std::chrono::milliseconds(100);

  // A read asks busy peers again for this many rounds without a byte. Each round waits in their queues.
  int max_busy_rounds = 120;
  // The deadline for a peer's response to a request for a receipt or a confirmation. Transfers have the deadlines of
  // base/io/peer_deadline.h.
  io::Duration request_timeout = std::chrono::seconds(2);
  // The time allowed for the peer's fsync. The same time is added for each GiB of the blob.
  io::Duration sync_timeout = std::chrono::seconds(10);
  // How long a peer's request may wait for one of the concurrency limits of this node.
  io::Duration peer_queue_timeout = std::chrono::seconds(1);
  // How long a send or a backfill of this node may wait for its concurrency limit.
  io::Duration local_queue_timeout = std::chrono::seconds(30);
  // How long a peer that delayed a relay ranks behind the other live peers as a target for new replicas.
  io::Duration slow_peer_penalty = std::chrono::minutes(10);
};

}  // namespace hansa::cluster
