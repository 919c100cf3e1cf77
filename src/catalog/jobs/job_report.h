// The table of background jobs as the status shows it (docs/reference/api.md).
#pragma once

#include <string>

#include "catalog/catalog.h"

namespace hansa::jobs {

// Returns a JSON list with each instance of each job on this node, and one item for each job that is off. Thread-safe.
std::string report_jobs(catalog::Catalog& catalog);

}  // namespace hansa::jobs
