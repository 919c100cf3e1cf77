// PassThroughFetcher reads blobs from peers without storing them, so that clients can still pull while the local disk
// is full. It uses only peers that have the complete blob, because no staged file exists from which a transfer could
// resume.
//
// Thread safety: may be used from the thread of any executor.
#pragma once

#include <cstdint>
#include <memory>

#include "cluster/replication/peer_selector.h"
#include "cluster/replication/replication_options.h"
#include "store/blob/fetch/pass_through.h"

namespace hansa::cluster {

// The size of the largest blob that is read into memory, in bytes. Every manifest fits.
inline constexpr std::uint64_t max_uncached_size = 4 * MiB;
// The limit for all such blobs together, in bytes.
inline constexpr std::uint64_t max_uncached_memory = 64 * MiB;
// Reserving N bytes succeeds only if this multiple of N remains free, so slow layer downloads cannot starve manifests.
inline constexpr std::uint64_t uncached_headroom_factor = 3;
// The limit on concurrent streams of larger blobs.
inline constexpr std::uint64_t max_pass_through_streams = 16;

// Both operations fail with ErrorCode::unavailable if no peer supplies the blob, and with ErrorCode::too_many if one of
// the limits above is reached.
class PassThroughFetcher {
 public:
  PassThroughFetcher(const ReplicationPorts& ports, const ReplicationOptions& options, PeerSelector& selector)
      : ports_(ports), options_(options), selector_(selector) {}

  // Reads the whole blob into memory and verifies it. Any number of clients may share the reader. Fails with
  // ErrorCode::out_of_space if the blob is larger than max_uncached_size.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> read_into_memory(oci::Digest digest);

  // Returns a PassThroughReader for a blob of any size. It serves one client.
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> stream(oci::Digest digest);

 private:
  io::Task<Result<std::shared_ptr<blob::PassThroughReader>>> open_at(io::NodeId source, oci::Digest digest,
                                                                     ResourceBudget::Handle reservation);

  const ReplicationPorts ports_;
  const ReplicationOptions options_;
  PeerSelector& selector_;
  ResourceBudget memory_{"blobs buffered in memory while the disk is full", max_uncached_memory};
  ResourceBudget streams_{"large blobs streamed from peers while the disk is full", max_pass_through_streams};
};

}  // namespace hansa::cluster
