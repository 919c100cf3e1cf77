// DiskLayouts reads OCI layouts from directories, and writes them into the registry with the same code as a push.
#pragma once

#include <string>

#include "auth/access.h"
#include "importer/import.h"
#include "importer/layout/layout_access.h"
#include "registry/registry.h"

namespace hansa::importer {

class DiskLayouts final : public LayoutAccess {
 public:
  // `registry` must outlive this object.
  DiskLayouts(registry::Registry& registry, const ImportOptions& options)
      : registry_(registry),
        copy_(options.copy),
        copy_across_file_systems_(options.copy_across_file_systems),
        overwrite_(options.overwrite),
        access_({}, auth::allow_everything()) {}

  io::Task<Result<std::string>> read_index(OciLayout layout) override;
  Entries in_order_of_push(const LayoutIndex& index, const OciLayout& layout) override;
  io::Task<Result<std::string>> read_manifest(OciLayout layout, oci::Digest digest) override;
  io::Task<bool> is_absent(OciLayout layout, oci::Digest digest) override;
  io::Task<Result<void>> import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                      std::size_t& added) override;
  io::Task<Result<void>> confirm_manifest(oci::RepositoryName repository, oci::Digest digest) override;
  io::Task<Result<std::optional<oci::Digest>>> fixed_target(oci::RepositoryName repository, oci::Tag tag) override;
  std::size_t max_tags_per_put() const override { return registry::max_tags_per_push; }
  io::Task<Result<void>> put_manifest(oci::RepositoryName repository, oci::Digest digest, std::string media_type,
                                      std::string body, std::vector<oci::Tag> tags) override;

 private:
  io::Task<Result<void>> import_file(oci::RepositoryName repository, oci::Digest digest, std::string path);

  registry::Registry& registry_;
  const bool copy_;
  const bool copy_across_file_systems_;
  const bool overwrite_;
  const auth::Access access_;
};

}  // namespace hansa::importer
