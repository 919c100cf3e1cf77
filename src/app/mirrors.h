// Generates client configuration files that list all members: hosts.toml for containerd, and registries.conf for podman
// and skopeo. A client with such a file needs no load balancer and fails over to the next member by itself.
//
// The functions do no I/O. The formats are defined in containerd's docs/hosts.md and in containers-registries.conf(5).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/status/answers.h"

namespace hansa::cli {

enum class MirrorFormat : std::uint8_t { containerd, podman };
// Fails with ErrorCode::invalid unless `text` is "containerd" or "podman".
Result<MirrorFormat> parse_mirror_format(std::string_view text);

// Returns the URLs of the active members in `status`, live members first. The order
// depends on `client`, so that different machines prefer different members. Fails with ErrorCode::unavailable if no
// member qualifies.
Result<std::vector<std::string>> mirror_addresses(const answers::ClusterStatus& status, const std::string& client);

// Returns `text` without a final slash. Fails with ErrorCode::invalid unless it is http(s)://host[:port]. `option` is
// for the message.
Result<std::string> parse_mirror_url(std::string_view option, std::string text);

// Returns the file's content. `name` is the registry name in image references, such as "registry.example". If it is
// empty, the first address's host and port are used. Fails with ErrorCode::invalid if the name is malformed.
// `cache_node` is empty or a result of parse_mirror_url(). containerd asks that node first, but never for a tag. podman
// cannot be combined with it.
Result<std::string> mirror_file(MirrorFormat format, const std::vector<std::string>& addresses, std::string name,
                                const std::string& cache_node = {});

}  // namespace hansa::cli
