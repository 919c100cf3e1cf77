// Imports the OCI layouts and bundles (bundle.h) at any depth of a directory or an archive. A layout in the storage of
// a registry is one repository, and the images of a bundle get the repositories that their names state.
//
// The originals are unchanged. Every blob is verified against its digest, and metadata is written through the same code
// as for a push. In a directory, symbolic links, pipes and devices in place of a layout's files are rejected.
//
// The import includes tags (org.opencontainers.image.ref.name), untagged manifests, nested and sparse indexes, and
// referrers. If a layout cannot be imported completely, it is reported and the import continues with the others. A
// manifest that is left without a name gets an import tag (base/oci/import_tag.h), unless a registry stored it
// untagged.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/io/executor.h"
#include "base/log.h"
#include "base/oci/import_marker.h"
#include "base/result.h"
#include "extensions/migrate/importer/registry_writer.h"
#include "extensions/migrate/layout/importer.h"

namespace hansa::importer {

// This file in the data directory marks the import as unfinished.
inline constexpr std::string_view import_begun = ".importing";
// From its second line on, the import marker lists each completely imported layout after this prefix.
inline constexpr std::string_view complete_layout_prefix = "taken whole: ";

struct ImportOptions {
  std::string source;         // Absolute path, or "-" for standard input.
  std::string name = {};      // See Naming. It concerns the only layout, or else the one at `source` itself.
  bool keep_host = false;     // See Naming.
  bool may_be_empty = false;  // A source without a layout is not an error.
  // Replace tags that point to another image. Otherwise they are kept and reported as problems.
  bool overwrite = false;
  bool in_place =
      false;            // `source` is a rootDirectory of the registry. Layouts that were imported earlier are skipped.
  bool in_use = false;  // For import_at_start(): the registry already has images.
  // For import_at_start(): other cluster members accept pushes meanwhile, and their tags must be kept.
  bool shared = false;
  // Optional, and polled a few times per second. Returning true stops the import and keeps what has been imported.
  std::function<bool()> stop = nullptr;
  Transfer transfer = Transfer::link;      // For a node in this process.
  std::vector<std::string> excluded = {};  // Directories below `source` that have an import of their own.
  // Optional. Returns false for a repository that storage.subPaths assigns to another directory. It is reported.
  std::function<bool(const oci::RepositoryName&)> serves = nullptr;
  std::set<std::string> accepted_namespaces = {};  // See oci::check_home_namespace().
};

// Runs the import on `executor` and blocks the caller, which must not be one of its threads. Fails only if the import
// cannot start, for example with ErrorCode::not_found without a layout, or conflict if zot still uses the source. In a
// data directory that was imported earlier, it imports only the layouts that have changed.
Result<ImportReport> import_layouts(const ImportPorts& ports, io::Executor& executor, const ImportOptions& options);

// Imports the layouts in a data directory on its first use, which migrates a zot root directory. Logs all problems. On
// later starts it only logs the layouts that have changed since.
//
// Errors:
// - ErrorCode::unavailable after transient problems. The next start retries before clients can connect, so that a retry
//   never brings back a deleted image (P8).
// - ErrorCode::denied if this user cannot read or link all files. Starting anyway would look like data loss.
// - ErrorCode::cancelled if it was stopped. The next start continues.
Result<void> import_at_start(Destination& destination, io::Executor& executor, const ImportOptions& options,
                             Logger& log);

// Returns the repositories that an import of zot's directory would write. Fails with ErrorCode::conflict if zot still
// uses it. Blocks.
Result<std::vector<oci::RepositoryName>> pending_repositories(const ImportOptions& options);

// Returns whether an import of the data directory `root` has finished, so that import_at_start() imports nothing.
bool was_imported(const std::string& root);

// Returns whether zot has used `root`. Its database files show this even if its directories are unreadable.
bool is_zot_root(const std::string& root);

// Returns whether the layout's index.json was modified after `root` was imported.
bool changed_since_import(const std::string& root, const std::string& layout);

// Marks the import of `root` as unfinished, so that no start serves a partial import. See ImportOptions for `in_use`.
// Returns whether the registry was empty when the first attempt began. In that case all its tags came from the layouts
// and may be overwritten. Fails with ErrorCode::conflict if another registry still uses the directory.
Result<bool> begin_import(const std::string& root, bool in_use);

// Marks the import of `root` as done, so that images deleted later stay deleted (P8), and records the problems. The
// report must not have transient problems.
Result<void> write_import_marker(const std::string& root, const ImportReport& report);

}  // namespace hansa::importer
