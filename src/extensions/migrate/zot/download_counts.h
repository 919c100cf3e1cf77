// Imports zot's download counts and the times of the last pulls into the pull statistics, once per source.
#pragma once

#include <cstdint>
#include <string>

#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/migrate/zot/record_source.h"

namespace hansa::importer::zot {

struct DownloadCountReport {
  bool imported_earlier = false;   // The source was not read.
  std::uint64_t repositories = 0;  // Those whose statistics changed.
  std::uint64_t downloads = 0;     // The total that zot counted for them.
  std::uint64_t malformed = 0;     // Records that were skipped.
};

// Reads the RepoMeta records in `source` and raises the statistics of existing manifests and tags to zot's counts. Call
// it after the content was imported. The catalog remembers `source_id` after a complete run, and a later call with that
// id does nothing. An interrupted run can be repeated, and several nodes may run it at once, without counting twice.
// Fails with the errors of the source and of the catalog.
io::Task<Result<DownloadCountReport>> import_download_counts(catalog::Catalog& catalog, RecordSource& source,
                                                             std::string source_id, Logger& log);

}  // namespace hansa::importer::zot
