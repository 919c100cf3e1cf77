// The bytes that a namespace stores: the distinct manifests, configs and layers of all its repositories, with or
// without tags. Foreign layers and the children of indexes count with their declared sizes, because they keep uploaded
// blobs too. Mirrored manifests do not count, because any reader can add them, nor does deleted content.
//
// The view keeps the sum, so the time of these queries does not depend on the size of the namespace. They have the
// errors and the thread rule of Snapshot.
#pragma once

#include <cstdint>
#include <set>
#include <string_view>
#include <utility>

#include "catalog/query/snapshot.h"

namespace hansa::catalog {

// A descriptor of absent content can declare any size. It counts as at most this many bytes, against overflow.
inline constexpr std::uint64_t max_counted_size = std::uint64_t{1} << 44U;

// Returns the first component of a repository's name.
constexpr std::string_view namespace_of(std::string_view repository) {
  return repository.substr(0, repository.find('/'));
}

struct NamespaceUsage {
  std::uint64_t bytes = 0;
  bool complete = true;  // False while the references of one of its manifests are not loaded (H15).
};

class Usage {
 public:
  explicit Usage(Snapshot& view) : view_(view) {}

  Result<NamespaceUsage> of(std::string_view name);
  // Returns the distinct bytes of the deleted images that are neither collected nor purged, as the history keeps them.
  Result<std::uint64_t> kept_by(std::string_view name);
  // Returns by how many bytes the usage grows if `manifest` is pushed to a repository of the namespace.
  // With `assumed`, the content in it is taken as counted already, and that of the manifest is added to it.
  using Content = std::set<std::pair<oci::Digest, std::uint64_t>>;  // With the sizes.
  Result<std::uint64_t> added_by(std::string_view name, const oci::Digest& digest, const oci::Manifest& manifest,
                                 Content* assumed = nullptr);

 private:
  Result<bool> counts(std::string_view name, const oci::Digest& digest, std::uint64_t size);

  Snapshot& view_;
};

}  // namespace hansa::catalog
