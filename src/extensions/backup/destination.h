// Destination is the layout of backups in a Storage (docs/design/backup.md):
//
//   hansa-backup.json              the format
//   blobs/<algorithm>/<xx>/<hex>   blobs, manifest bodies and segments of entries, shared by all generations
//   generations/<number>.json      one backup; it is written last
//   locks/                         see destination_lock.h
//
// Reads fail with ErrorCode::corrupt if a file is damaged, and with ErrorCode::unsupported if it has a newer format.
//
// Thread safety: as for Storage.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/backup/entry.h"
#include "extensions/backup/storage.h"

namespace hansa::backup {

inline constexpr std::size_t max_segment_bytes = 8 * MiB;
inline constexpr std::string_view blobs_prefix = "blobs/";

// A backup of one point in time.
struct Generation {
  std::uint64_t number = 0;  // Counts from 1 within a destination.
  std::string created;       // RFC 3339, in UTC and whole seconds.
  std::string registry;      // See catalog::FormatRecord::registry.
  Contents contents;
  std::uint64_t missing = 0;          // The number of blobs that the registry could not supply.
  std::vector<oci::Digest> segments;  // Their concatenation is the entries after the Contents.
};

struct Segment {
  std::vector<RecordEntry> records;
  std::vector<BlobEntry> blobs;
};

std::string blob_key(const oci::Digest& digest);
// Returns nullopt if `key` is not a result of blob_key().
std::optional<oci::Digest> digest_of_key(std::string_view key);

class Destination {
 public:
  // `storage` must outlive the object.
  explicit Destination(Storage& storage) : storage_(storage) {}
  Storage& storage() const { return storage_; }

  // Checks the format. Fails with ErrorCode::not_found if the storage is not a destination of backups.
  io::Task<Result<void>> open();
  // Like open(), but makes an empty storage a destination. Fails with ErrorCode::denied if anyone can read it.
  io::Task<Result<void>> open_for_writing();

  io::Task<Result<std::vector<std::uint64_t>>> generations();  // In ascending order.
  // Reads the newest generation if `number` is absent. Fails with ErrorCode::not_found if there is no such generation.
  io::Task<Result<Generation>> read_generation(std::optional<std::uint64_t> number);
  // Makes all blobs durable, and then the generation under the next number, which it returns.
  io::Task<Result<std::uint64_t>> add_generation(Generation generation);
  io::Task<Result<void>> remove_generation(std::uint64_t number);

  io::Task<Result<Segment>> read_segment(oci::Digest digest);
  // Stores encoded entries unless an intact copy exists.
  io::Task<Result<oci::Digest>> add_segment(std::string entries);

 private:
  Storage& storage_;
};

}  // namespace hansa::backup
