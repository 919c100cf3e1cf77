// The dependencies and counters that the parts of a Storage share. Private to this module. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "bucket/storage.h"

namespace hansa::bucket {

struct Environment {
  const StoragePorts ports;
  const StorageOptions options;

  // See StorageStats.
  std::atomic<std::uint64_t> cache_hits = 0;
  std::atomic<std::uint64_t> cache_misses = 0;
  std::atomic<std::uint64_t> cache_evictions = 0;
  std::atomic<std::uint64_t> cache_errors = 0;
  std::atomic<std::uint64_t> downloaded_bytes = 0;
  std::atomic<std::uint64_t> uploaded_bytes = 0;
  std::atomic<std::uint64_t> spilled_bytes = 0;
  std::atomic<std::uint64_t> damaged_objects = 0;

  Result<object_store::ObjectStore*> find_store(const std::string& name) const {
    const auto found = ports.stores.find(name);
    if (found != ports.stores.end()) return found->second;
    return make_error(ErrorCode::unavailable, "this node has no store \"" + name + "\"; add it to storage.subPaths");
  }
  std::string new_key() const { return new_object_key(options.cluster_id, ports.current_tick(), ports.random); }

  // The directory of the files that a restart removes.
  std::string temporary_directory() const { return options.directory + "/tmp"; }
  std::string temporary_path(const std::string& name) const { return temporary_directory() + "/" + name; }
  std::string new_temporary_name() const {
    constexpr std::size_t random_bytes = 12;
    return ports.random.hex(random_bytes);
  }
  // Creates a temporary file, and the directory if it has been removed. Blocks.
  Result<std::unique_ptr<io::File>> create_temporary(const std::string& name) const {
    auto file = ports.disk.open(temporary_path(name), io::OpenMode::create_new);
    if (file || file.error().code != ErrorCode::not_found) return file;
    HANSA_CHECK(ports.disk.make_directories(temporary_directory()));
    return ports.disk.open(temporary_path(name), io::OpenMode::create_new);
  }
};

}  // namespace hansa::bucket
