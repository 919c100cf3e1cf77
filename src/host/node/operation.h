// The operations of `hansa cluster` that a node performs. Administrators can request all of them over the network.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace hansa::node {

struct Operation {
  enum class Kind : std::uint8_t { drain, undrain, forget, may_stop, clear_alarm, checkpoint, raise_format, replicas };
  Kind kind;
  // For the first four: an id or a name (cluster/membership/member_names.h). For may_stop, empty means this node.
  std::string member = {};
  std::uint64_t replicas = 0;  // For Kind::replicas. See catalog::ClusterLayout.
};

// Parses the words of the command line, such as "drain" and "node1". Fails with ErrorCode::not_found for an unknown
// name, and with ErrorCode::invalid for a wrong argument.
Result<Operation> parse_operation(std::string_view name, std::string argument);

// Returns ErrorCode::unsupported with a message that ends with `advice`.
Error not_on_a_bucket(std::string_view advice);
Error not_in_a_cluster();  // Likewise, for a single node.

}  // namespace hansa::node
