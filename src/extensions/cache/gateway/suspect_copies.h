// SuspectCopies has the store node that has sent wrong bytes to a cache node check its copy of the blob. A load
// balancer may deliver the report to another member, which passes it on:
//
//   cache.check   {repository, digest, size} -> {}
//
// Thread safety: all methods may be called concurrently. The ports must outlive the object.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/io/peer_network.h"
#include "base/io/wakeup.h"
#include "registry/plane/blob_plane.h"
#include "registry/service.h"
#include "store/blob/copy_checks.h"

namespace hansa::cache {

struct SuspectBlob {
  oci::RepositoryName repository;
  oci::Digest digest;
  std::uint64_t size = 0;
};

class SuspectCopies {
 public:
  struct Ports {
    catalog::Catalog& catalog;
    registry::BlobPlane& plane;
    std::optional<registry::ClusterDependencies> cluster;  // Absent on a single node.
    io::Clock& clock;
    Logger& log;
  };
  // `self` is the id of this node, and `verb` the name under which the members call serve().
  SuspectCopies(Ports ports, std::string self, std::string verb)
      : ports_(ports), self_(std::move(self)), verb_(std::move(verb)), checks_(ports.clock, ports.log) {}

  const std::string& self() const { return self_; }
  // Returns when `sender` no longer trusts its copy, or has failed to answer. Without a sender, it is this node.
  io::Task<void> report(SuspectBlob suspect, std::string sender);
  io::Task<Result<io::PeerResponse>> serve(io::PeerRequest request);
  // Performs the checks until it is cancelled.
  io::Task<void> run();

 private:
  io::Task<void> check(SuspectBlob suspect);

  const Ports ports_;
  const std::string self_;
  const std::string verb_;
  blob::CopyChecks checks_;
  io::Wakeup has_work_;
};

}  // namespace hansa::cache
