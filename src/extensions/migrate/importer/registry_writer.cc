#include "extensions/migrate/importer/registry_writer.h"

#include <utility>

#include "catalog/plan/plan_adoption.h"

namespace hansa::importer {

io::Task<Result<void>> RegistryWriter::import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                                    std::size_t& added) {
  for (const oci::Descriptor& blob : blobs) {
    const auto present = co_await registry_.head_blob(access_, layout.repository, blob.digest);
    if (present) continue;
    // Repositories often share layers, so try to mount an existing blob first.
    HANSA_CO_TRY(const bool mounted,
                 co_await registry_.mount_blob(access_, layout.repository, blob.digest, std::nullopt));
    if (mounted) continue;
    HANSA_CO_RETURN_IF_ERROR(co_await transfer_blob(registry_, layout, blob.digest));
    ++added;
  }
  co_return {};
}

// The HEAD request renews the manifest (H6).
io::Task<Result<void>> RegistryWriter::confirm_manifest(oci::RepositoryName repository, oci::Digest digest) {
  HANSA_CO_RETURN_IF_ERROR(co_await registry_.head_manifest(access_, std::move(repository), digest));
  co_return {};
}

io::Task<Result<std::optional<oci::Digest>>> RegistryWriter::fixed_target(oci::RepositoryName repository,
                                                                          oci::Tag tag) {
  if (overwrite_) co_return std::optional<oci::Digest>();
  const auto there = co_await registry_.head_manifest(access_, std::move(repository), std::move(tag));
  if (there) co_return std::optional(there->digest);
  if (there.error().code != ErrorCode::not_found) co_return there.error();
  co_return std::optional<oci::Digest>();
}

io::Task<Result<void>> RegistryWriter::put_manifest(oci::RepositoryName repository, oci::Digest digest,
                                                    std::string media_type, std::string body,
                                                    std::vector<oci::Tag> tags) {
  registry::ManifestPush push{.reference = digest,
                              .tags = std::move(tags),
                              .media_type = std::move(media_type),
                              .body = std::move(body),
                              .if_match = {},
                              .if_none_match = false,
                              .check_sizes = false};
  // The user marks the tags as imported, so that a mirror may refresh them.
  auth::Access importer({.user = std::string(catalog::adoption_user), .groups = {}}, auth::allow_everything());
  HANSA_CO_RETURN_IF_ERROR(
      co_await registry_.put_manifest(std::move(importer), std::move(repository), std::move(push)));
  co_return {};
}

}  // namespace hansa::importer
