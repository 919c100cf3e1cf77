// Unpacks an OCI archive, which is an image layout in a tar file, so that the importer can read it as a directory.
// `ctr images export` and `podman save --format oci-archive` write such files. Compressed archives are accepted too.
//
// Only regular files at the paths that the image layout specification defines are unpacked. An entry can therefore not
// create a link or write outside the directory.
//
// Thread safety: none. All functions block.
#pragma once

#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/result.h"

namespace hansa::importer {

inline constexpr std::size_t max_archive_entries = 1'000'000;
inline constexpr std::uint64_t max_archive_bytes = 16 * 1024 * GiB;  // Decompressed.
// Unpacking leaves at least this many bytes free on the disk, for the registry's metadata.
inline constexpr std::uint64_t unpack_reserve = 64 * 1024 * 1024;

class UnpackedArchive {
 public:
  // Uses a hidden directory in `data_directory`, so that blobs can be hard-linked from it. The caller must hold the
  // lock of the data directory.
  explicit UnpackedArchive(const std::string& data_directory) : directory_(data_directory + "/.import-archive") {}
  // Removes the directory.
  ~UnpackedArchive();
  UnpackedArchive(const UnpackedArchive&) = delete;
  UnpackedArchive& operator=(const UnpackedArchive&) = delete;

  // Unpacks and syncs the layout in `file`. Fails with ErrorCode::invalid if the file is not a complete tar archive,
  // with ErrorCode::unsupported if it holds no OCI layout, with ErrorCode::too_large beyond the limits above,
  // and with ErrorCode::out_of_space.
  Result<void> unpack(const std::string& file);

  const std::string& directory() const { return directory_; }

 private:
  const std::string directory_;
};

}  // namespace hansa::importer
