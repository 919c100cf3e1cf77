// Importer imports OCI image layouts, wherever they are stored. It imports one repository at a time, blobs before the
// manifests that reference them, and child manifests before their index.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "extensions/migrate/layout/layout_index.h"
#include "extensions/migrate/layout/purged_content.h"

namespace hansa::importer {

// The limits and the result of an import of OCI image layouts.

inline constexpr std::size_t max_index_file = 64 * 1024 * 1024;  // Maximum size of an index.json in bytes.
inline constexpr std::size_t max_layout_depth = 32;              // Maximum nesting of directories, and of indexes.

struct ImportReport {
  std::size_t repositories = 0;
  std::size_t manifests = 0;
  std::size_t tags = 0;
  std::size_t blobs = 0;
  std::size_t absent_children = 0;       // Manifests that an index lists and its layout does not contain.
  std::vector<std::string> import_tags;  // As "repository:tag".
  std::vector<std::string> names;        // The other tags from bundles, as "repository:tag@digest".
  std::vector<std::string> untagged;     // The images from bundles that got no tag, as "repository@digest".
  std::vector<std::string> complete;     // Directories of the layouts that were imported without problems.
  std::vector<std::string> problems;     // Each message names its file.
  std::vector<std::string> warnings;     // Doubts about what has arrived. They do not fail the command.
  // How many of the problems a retry may resolve (full disk, outage, file permissions).
  std::size_t transient_problems = 0;
  // The first path that this user cannot read or link, with the reason. Empty if there is none.
  std::string inaccessible;
  bool behind_link = false;   // The inaccessible path is behind a symbolic link.
  std::size_t unchanged = 0;  // Layouts that were skipped because they were imported earlier.
  bool stopped = false;
};

class Importer {
 public:
  // `access` and `log` must outlive this object.
  // For the namespaces in `accepted`, see oci::check_home_namespace().
  Importer(LayoutAccess& access, Logger& log, std::set<std::string> accepted = {})
      : access_(access), log_(log), accepted_namespaces_(std::move(accepted)) {}

  io::Task<void> run(std::vector<OciLayout> layouts);
  ImportReport& report() { return report_; }

 private:
  struct ImportedManifest {
    std::string media_type;
    std::optional<oci::Digest> subject;
    bool tagged = false;
  };
  struct LayoutProgress {                        // What has been imported from the current layout.
    std::map<oci::Digest, LayoutEntry> entries;  // With the times of their pushes.
    std::set<oci::Digest> blobs;
    std::map<oci::Digest, ImportedManifest> manifests;
    std::set<oci::Digest> children;         // Those that an imported index lists.
    std::set<oci::Digest> skipped;          // Manifests that are absent, or whose failure has been reported.
    std::map<oci::Digest, Error> withheld;  // Manifests that were purged, or that their namespace would not protect.
    bool failed = false;                    // A manifest could not be imported.
  };

  // Reports the repositories that take no import, and returns true if there is none.
  io::Task<bool> admit_all(const std::vector<OciLayout>& layouts);
  io::Task<Result<void>> import_layout(OciLayout layout);
  io::Task<Result<LayoutIndex>> index_of(OciLayout layout);
  // These two fill LayoutProgress::withheld.
  io::Task<void> check_namespaces(OciLayout layout, const LayoutIndex& index);
  io::Task<void> check_purges(OciLayout layout, const LayoutIndex& index);
  // Reads the entries and their children. A manifest that it cannot read has no references, and fails its import.
  io::Task<std::map<oci::Digest, BundledManifest>> read_manifests(OciLayout layout, const LayoutIndex& index);
  // Returns true if a tag, an index or a subject of the current layout keeps the imported manifest.
  bool is_kept(const oci::Digest& digest) const;
  // Gives an import tag to each imported manifest that garbage collection would otherwise take against the user's wish.
  io::Task<void> tag_unnamed(OciLayout layout, const LayoutIndex& index);
  bool needs_import_tag(const OciLayout& layout, const LayoutIndex& index, const oci::Digest& digest) const;
  // Imports a manifest and everything that it references, unless that has been done already.
  io::Task<Result<void>> import_manifest(OciLayout layout, oci::Digest digest, std::string media_type,
                                         std::vector<oci::Tag> tags, std::size_t depth);
  io::Task<Result<void>> import_references(OciLayout layout, oci::Manifest manifest, std::size_t depth);
  // An index is imported without the children that are absent. Outside a bundle, that also holds for damaged ones.
  io::Task<Result<void>> import_child(OciLayout layout, oci::Descriptor child, std::size_t depth);
  // Imports those children again that garbage collection has removed during a long import.
  io::Task<Result<void>> confirm_children(OciLayout layout, std::vector<oci::Descriptor> children, std::size_t depth);
  io::Task<Result<void>> import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs);
  // Gives the entry a guessed time if it has none and the layout asks for that.
  io::Task<void> guess_time(OciLayout layout, oci::Digest digest, oci::Manifest manifest);
  // Fails if nothing was stored. Otherwise it reports the tags that were refused.
  io::Task<Result<void>> put(OciLayout layout, oci::Digest digest, std::string media_type, std::string body,
                             std::vector<oci::Tag> tags);
  // Returns `tags` without those that already point to another image.
  io::Task<Result<std::vector<oci::Tag>>> free_tags(oci::RepositoryName repository, oci::Digest digest,
                                                    std::vector<oci::Tag> tags);
  void report_problem(const std::string& what, const Error& error);

  LayoutAccess& access_;
  Logger& log_;
  const std::set<std::string> accepted_namespaces_;
  ImportReport report_;
  LayoutProgress progress_;
};

}  // namespace hansa::importer
