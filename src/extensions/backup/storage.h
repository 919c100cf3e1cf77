// Storage is the directory or the bucket that holds backups. Keys are relative paths. Errors name the location.
//
// Thread safety: use it on one executor. Calls may overlap.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/random.h"
#include "extensions/backup/streams.h"
#include "store/object_store/object_store.h"

namespace hansa::backup {

class Storage {
 public:
  using VisitKeys = std::function<io::Task<Result<void>>(std::vector<std::string> keys)>;
  using VisitFile = std::function<void(const std::string& key, std::uint64_t size)>;

  virtual ~Storage() = default;
  virtual std::string location(const std::string& key) const = 0;

  // Stores or replaces a file of `size` bytes. It appears whole, and only if `content` ends without an error.
  virtual io::Task<Result<void>> put(std::string key, io::ByteSource& content, std::uint64_t size) = 0;
  // Both fail with ErrorCode::not_found if the file is absent.
  virtual io::Task<Result<Stream>> get(std::string key) = 0;
  virtual io::Task<Result<std::uint64_t>> size(std::string key) = 0;
  // Succeeds if the file is absent.
  virtual io::Task<Result<void>> remove(std::string key) = 0;
  // Visits, page by page, all keys below `prefix`, which ends with '/'. The visitor may remove them.
  virtual io::Task<Result<void>> list(std::string prefix, VisitKeys visit) = 0;
  // Visits the files below `prefix` at a lower cost than size() for each of them. It may omit some.
  virtual io::Task<Result<void>> list_sizes(std::string /*prefix*/, VisitFile /*visit*/) { co_return {}; }
  virtual io::Task<Result<bool>> is_empty() = 0;
  // Makes the earlier puts and removals below `prefix` survive a power failure.
  virtual io::Task<Result<void>> flush(std::string prefix) = 0;
  // Removes what interrupted puts have left below `prefix`. No put may be running there.
  virtual io::Task<Result<void>> remove_unfinished(std::string prefix) = 0;
  // Returns true if a request without credentials can read the file.
  virtual io::Task<Result<bool>> is_public(std::string key) = 0;
};

io::Task<Result<void>> put_text(Storage& storage, std::string key, std::string text);
// Fails with ErrorCode::too_large if the file has more than `limit` bytes.
io::Task<Result<std::string>> read_text(Storage& storage, std::string key, std::size_t limit);

// `root` is an absolute path, which the first put creates. The storage uses no links, locks or special modes, so the
// process's umask decides who can read the files. The references must outlive the result.
std::unique_ptr<Storage> make_directory_storage(io::Disk& disk, io::Random& random, std::string root);
std::unique_ptr<Storage> make_bucket_storage(object_store::ObjectStore& bucket);

}  // namespace hansa::backup
