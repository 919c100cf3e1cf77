// Saves what a fenced site never sent, before the site becomes a copy again.
#pragma once

#include <string>
#include <vector>

#include "extensions/backup/exporter/export.h"
#include "extensions/sites/comparison.h"

namespace hansa::sites {

inline constexpr const char* unsent_images_directory = "images";
inline constexpr const char* unsent_changes_file = "changes.txt";

// Writes the unsent images as OCI layouts, and the other unsent changes as a list with the revocations on top. Returns
// the fingerprint_of() the images once all are durable. `directory` is an absolute path. Fails like
// exporter::export_layouts(), and with ErrorCode::wrong_state if the directory is not empty or an image is damaged.
io::Task<Result<std::string>> export_unsent(exporter::ExportPorts ports, std::string directory,
                                            std::vector<Difference> differences);

}  // namespace hansa::sites
