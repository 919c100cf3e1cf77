// LayoutAccess reads OCI image layouts and writes their content into the registry. It is implemented for directories
// (extensions/migrate/importer/disk_layouts.h) and for zot's bucket (extensions/migrate/adoption/bucket_layouts.h).
//
// Thread safety: use it from one coroutine at a time.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/task.h"
#include "base/oci/manifest.h"
#include "base/oci/name.h"
#include "extensions/migrate/layout/layout_index.h"

namespace hansa::importer {

// An OCI image layout and the repository into which it is imported.
struct OciLayout {
  std::string path;  // A directory, or a location in a bucket.
  oci::RepositoryName repository;
  // True for the storage of a registry, which leaves untagged manifests to garbage collection. In an export, a manifest
  // without a name is there because the user wants it.
  bool from_registry = false;
};

class LayoutAccess {
 public:
  using Entries = std::vector<std::pair<oci::Digest, LayoutEntry>>;
  virtual ~LayoutAccess() = default;

  virtual io::Task<Result<std::string>> read_index(OciLayout layout) = 0;
  // Sorts the entries by push order, because retention ranks manifests from the same GC tick by the order of their
  // records.
  virtual Entries in_order_of_push(const LayoutIndex& index, const OciLayout& layout) = 0;
  // Fails with ErrorCode::corrupt if the content does not match the digest.
  virtual io::Task<Result<std::string>> read_manifest(OciLayout layout, oci::Digest digest) = 0;
  virtual io::Task<bool> is_absent(OciLayout layout, oci::Digest digest) = 0;

  // Makes the blobs present in the repository, and adds the number of those that the registry lacked to `added`.
  virtual io::Task<Result<void>> import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                              std::size_t& added) = 0;
  // Keeps an imported manifest from garbage collection for a while. Fails with ErrorCode::not_found if it is gone.
  virtual io::Task<Result<void>> confirm_manifest(oci::RepositoryName repository, oci::Digest digest) = 0;
  // Returns the manifest of the tag if the tag exists and the import may not move it.
  virtual io::Task<Result<std::optional<oci::Digest>>> fixed_target(oci::RepositoryName repository, oci::Tag tag) = 0;
  virtual std::size_t max_tags_per_put() const = 0;
  virtual io::Task<Result<void>> put_manifest(oci::RepositoryName repository, oci::Digest digest,
                                              std::string media_type, std::string body, std::vector<oci::Tag> tags) = 0;
};

}  // namespace hansa::importer
