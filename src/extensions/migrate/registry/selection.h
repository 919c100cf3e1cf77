// Which repositories and images an import reads from a running registry. The functions are pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "base/oci/name.h"
#include "net/upstream/remote/url.h"

namespace hansa::importer {

inline constexpr std::size_t max_name_list_bytes = 64 * MiB;

struct RepositorySelection {
  bool all_tags = false;  // Otherwise only the tags that attach something to `digests`.
  std::set<oci::Digest> digests = {};
};
using Selection = std::map<oci::RepositoryName, RepositorySelection>;

// Returns true if `name` is the prefix of the address, or lies below it.
bool is_below_prefix(std::string_view name, const upstream::remote::Address& source);

// Returns few patterns that together match all of `names`, and no other repository of `selection`.
std::set<std::string> patterns_for(const std::set<oci::RepositoryName>& names, const Selection& selection);

// Parses lines of the form NAME or NAME@DIGEST, with comments after '#'. As in the output of kubectl, the source's host
// may precede the name, and a tag may precede the digest. Fails with ErrorCode::invalid and the number of the line.
Result<Selection> parse_name_list(std::string_view text, const upstream::remote::Address& source);

}  // namespace hansa::importer
