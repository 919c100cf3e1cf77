// A new stateless node copies the view of a peer, which is much faster than loading a large checkpoint. But the peers'
// addresses and the secret for calling them are in that view. So the members of a large registry also keep both in one
// object of the bucket, the *contacts*. It is only a hint: if it is missing or wrong, the node loads a checkpoint.
//
// Thread safety: use the functions on the node's executor. Their arguments must outlive the tasks.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "host/node/node.h"

namespace hansa::node {

inline constexpr std::size_t max_contacts = 3;  // Each one that has died may delay a start by view_size_timeout.

struct Contacts {
  std::string secret;                            // catalog::BucketClusterRecord::secret
  std::map<std::string, std::string> addresses;  // By the id of the member.
  bool operator==(const Contacts&) const = default;
};

// Returns the secret from which all keys are derived. `stored` is the secret in the metadata, and `secret_file` is the
// content of that file, or empty.
std::string cluster_secret(const std::string& stored, const std::string& secret_file);

io::Task<Result<void>> write_contacts(const Ports& ports, const Options& options, Contacts contacts);

// Returns the path of a copy of a contact's view, for meta::log::adopt_view(). Fails with ErrorCode::not_found if the
// bucket has no contacts or none of them provides a copy.
io::Task<Result<std::string>> fetch_contact_view(const Ports& ports, const Options& options);

}  // namespace hansa::node
