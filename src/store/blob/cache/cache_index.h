// The record of the blobs in the local cache, and its temporary files.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/disk.h"
#include "base/io/random.h"
#include "base/lru.h"
#include "base/mutex.h"
#include "base/oci/digest.h"

namespace hansa::blob {

// The name of a cached file contains all of this, so that a start needs only to list the directory.
struct CacheEntry {
  std::uint64_t sequence = 0;  // Orders the files by age, and keeps a late removal from hitting a newer copy.
  std::uint64_t size = 0;      // Of the blob, in bytes.
  oci::Digest digest;
  bool secondary =
      false;  // Another node is responsible for the blob, so this copy is evicted first unless it is in use.
  // These are not part of the name.
  bool idle = false;          // Unused since the last CacheIndex::take_idle().
  std::uint64_t used_at = 0;  // The latest sequence number at the time of its last use.
  // The blob counts as being read while a caller of CacheIndex::use() keeps its copy of this.
  std::shared_ptr<const bool> readers = nullptr;

  std::string file_name() const;  // [s]<sequence>-<size>-<algorithm>-<hex>
  static std::optional<CacheEntry> parse(std::string_view file_name);
};

// Returns the bytes of disk that the file of a blob occupies, with its checksums and rounded up to whole blocks.
std::uint64_t cached_file_size(std::uint64_t blob_size);

// CacheIndex records which blobs the local cache holds, and decides which of them to evict. It performs no I/O.
//
// Blobs that are being read go last. The others go in the order of their last use, but the secondary ones first. A
// secondary blob loses that mark when it proves to be in use: it is read in ranges, or is used twice, with another blob
// stored in between, while the oldest blob is not used at all. Pulls that cycle through more blobs than fit do not meet
// that test, so they leave the primary blobs in place. Thread-safe.
class CacheIndex {
 public:
  CacheIndex(std::uint64_t max_bytes, std::size_t max_files) : max_bytes_(max_bytes), max_files_(max_files) {}

  // Adds the entries found at startup. Returns those that are duplicates or exceed the limits.
  std::vector<CacheEntry> load(std::vector<CacheEntry> entries);

  bool could_hold(std::uint64_t size) const { return max_files_ > 0 && cached_file_size(size) <= max_bytes_; }
  bool contains(const oci::Digest& digest) const;
  // Returns the entry and makes it the most recently used.
  std::optional<CacheEntry> use(const oci::Digest& digest);
  // Notes that a client reads the blob in ranges, and so will be back. The blob may be absent.
  void note_ranges(const oci::Digest& digest);

  // Reserves space for a blob of `size` bytes, and evicts at least `min_freed` bytes. Returns the evicted entries, or
  // nullopt, with nothing changed, if evicting all would not suffice. Either release() or commit() must follow.
  std::optional<std::vector<CacheEntry>> reserve(std::uint64_t size, std::uint64_t min_freed);
  void release(std::uint64_t size);
  CacheEntry new_entry(const oci::Digest& digest, std::uint64_t size, bool secondary);
  // Turns a reservation into an entry. Returns the entry that it replaces.
  std::optional<CacheEntry> commit(const CacheEntry& entry);
  // Returns false if the entry was already removed or replaced.
  bool remove(const CacheEntry& entry);
  // Removes and returns the entries that were not used since the previous call.
  std::vector<CacheEntry> take_idle();
  // Removes and returns the next entries to evict that occupy at least `bytes`, or all of them.
  std::vector<CacheEntry> shrink(std::uint64_t bytes);

  std::uint64_t bytes() const;
  std::uint64_t files() const;

 private:
  // What is known of a blob that is absent.
  struct Past {
    std::uint64_t used_at = 0;
    bool has_ranges = false;
  };
  void remember(const oci::Digest& digest, Past past) HANSA_REQUIRES(mutex_);
  bool has_older_than(std::uint64_t used_at) const HANSA_REQUIRES(mutex_);
  CacheEntry& touch(const oci::Digest& digest) HANSA_REQUIRES(mutex_);
  oci::Digest next_to_evict() HANSA_REQUIRES(mutex_);
  std::optional<CacheEntry> insert(const CacheEntry& entry) HANSA_REQUIRES(mutex_);
  std::optional<CacheEntry> take(oci::Digest digest) HANSA_REQUIRES(mutex_);
  void evict(std::uint64_t min_freed, std::vector<CacheEntry>& evicted) HANSA_REQUIRES(mutex_);

  const std::uint64_t max_bytes_;
  const std::size_t max_files_;
  mutable Mutex mutex_;
  Lru<oci::Digest, CacheEntry> entries_ HANSA_GUARDED_BY(mutex_);     // Weighted by cached_file_size().
  Lru<oci::Digest, oci::Digest> secondary_ HANSA_GUARDED_BY(mutex_);  // Those of entries_ that are evicted first.
  Lru<oci::Digest, Past> absent_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t reserved_bytes_ HANSA_GUARDED_BY(mutex_) = 0;
  std::size_t reserved_files_ HANSA_GUARDED_BY(mutex_) = 0;
  std::uint64_t last_sequence_ HANSA_GUARDED_BY(mutex_) = 0;
};

// TemporaryFiles names and creates files in the directory tmp/ of a cache, which the next start empties. Thread-safe.
class TemporaryFiles {
 public:
  TemporaryFiles(io::Disk& disk, io::Random& random, const std::string& cache_directory)
      : disk_(disk), random_(random), directory_(cache_directory + "/tmp") {}

  const std::string& directory() const { return directory_; }
  std::string path(const std::string& name) const { return directory_ + "/" + name; }
  std::string new_name() const {
    constexpr std::size_t random_bytes = 12;
    return random_.hex(random_bytes);
  }
  // Creates the file, and the directory if it has been removed. Blocks.
  Result<std::unique_ptr<io::File>> create(const std::string& name) const {
    auto file = disk_.open(path(name), io::OpenMode::create_new);
    if (file || file.error().code != ErrorCode::not_found) return file;
    HANSA_RETURN_IF_ERROR(disk_.make_directories(directory_));
    return disk_.open(path(name), io::OpenMode::create_new);
  }

 private:
  io::Disk& disk_;
  io::Random& random_;
  const std::string directory_;
};

}  // namespace hansa::blob
