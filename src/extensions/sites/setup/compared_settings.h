// Selects the settings that paired sites compare (docs/design/sites.md#settings).
//
// Thread safety: the function keeps no state. It blocks, because it reads the files that the settings name.
#pragma once

#include "extensions/sites/state/settings.h"
#include "host/config/config.h"

namespace hansa::server {

// Returns every setting that decides who may read and what is kept. It starts from the settings that the members of a
// cluster compare, so a new one of those is also compared between sites unless it is listed as local.
sites::ComparedSettings settings_compared_by_sites(const config::Config& config);

}  // namespace hansa::server
