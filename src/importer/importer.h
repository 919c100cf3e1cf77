// Importer implements the functions of import.h. It imports one repository at a time, blobs before the manifests that
// reference them, and child manifests before their index.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "auth/access.h"
#include "base/log.h"
#include "importer/import.h"
#include "io/task.h"
#include "oci/manifest.h"
#include "oci/name.h"
#include "registry/registry.h"

namespace hansa::importer {

// An OCI image layout on disk and the repository into which it is imported.
struct OciLayout {
  std::string path;
  oci::RepositoryName repository;
};

// All entries of an index.json that have the same digest.
struct LayoutEntry {
  std::string media_type = {};
  std::vector<oci::Tag> tags = {};
  std::size_t row = 0;  // Position of the first of them.
};

struct LayoutIndex {
  std::map<oci::Digest, LayoutEntry> entries;
  std::vector<std::string> problems;
};

// Parses an index.json. "manifests" may be null, as in a newly created layout.
Result<LayoutIndex> parse_layout_index(std::string_view text);

// Returns the media type of a manifest whose index entry has none, from its mediaType field or else from its structure.
std::string guess_media_type(std::string_view body);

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
  io::Task<Result<void>> import_layout(OciLayout layout);
  // Imports a manifest and everything that it references, unless that has been done already.
  io::Task<Result<void>> import_manifest(OciLayout layout, oci::Digest digest, std::string media_type,
                                         std::vector<oci::Tag> tags, std::size_t depth);
  io::Task<Result<void>> import_references(OciLayout layout, oci::Manifest manifest, std::size_t depth);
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
  std::set<oci::Digest> imported_;  // Digests imported from the current layout.
};

}  // namespace hansa::importer
