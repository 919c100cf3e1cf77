// Importer implements the functions of import.h. It imports one repository at a time, blobs before the manifests that
// reference them, and child manifests before their index.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "auth/access.h"
#include "base/log.h"
#include "importer/import.h"
#include "importer/layout_index.h"
#include "io/task.h"
#include "oci/manifest.h"
#include "oci/name.h"
#include "registry/registry.h"

namespace hansa::importer {

// An OCI image layout on disk and the repository into which it is imported.
struct OciLayout {
  std::string path;
  oci::RepositoryName repository;
  // True for the storage of a registry, which leaves untagged manifests to garbage collection. In an export, a manifest
  // without a name is there because the user wants it.
  bool from_registry = false;
};

// Returns the path of a blob in a layout.
std::string layout_file(const std::string& layout, const oci::Digest& digest);

class Importer {
 public:
  // `registry` and `log` must outlive this object.
  Importer(registry::Registry& registry, Logger& log, bool copy, bool overwrite)
      : registry_(registry), log_(log), copy_(copy), overwrite_(overwrite), access_({}, auth::allow_everything()) {}

  io::Task<void> run(std::vector<OciLayout> layouts);
  ImportReport& report() { return report_; }

 private:
  struct ImportedManifest {
    std::string media_type;
    std::optional<oci::Digest> subject;
    bool tagged = false;
  };
  struct LayoutProgress {  // What has been imported from the current layout.
    std::set<oci::Digest> blobs;
    std::map<oci::Digest, ImportedManifest> manifests;
    std::set<oci::Digest> children;  // Those that an imported index lists.
    std::set<oci::Digest> skipped;   // Manifests that are absent, or whose failure has been reported.
    bool failed = false;             // A manifest could not be imported.
  };

  io::Task<Result<void>> import_layout(OciLayout layout);
  // Gives an import tag to each imported manifest that garbage collection would otherwise take against the user's wish.
  io::Task<void> tag_unnamed(OciLayout layout, const LayoutIndex& index);
  bool needs_import_tag(const OciLayout& layout, const LayoutIndex& index, const oci::Digest& digest) const;
  // Imports a manifest and everything that it references, unless that has been done already.
  io::Task<Result<void>> import_manifest(OciLayout layout, oci::Digest digest, std::string media_type,
                                         std::vector<oci::Tag> tags, std::size_t depth);
  io::Task<Result<void>> import_references(OciLayout layout, oci::Manifest manifest, std::size_t depth);
  // Fails only if a retry may succeed. An index is imported without the children that are absent or damaged.
  io::Task<Result<void>> import_child(OciLayout layout, oci::Descriptor child, std::size_t depth);
  // Imports those children again that garbage collection has removed during a long import.
  io::Task<Result<void>> confirm_children(OciLayout layout, std::vector<oci::Descriptor> children, std::size_t depth);
  io::Task<Result<void>> import_blob(OciLayout layout, oci::Digest digest);
  io::Task<Result<void>> import_file(oci::RepositoryName repository, oci::Digest digest, std::string path);
  io::Task<Result<void>> put(oci::RepositoryName repository, oci::Digest digest, std::string media_type,
                             std::string body, std::vector<oci::Tag> tags);
  // Returns `tags` without those that already point to another image.
  io::Task<Result<std::vector<oci::Tag>>> free_tags(oci::RepositoryName repository, oci::Digest digest,
                                                    std::vector<oci::Tag> tags);
  void report_problem(const std::string& what, const Error& error);

  registry::Registry& registry_;
  Logger& log_;
  const bool copy_;
  const bool overwrite_;
  const auth::Access access_;
  ImportReport report_;
  LayoutProgress progress_;
};

}  // namespace hansa::importer
