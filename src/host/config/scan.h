// Reads `extensions.search.cve`: the vulnerability scanner.
#pragma once

#include <optional>

#include "extensions/scan/settings/settings.h"
#include "host/config/check.h"
#include "host/config/reader.h"

namespace hansa::config {

// Returns nullopt if the section is absent. Reads no file and does not look for trivy.
std::optional<scan::Settings> read_scan(const Reader& in, Problems& problems);

}  // namespace hansa::config
