// OpenUploads reports the bytes in the open uploads of this node or of all members. No record has them, so it asks the
// members with the peer verb space.uploads: {} -> {NAMESPACE: bytes}.
//
// Thread safety: all methods are thread-safe. The registry must outlive it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "registry/service.h"

namespace hansa::namespaces {

struct UploadsByNamespace {
  std::map<std::string, std::uint64_t> bytes;  // The empty name has the sum.
  bool complete = true;                        // False if it may lack the uploads of other members.

  std::uint64_t of(const std::string& name) const { return bytes.contains(name) ? bytes.at(name) : 0; }
};

class OpenUploads {
 public:
  OpenUploads(const registry::RegistryService& registry, const std::optional<registry::ClusterDependencies>& cluster)
      : registry_(registry), cluster_(cluster) {}

  // Returns the uploads of this node. The sum includes what other members relay to it, and the files from before its
  // start.
  UploadsByNamespace here() const;
  io::Task<UploadsByNamespace> everywhere() const;  // Waits for at most a second.
  void serve(cluster::PeerDispatch& dispatch) const;

 private:
  UploadsByNamespace owned() const;
  io::Task<void> add_peer(io::NodeId peer, UploadsByNamespace& all) const;
  io::Task<Result<io::PeerResponse>> answer() const;

  const registry::RegistryService& registry_;
  const std::optional<registry::ClusterDependencies> cluster_;
};

}  // namespace hansa::namespaces
