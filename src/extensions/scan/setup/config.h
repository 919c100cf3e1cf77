// The section extensions.search.cve. It is stored in Config::extensions as Scans.
#pragma once

#include <optional>

#include "extensions/scan/settings/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

using Scans = std::optional<scan::Settings>;

extern const Feature scan_feature;

}  // namespace hansa::config
