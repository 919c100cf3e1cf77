// Inspector reads the start of a manifest's blobs to learn what the manifest really is, and remembers the result.
//
// The methods fail with the errors of the blob plane.
//
// Thread safety: may be used from any executor. The plane must outlive it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/lru.h"
#include "catalog/records/records.h"
#include "registry/manifest_loader.h"
#include "registry/plane/blob_plane.h"

namespace hansa::policy {

inline constexpr std::size_t max_inspected_layers = 1024;  // A manifest with more counts as a container image.
inline constexpr std::size_t max_remembered_shapes = 20'000;

struct Shape {
  std::vector<catalog::ReferenceItem> references;
  bool runnable = false;          // A runtime may start a container from it.
  bool only_documents = false;    // It has layers, and each is_document().
  bool has_archive = false;       // A layer is_runnable_layer().
  bool has_system_files = false;  // An archive has a path that is_system_path(), or a layer is foreign.
  bool has_chart = false;         // An archive has NAME/Chart.yaml.
  // For an index, the children whose descriptors have the field `data`. A client that reads the index can read them
  // too.
  std::vector<oci::Digest> embedded;
  bool lists_other_content = false;  // For an index, an entry that cannot be a manifest of this registry.
};

class Inspector {
 public:
  explicit Inspector(registry::BlobPlane& plane) : plane_(plane), loader_(plane, /*cache_bytes=*/0) {}

  // The arguments must outlive the tasks.
  io::Task<Result<std::shared_ptr<const Shape>>> shape_of(const oci::RepositoryName& repository,
                                                          const oci::Digest& digest,
                                                          const catalog::ManifestRecord& record);
  // Returns true if a runtime may take this blob for a manifest.
  io::Task<Result<bool>> is_disguised_manifest(const oci::RepositoryName& repository, const oci::Digest& digest,
                                               std::uint64_t size);

 private:
  io::Task<Result<void>> inspect_layers(const oci::RepositoryName& repository, Shape& shape);
  io::Task<Result<bool>> has_runnable_config(const oci::RepositoryName& repository, const Shape& shape);

  registry::BlobPlane& plane_;
  registry::ManifestLoader loader_;
  LruCache<oci::Digest, const Shape> shapes_{{.weight = 16 * MiB, .entries = max_remembered_shapes}};
  LruCache<oci::Digest, const bool> blobs_{{.weight = max_remembered_shapes}};
};

}  // namespace hansa::policy
