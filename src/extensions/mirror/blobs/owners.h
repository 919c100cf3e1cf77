// Owners decides which member fetches a blob from the upstream, and asks that member.
//
// Rendezvous hashing of the digest orders the members. A node asks only those that come before it to fetch the blob, so
// two nodes never wait for each other, even if they disagree about who is alive. The owner also tracks the blob's
// distribution chain (docs/design/chains.md).
//
// The peer verbs take {identity, local, remote, digest, size?, via, background, separate}:
//   mirror.blob    also takes {request}, a chain::Request -> a chain::Reply + the bytes, if it has a size
//   mirror.store   -> {}, when the repository contains the blob
// Either may answer {wait}, which asks the caller to repeat the call, or {error, missing, denied, permanent} after a
// failure.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/mirror/context.h"
#include "store/blob/chain/group.h"

namespace hansa::mirror {

// A request to bring one blob from an upstream into a local repository.
struct BlobRequest {
  MirroredRepository target;
  oci::Digest digest;
  std::optional<std::uint64_t> size = std::nullopt;  // As a manifest declares it. Another size is rejected.
  bool separate = false;                             // Share a download only with requests that have the same Via.
};

// Requests share bytes only if their keys are equal, so an upstream that names a digest gets no blob of another
// repository or upstream.
blob::FetchKey arrival_key(const BlobRequest& request);

// What the sources of a download tell the caller that began it.
struct OriginReport {
  bool from_peer = false;             // The latest bytes came from another member.
  std::optional<Error> error;         // The latest failure of the upstream.
  std::optional<std::uint64_t> size;  // Set once a transfer from the upstream has begun.
};

inline constexpr std::string_view blob_verb = "mirror.blob";
inline constexpr std::string_view store_verb = "mirror.store";

struct OwnerRequest {
  BlobRequest blob;
  chain::Request chain = {};
};
// Fails with ErrorCode::precondition if this node has no such upstream, for example during a reload. The caller then
// keeps this node as the tracker of other blobs (chain::Group::call()).
Result<OwnerRequest> decode_owner_request(std::string_view arguments, const Context& context);
std::string encode_owner_wait();
std::string encode_owner_error(const Error& error);

class Owners {
 public:
  explicit Owners(const Context& context) : cluster_(context.ports.cluster) {}

  // Returns the live members that come before this node, best first. It is empty without a cluster.
  std::vector<io::NodeId> before_self(const oci::Digest& digest) const;
  // Returns the group for the chain of `request`, or null without a cluster. It sets `report->from_peer`.
  std::shared_ptr<chain::Group> group(BlobRequest request, std::shared_ptr<OriginReport> report) const;
  // Has the first member that answers store the blob. Returns false if this node must do that.
  io::Task<Result<bool>> store(BlobRequest request) const;

 private:
  class Group;
  // An error of the result means that the member has given no answer.
  io::Task<Result<chain::Reply>> ask(io::NodeId member, std::string_view verb, std::string arguments) const;

  const std::optional<registry::ClusterDependencies>& cluster_;
};

}  // namespace hansa::mirror
