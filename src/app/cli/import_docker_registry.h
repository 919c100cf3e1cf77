// The part of `hansa import` that opens the storage of docker-registry. Use it on the main thread.
#pragma once

#include <string>

#include "app/cli/offline_node.h"
#include "extensions/migrate/importer/distribution.h"

namespace hansa::cli {

// Returns true if `source` is a bucket, or a directory in which docker-registry has stored repositories.
bool names_docker_registry(const std::string& source);

// `offline` must have started. `copy` concerns only a directory, whose blobs are otherwise hard-linked.
Result<importer::ImportReport> import_docker_registry(OfflineNode& offline, const std::string& source, bool copy,
                                                      importer::DistributionOptions options);

}  // namespace hansa::cli
