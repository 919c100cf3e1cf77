// Describes the object that holds a blob in a bucket, and defines the format of object keys (docs/design/bucket.md):
//
//   _hansa/<cluster id>/objects/<32 random hex digits>-<GC tick>       the content
//   _hansa/<cluster id>/objects/<32 random hex digits>-<GC tick>.crc   the chunk checksums of a large object
//
// Keys are relative to the store's root directory and are never reused.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/io/random.h"
#include "base/oci/digest.h"

namespace hansa::bucket {

struct Object {
  std::string store;  // "default" or a subPaths route.
  oci::Digest digest;
  std::string key;
  std::uint64_t size = 0;  // In bytes.
  // Opaque ASCII text of at most max_checksums_length characters, which the object's record must preserve. It is empty
  // for small objects and for those adopted from zot's bucket. Both are hashed whole before a range of them is served.
  std::string checksums;

  bool operator==(const Object&) const = default;
};

// The bytes [offset, end) of a blob.
struct Span {
  std::uint64_t offset = 0;
  std::uint64_t end = 0;

  std::uint64_t length() const { return end - offset; }
  bool contains(std::uint64_t position) const { return position >= offset && position < end; }
  bool operator==(const Span&) const = default;
};

inline constexpr std::size_t max_checksums_length = 1100;

// Returns "_hansa/<cluster id>/objects/".
std::string objects_prefix(std::string_view cluster_id);
// Returns a new key for an upload that begins at `tick`.
std::string new_object_key(std::string_view cluster_id, std::uint64_t tick, io::Random& random);
// Returns the tick in the key of an object or of its checksums, or nullopt if new_object_key() did not produce the key.
std::optional<std::uint64_t> tick_of_key(std::string_view key);
// Returns the key under which the checksums of the object `key` lie, if they are not in its record. They are deleted
// together with the object.
std::string checksums_key(std::string_view key);
// Returns true if an object with this value of Object::checksums has a second object at checksums_key().
bool has_checksums_object(std::string_view checksums);
// Reverses checksums_key(), and returns other keys unchanged. A listed key is in use if a record names the result.
std::string_view content_key(std::string_view key);

}  // namespace hansa::bucket
