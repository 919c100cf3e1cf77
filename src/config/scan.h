// Reads `extensions.search.cve`: the vulnerability scanner.
#pragma once

#include <optional>

#include "config/check.h"
#include "config/reader.h"
#include "scan/settings/settings.h"

namespace hansa::config {

// Returns nullopt if the section is absent. Reads no file and does not look for trivy.
std::optional<scan::Settings> read_scan(const Reader& in, Problems& problems);

}  // namespace hansa::config
