// RegistryWriter is the half of a LayoutAccess that writes into the registry, with the same code as a push. A derived
// class reads the source.
#pragma once

#include <string>

#include "extensions/migrate/layout/layout_index.h"
#include "registry/auth/access.h"
#include "registry/registry.h"

namespace hansa::importer {

class RegistryWriter : public LayoutAccess {
 public:
  // `registry` must outlive this object. See ImportOptions for `overwrite`.
  RegistryWriter(registry::Registry& registry, bool overwrite)
      : registry_(registry), overwrite_(overwrite), access_({}, auth::allow_everything()) {}

  io::Task<Result<void>> import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                      std::size_t& added) override;
  io::Task<Result<void>> confirm_manifest(oci::RepositoryName repository, oci::Digest digest) final;
  io::Task<Result<std::optional<oci::Digest>>> fixed_target(oci::RepositoryName repository, oci::Tag tag) final;
  std::size_t max_tags_per_put() const final { return registry::max_tags_per_push; }
  io::Task<Result<void>> put_manifest(oci::RepositoryName repository, oci::Digest digest, std::string media_type,
                                      std::string body, std::vector<oci::Tag> tags) final;

 private:
  // Transfers a blob that no repository of the registry has.
  virtual io::Task<Result<void>> transfer_blob(registry::Registry& registry, OciLayout layout, oci::Digest digest) = 0;

  registry::Registry& registry_;
  const bool overwrite_;
  const auth::Access access_;
};

}  // namespace hansa::importer
