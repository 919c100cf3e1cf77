// The section extensions.events. It is stored in Config::extensions as events::Settings.
#pragma once

#include "extensions/events/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

// Returns a text of the settings that must match on all members of a cluster: how events are named and where they go.
std::string shared_event_settings(const events::Settings& settings);

extern const Feature events_feature;

}  // namespace hansa::config
