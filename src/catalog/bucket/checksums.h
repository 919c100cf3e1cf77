// The chunk checksums of an object: one CRC32C per blob::chunk_size bytes, against which ranges are verified. The value
// of Object::checksums says where they are:
//
//   ""                         There are none.
//   "crc:" and 8 hex digits    They are in the value itself, in the order of the chunks.
//   per chunk
//   "crc-object"               They are in the object at checksums_key(), in the format of store/blob/disk/sidecar.h.
//
// Any other value counts as none, so that later versions can add formats.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "catalog/bucket/object.h"
#include "store/blob/disk/content_hasher.h"
#include "store/blob/disk/sidecar.h"
#include "store/object_store/object_store.h"

namespace hansa::bucket {

using blob::disk::ChunkSummer;
using blob::disk::ChunkSums;
using blob::disk::ContentHasher;

// An object of up to this many bytes has no checksums, because reading all of it takes hardly longer than a range.
inline constexpr std::uint64_t max_small_size = 1 * MiB;
inline constexpr std::uint64_t max_inline_checksums = 128;
inline constexpr std::string_view checksums_in_object = "crc-object";

// Returns the value of Object::checksums for a new object of `size` bytes.
std::string describe_checksums(std::uint64_t size, const ChunkSums& sums);

// Writes the object with the checksums, if `object` has one.
io::Task<Result<void>> write_checksums(object_store::ObjectStore& store, Object object, ChunkSums sums);
// Returns nullopt if there are no checksums, or if they are missing or damaged. Fails only if the bucket does.
io::Task<Result<std::optional<ChunkSums>>> read_checksums(object_store::ObjectStore& store, Object object);

}  // namespace hansa::bucket
