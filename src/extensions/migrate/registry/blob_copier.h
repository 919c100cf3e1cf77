// BlobCopier brings the blobs of many concurrent images from a running registry to the destination. It downloads each
// blob once, continues a download that breaks, and mounts the blob into further repositories.
//
// Thread safety: use it on the executor of the source and the destination.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "extensions/migrate/importer/progress.h"
#include "extensions/migrate/registry/repository_plan.h"

namespace hansa::importer {

inline constexpr std::uint64_t max_kept_config_bytes = 64 * MiB;  // The others are read again for their dates.
// A few large blobs fill a link. More of them would only increase what an interruption loses.
inline constexpr std::uint64_t large_import_blob = 32 * MiB;
inline constexpr std::size_t max_large_import_blobs = 8;
inline constexpr int max_fruitless_downloads = 4;  // Of one blob, in a row.

class BlobCopier {
 public:
  // The references must outlive this object.
  BlobCopier(SourceRegistry& source, Destination& destination, ImportProgress& progress)
      : source_(source),
        destination_(destination),
        progress_(progress),
        transfers_("transfers of blobs", source.settings().jobs) {}

  // Makes the blob present in the plan's repository. Returns true if this call has transferred its bytes.
  io::Task<Result<bool>> copy(const RepositoryPlan& plan, oci::Descriptor blob);
  // Returns a verified configuration of up to upstream::max_dated_part_bytes, and keeps it for copy().
  io::Task<Result<io::SharedBytes>> read_config(oci::RepositoryName name, oci::Digest digest);

 private:
  io::Task<Result<bool>> place(const RepositoryPlan& plan, oci::Descriptor blob);
  io::Task<Result<SourceFile>> open(oci::RepositoryName name, oci::Descriptor blob, bool may_be_mounted);
  io::Task<Result<io::SharedBytes>> read_whole(oci::RepositoryName name, oci::Digest digest);

  SourceRegistry& source_;
  Destination& destination_;
  ImportProgress& progress_;
  io::Semaphore transfers_;
  io::Semaphore large_transfers_{"transfers of large blobs", max_large_import_blobs};
  io::PerClientSemaphore in_work_{"uses of one blob", 1};  // By DIGEST and by NAME@DIGEST.
  std::map<std::pair<const RepositoryPlan*, oci::Digest>, Result<void>> outcomes_;
  std::map<oci::Digest, oci::RepositoryName> delivered_;  // Where the bytes that this run has downloaded have gone.
  LruCache<std::string, const std::string> configs_{{.weight = max_kept_config_bytes}};  // By DIGEST.
  std::map<oci::Digest, oci::RepositoryName> config_origins_;
};

}  // namespace hansa::importer
