// RegistryWriter is the half of a LayoutAccess that copies from a tree of files to a destination. A derived class knows
// where the tree has each part of a layout.
#pragma once

#include <map>
#include <string>

#include "base/log.h"
#include "extensions/migrate/importer/destination.h"
#include "extensions/migrate/importer/progress.h"
#include "extensions/migrate/importer/source_tree.h"
#include "extensions/migrate/layout/layout_index.h"

namespace hansa::importer {

// The references must outlive the import.
struct ImportPorts {
  SourceTree& source;
  Destination& destination;
  ImportProgress& progress;
  Logger& log;
};

class RegistryWriter : public LayoutAccess {
 public:
  // See ImportOptions for `overwrite`.
  RegistryWriter(const ImportPorts& ports, bool overwrite) : ports_(ports), overwrite_(overwrite) {}

  void begin(const OciLayout& layout, std::size_t number, std::size_t count) final;
  io::Task<Result<void>> import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                      std::size_t& added) override;
  io::Task<Result<void>> confirm_manifest(oci::RepositoryName repository, oci::Digest digest) final;
  io::Task<Result<std::optional<oci::Digest>>> fixed_target(oci::RepositoryName repository, oci::Tag tag) final;
  std::size_t max_tags_per_put() const final { return ports_.destination.max_tags_per_put(); }
  io::Task<Result<void>> put_manifest(oci::RepositoryName repository, SourceManifest manifest) final;
  io::Task<Result<void>> admit(oci::RepositoryName repository) final {
    return ports_.destination.admit(std::move(repository));
  }
  io::Task<Result<oci::NamespaceAccess>> namespace_of(std::string name_space) final {
    return ports_.destination.namespace_of(std::move(name_space));
  }
  io::Task<Result<std::vector<oci::Digest>>> purged_from(oci::RepositoryName repository) final {
    HANSA_CO_TRY(LookupAnswer answer, co_await ports_.destination.look_up(std::move(repository), {.purged = true}));
    co_return std::move(answer.purged);
  }

 private:
  virtual std::string blob_path(const OciLayout& layout, const oci::Digest& digest) const = 0;
  io::Task<Result<void>> import_blob(const OciLayout& layout, const oci::Descriptor& blob, std::size_t& added);

  const ImportPorts ports_;
  const bool overwrite_;
  std::string step_;                                      // Names the current layout in the progress.
  std::map<oci::Digest, oci::RepositoryName> delivered_;  // Where this source's own bytes have gone.
};

}  // namespace hansa::importer
