// SourceTree reads a tree of files that lies in a directory, an archive or a bucket, and never changes it. Paths are
// relative to its root.
//
// Thread safety: use it on one executor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "base/oci/push_time.h"
#include "extensions/migrate/importer/source_files.h"
#include "store/object_store/object_store.h"

namespace hansa::importer {

class SourceTree {
 public:
  struct File {
    std::string path;
    std::int64_t modified = 0;  // The result of modification_time(). It is 0 in a bucket.
    bool regular = true;        // False for a symbolic link, which is not followed, and for a pipe or a device.
  };
  using Visit = std::function<void(const File&)>;

  virtual ~SourceTree() = default;
  virtual std::string location(const std::string& path) const = 0;  // For messages.
  // Visits all files at any depth of `directory`, which ends with '/' and need not exist. `visit` may run on a pool.
  virtual io::Task<Result<void>> list(std::string directory, Visit visit) = 0;
  // Fails with ErrorCode::too_large if the file has more than `limit` bytes.
  virtual io::Task<Result<std::string>> read(std::string path, std::size_t limit);
  // Fails with ErrorCode::not_found if there is no such file.
  virtual io::Task<Result<SourceFile>> open(std::string path) = 0;
  // Also returns true for a path that cannot be examined, so that the attempt to read it reports the reason.
  io::Task<bool> has(std::string path);
  // Returns the path for a hard link, or an empty string if the tree is not a directory.
  virtual std::string file_on_disk(const std::string& /*path*/) const { return {}; }
};

// Returns when a file was last changed, in nanoseconds since the Unix epoch, or 0 if that is unknown. Blocks.
std::int64_t modification_time(const std::string& path);
// Returns that time as the one at which a registry has recorded a push, or nullopt if it is unknown.
std::optional<oci::PushTime> as_push_time(std::int64_t modified);

std::unique_ptr<SourceTree> make_directory_tree(std::string root);
// `store` must outlive the result.
std::unique_ptr<SourceTree> make_bucket_tree(object_store::ObjectStore& store);

}  // namespace hansa::importer
