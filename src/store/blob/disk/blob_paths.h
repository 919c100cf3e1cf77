// Builds the paths below the store's root (see disk_store.h). Paths contain only digests and validated ids.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/oci/digest.h"

namespace hansa::blob::disk {

inline constexpr std::array all_algorithms = {oci::Algorithm::sha256, oci::Algorithm::sha384, oci::Algorithm::sha512};

class BlobPaths {
 public:
  explicit BlobPaths(std::string root) : root_(std::move(root)) {}
  std::string blobs() const { return root_ + "/blobs"; }
  std::string staging() const { return root_ + "/staging"; }
  std::string trash() const { return root_ + "/trash"; }
  std::string quarantine() const { return root_ + "/quarantine"; }

  std::string algorithm_directory(oci::Algorithm algorithm) const;
  std::string directory(const oci::Digest& digest) const;  // blobs/<algorithm>/<first two hex digits>
  std::string file(const oci::Digest& digest) const;
  std::string sidecar(const oci::Digest& digest) const { return file(digest) + ".crc"; }
  std::string staged(std::string_view id) const { return staging() + "/" + std::string(id); }
  // The checksums of a staged blob, until it is installed.
  std::string staged_sidecar(std::string_view id) const { return staged(id) + ".crc"; }
  // trash/<tick>-<algorithm>-<hex>
  std::string trashed(const oci::Digest& digest, std::uint64_t tick) const;
  std::string quarantined(const oci::Digest& digest, std::string_view nonce) const;

 private:
  std::string root_;
};

// Parse the name of a file in the trash. Return nullopt for names that the store did not create.
std::optional<std::uint64_t> tick_of_trash(std::string_view name);
std::optional<oci::Digest> digest_of_trash(std::string_view name);
// Returns true if `id` is a valid staging file name: 1 to 128 characters from a-z, A-Z, 0-9, '-' and '_'.
bool is_staging_id(std::string_view id);

}  // namespace hansa::blob::disk
