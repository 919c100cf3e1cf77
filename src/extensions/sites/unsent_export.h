// Exports the images and changes that a fenced site never replicated, before the site becomes a standby again.
#pragma once

#include <string>
#include <vector>

#include "extensions/backup/exporter/export.h"
#include "extensions/sites/comparison.h"

namespace hansa::sites {

inline constexpr const char* unsent_changes_file = "changes.txt";

struct UnsentExport {
  std::string fingerprint;  // See fingerprint_of().
  // The exported directories, usually only "images". A repository such as "app/index.json" would collide with a file in
  // the OCI layout of "app", and therefore goes to "images-2".
  std::vector<std::string> directories = {};
  // Like `directories`, but named "conflicts". They have the images with a part in any Difference::changed_there.
  std::vector<std::string> conflicts = {};
  // Like `directories`, but named "quarantine". They have the other images with a part in Difference::purged_copies.
  std::vector<std::string> quarantine = {};
  std::vector<std::string> damaged = {};  // Each names an image that the export lacks, because the site lost its data.
};

// Writes the unsent changes as a list with the revocations on top, and the unsent images as OCI layouts. Everything is
// durable on return. `directory` is an absolute path. Fails like exporter::export_layouts(), and with
// ErrorCode::wrong_state if the directory is not empty.
io::Task<Result<UnsentExport>> export_unsent(exporter::ExportPorts ports, std::string directory,
                                             std::vector<Difference> differences);

}  // namespace hansa::sites
