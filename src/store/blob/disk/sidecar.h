// A blob's sidecar file stores one CRC32C per 64 KiB chunk, followed by a checksum over the sidecar and the blob's
// digest. If a sidecar is missing, torn or belongs to another blob, the blob is hashed in full before any of it is
// served and the sidecar is rebuilt (P4). A blob of a single chunk has no sidecar, because hashing it on open costs no
// more than opening a second file.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/io/disk.h"
#include "base/oci/digest.h"
#include "store/blob/store.h"

namespace hansa::blob::disk {

using ChunkSums = std::vector<std::uint32_t>;

inline std::uint64_t chunk_count(std::uint64_t size) {
  return (size + chunk_size - 1) / chunk_size;
}

inline bool has_sidecar(std::uint64_t blob_size) {
  return blob_size > chunk_size;
}

std::size_t sidecar_size(std::uint64_t blob_size);  // In bytes.
std::string encode_sidecar(const oci::Digest& digest, std::uint64_t size, const ChunkSums& sums);
// Returns nullopt unless `file` is a valid sidecar for this digest and size.
std::optional<ChunkSums> decode_sidecar(ConstBytes file, const oci::Digest& digest, std::uint64_t size);

// Passes the first `length` bytes of the file to `use`, in order, or fewer if the file is shorter. Blocks.
Result<void> read_all(io::File& file, std::uint64_t length, const std::function<void(ConstBytes)>& use);
// Like read_all(), for the range [from, end).
Result<void> read_part(io::File& file, std::uint64_t from, std::uint64_t end,
                       const std::function<void(ConstBytes)>& use);

// Passes up to max_piece bytes of [at, end) to `use` and advances `at`. Returns true at `end` or at the end of the
// file. Reading in pieces keeps a large file from delaying shutdown or other work on the pool.
Result<bool> read_piece(io::File& file, std::uint64_t& at, std::uint64_t end,
                        const std::function<void(ConstBytes)>& use);
inline constexpr std::uint64_t max_piece = 64 * MiB;

// Computes chunk checksums incrementally.
class ChunkSummer {
 public:
  void update(ConstBytes data);
  // Returns the checksums of all data so far. The last chunk may be short.
  ChunkSums sums() const;

 private:
  ChunkSums full_;
  std::uint32_t current_ = 0;
  std::size_t chunk_bytes_ = 0;  // Bytes in the current chunk.
};

}  // namespace hansa::blob::disk
