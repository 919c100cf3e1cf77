// The records of mirrored manifests whose blobs have not all arrived (docs/design/mirror.md). The conventions of
// records.h apply. The view does not index them, so they make no blob present and satisfy no push (P2).
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>

#include "catalog/records/key_names.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

// Queries scan the records of a repository, so their number and size are limited.
inline constexpr std::size_t max_incomplete_body = 32 * 1024;  // In bytes.
inline constexpr std::size_t max_incomplete_manifests = 256;   // Per repository.
inline constexpr std::size_t max_pending_tags = 256;           // Per repository.
inline constexpr std::size_t max_tags_per_incomplete = 32;     // One commit must be able to set them all.
// The most records that one scan reads. It is above the limits per repository, which concurrent commits can exceed.
inline constexpr std::size_t max_incomplete_scanned = 4096;
inline constexpr std::chrono::milliseconds incomplete_lifetime = std::chrono::hours(24);  // On the GC clock.

namespace keys {
inline constexpr std::string_view incomplete_prefix = key_name::incomplete;
std::string incomplete_of(const oci::RepositoryName& name);  // The prefix of the repository's keys.
std::string incomplete(const oci::RepositoryName& name, const oci::Digest& digest);
std::string pending_tags_of(const oci::RepositoryName& name);  // The prefix of the repository's keys.
std::string pending_tag(const oci::RepositoryName& name, const oci::Tag& tag);
}  // namespace keys

// A manifest that may be served, and whose arrived blobs are safe from garbage collection.
struct IncompleteManifest : RecordBase {
  static const Codec<IncompleteManifest> codec;
  std::string upstream;  // The result of upstream::Client::name().
  std::string media_type;
  std::string body;
};

// A tag that points to an incomplete manifest. It takes the place of the tag's record until that record changes.
struct PendingTag : RecordBase {
  static const Codec<PendingTag> codec;
  std::string upstream;
  oci::Digest digest;
  Revision replaces = 0;  // The mod revision of the tag's record, or 0 if there was none.
};

}  // namespace hansa::catalog
