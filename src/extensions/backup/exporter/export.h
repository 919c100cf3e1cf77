// Exports a registry at one point in time as OCI image layouts, one directory per repository, which is the form of
// zot's root directory.
//
// Every blob is verified and appears whole or not at all, and index.json is written last. A later export to the same
// directory therefore copies only the missing files. Repositories share their blobs through hard links where possible.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/io/disk.h"
#include "base/io/random.h"
#include "base/oci/glob.h"
#include "extensions/backup/progress.h"
#include "extensions/backup/source.h"

namespace hansa::exporter {

// The references must outlive the export.
struct ExportPorts {
  backup::Source& source;
  io::Disk& disk;
  io::Random& random;
  backup::ProgressMeter& progress;
};

struct ExportOptions {
  std::string directory;            // An absolute path.
  std::vector<oci::Glob> patterns;  // Of the repositories. Empty selects all.
  // If it is set, it selects the manifests and the tags. `reference` is a digest or a tag.
  std::function<bool(const oci::RepositoryName&, const std::string& reference)> selects = nullptr;
  // By the name of a repository, the annotations for each entry of its index.json.
  std::map<std::string, std::map<std::string, std::string>> annotations = {};
  // Unless it is 0, later times of pushes are moved to just before this one, in their order. In Unix milliseconds.
  std::int64_t pushed_before_ms = 0;
};

struct ExportReport {
  std::size_t repositories = 0;
  std::size_t manifests = 0;
  std::size_t docker_manifests = 0;  // Those of `manifests` that have a media type of Docker.
  std::size_t tags = 0;
  std::size_t copied_blobs = 0;  // Including manifests. Blobs that were present or linked do not count.
  std::uint64_t copied_bytes = 0;
  std::vector<std::string> problems;  // Each names a manifest or a repository that was omitted.
};

// Fails with ErrorCode::wrong_state unless the directory is absent, empty or an earlier export that no registry has
// used. Fails if the directory cannot be written or the source is gone. Content that the registry has lost does not
// fail the export, and is listed in ExportReport::problems.
io::Task<Result<ExportReport>> export_layouts(ExportPorts ports, ExportOptions options);

}  // namespace hansa::exporter
