// SessionIds creates and verifies the ids of upload sessions. An id has the form
//
//   [<node>_]<random>-<algorithm>-<mac>
//
// and is valid both as a URL path segment and as a file name. The MAC also covers the repository and the user.
//
// Thread safety: immutable.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/io/random.h"
#include "base/key_ring.h"
#include "registry/registry.h"

namespace hansa::registry {

class SessionIds {
 public:
  // `node` is this node's id, or empty on a single node.
  SessionIds(KeyRing secret, std::string node) : secret_(std::move(secret)), node_(std::move(node)) {}

  std::string make(io::Random& random, const oci::RepositoryName& repository, std::string_view user,
                   oci::Algorithm algorithm) const;

  // Returns the session's digest algorithm if this registry ever issued `id` for the repository and the user.
  std::optional<oci::Algorithm> verify(const oci::RepositoryName& repository, std::string_view user,
                                       std::string_view id) const;

  // Returns the node that opened the session. Returns nullopt if `id` is invalid or was not issued in a cluster.
  std::optional<std::string> opened_by(const oci::RepositoryName& repository, std::string_view user,
                                       std::string_view id) const;

 private:
  KeyRing secret_;
  std::string node_;
};

}  // namespace hansa::registry
