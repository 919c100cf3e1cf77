// Parses the index.json of an OCI image layout, and derives tags from the image names in it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "base/result.h"

namespace hansa::importer {

// All entries of an index.json that have the same digest.
struct LayoutEntry {
  std::string media_type = {};
  std::vector<oci::Tag> tags = {};
  std::size_t row = 0;  // Position of the first of them.
  bool named = false;   // One of them has a name, although that may not have become a tag.
};

struct LayoutIndex {
  std::map<oci::Digest, LayoutEntry> entries;
  std::vector<std::string> problems;
};

// Returns the tag in `name`, which is a tag or a full image name such as "registry.example/app:1.0". A full name
// without tag and digest means "latest". Returns nullopt if the name has only a digest. Fails if the tag is invalid.
Result<std::optional<oci::Tag>> tag_in_name(std::string_view name);

// "manifests" may be null, as in a newly created layout. If the names of different manifests have the same tag, the
// first gets it and the others are reported as problems.
Result<LayoutIndex> parse_layout_index(std::string_view text);

// Returns the media type of a manifest whose index entry has none, from its mediaType field or else from its structure.
std::string guess_media_type(std::string_view body);

}  // namespace hansa::importer
