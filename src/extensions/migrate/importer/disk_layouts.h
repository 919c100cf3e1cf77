// DiskLayouts reads OCI layouts from directories, and writes them into the registry with the same code as a push.
#pragma once

#include <string>

#include "extensions/migrate/importer/import.h"
#include "extensions/migrate/importer/registry_writer.h"
#include "extensions/migrate/importer/source_files.h"

namespace hansa::importer {

class DiskLayouts final : public RegistryWriter {
 public:
  // `registry` must outlive this object.
  DiskLayouts(registry::Registry& registry, const ImportOptions& options)
      : RegistryWriter(registry, options.overwrite),
        transfer_(options.copy                       ? Transfer::copy
                  : options.copy_across_file_systems ? Transfer::link_or_copy
                                                     : Transfer::link) {}

  io::Task<Result<std::string>> read_index(OciLayout layout) override;
  Entries in_order_of_push(const LayoutIndex& index, const OciLayout& layout) override;
  io::Task<Result<std::string>> read_manifest(OciLayout layout, oci::Digest digest) override;
  io::Task<bool> is_absent(OciLayout layout, oci::Digest digest) override;

 private:
  io::Task<Result<void>> transfer_blob(registry::Registry& registry, OciLayout layout, oci::Digest digest) override;

  const Transfer transfer_;
};

}  // namespace hansa::importer
