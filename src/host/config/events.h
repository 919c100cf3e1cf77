// Reads `extensions.events`.
#pragma once

#include <string>

#include "extensions/events/settings.h"
#include "host/config/check.h"
#include "host/config/reader.h"

namespace hansa::config {

// Checks all values, but reads none of the files that they name.
events::Settings read_events(const Reader& in, Problems& problems);

// Returns a text of the settings that must match on all members of a cluster: how events are named and where they go.
std::string shared_event_settings(const events::Settings& settings);

}  // namespace hansa::config
