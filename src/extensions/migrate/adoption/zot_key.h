// Parses the keys that zot writes to a bucket. Relative to zot's prefix they are:
//
//   <repository>/index.json, <repository>/oci-layout
//   <repository>/blobs/<algorithm>/<hex>        a blob or manifest, or an empty placeholder for a copy elsewhere
//   <repository>/.uploads/..., <repository>/.sync/...
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/oci/digest.h"
#include "base/oci/name.h"

namespace hansa::adoption {

struct ZotKey {
  enum class Kind : std::uint8_t { index, marker, blob, staging };
  Kind kind = Kind::index;
  oci::RepositoryName repository;
  oci::Digest digest = {};  // Set for a blob.
};

// Returns nullopt for any other key, including those of Hansa.
std::optional<ZotKey> parse_zot_key(std::string_view key);

std::string index_key(const oci::RepositoryName& repository);
std::string blob_key(const oci::RepositoryName& repository, const oci::Digest& digest);

// Returns true if an object of this size is a placeholder, as opposed to the content of the empty blob.
bool is_placeholder(const oci::Digest& digest, std::uint64_t size);

}  // namespace hansa::adoption
