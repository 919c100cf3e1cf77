// The records that name objects in a bucket (docs/design/bucket-gc.md). The rules in records.h apply.
//
// A *store* is one bucket location of the configuration, named "default" or by its subPaths route, such as "/team".
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "catalog/records/key_names.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

inline constexpr std::string_view default_store = "default";
inline constexpr std::size_t max_object_checksum_bytes = 128 * 1024;  // Leaves space for a manifest in the commit.

// A complete object with the content of one digest.
struct BucketObject {
  std::string key;         // Relative to the store's root directory.
  std::uint64_t size = 0;  // In bytes.
  TickNumber tick = 0;     // The tick that the key contains, at which the upload began. 0 for an adopted object.
  bool adopted = false;    // True if zot wrote the object.
  // The checksums of its chunks, as UTF-8 text that the catalog does not interpret. Empty if they are not known.
  std::string checksums = {};
  bool operator==(const BucketObject&) const = default;
};

// The current object of a digest in one store. Stored at object/<store>/<digest>.
struct ObjectRecord : RecordBase {
  static const Codec<ObjectRecord> codec;
  BucketObject object;
  bool damaged = false;  // A read found the object missing or wrong. The next upload replaces it.
};

// An object that was replaced or is no longer referenced. Stored at trash/<store>/<object key>. The record outlives the
// object until the key is below the horizon, so that no commit can name the key again.
struct TrashRecord : RecordBase {
  static const Codec<TrashRecord> codec;
  oci::Digest digest;
  BucketObject object;   // Without checksums.
  bool deleted = false;  // The bucket has confirmed the delete.
};

// Commits refuse new objects whose tick is below `tick`. The sweeper raises the horizon before it deletes objects that
// no record names. Stored at horizon.
struct HorizonRecord : RecordBase {
  static const Codec<HorizonRecord> codec;
  TickNumber tick = 0;
};

namespace keys {
inline constexpr std::string_view horizon = key_name::horizon;
inline constexpr std::string_view objects = key_name::object;  // The prefix of all object records.
inline constexpr std::string_view trashed = key_name::trash;   // The prefix of all trash records.
// Returns `prefix`, the store's name and '/'. In the name, '/' and '%' are percent-encoded.
std::string in_store(std::string_view prefix, std::string_view store);
std::string object(std::string_view store, const oci::Digest& digest);
// Returns the key of the Marker that exists while the object's record is damaged, so that such records can be counted.
std::string damaged_object(std::string_view store, const oci::Digest& digest);
std::string trash(std::string_view store, std::string_view object_key);
}  // namespace keys

struct StoreKey {
  std::string store;
  std::string rest;
};
// Splits a key that begins with the result of keys::in_store(). Fails with ErrorCode::corrupt for any other key.
Result<StoreKey> split_store_key(std::string_view key);

}  // namespace hansa::catalog
