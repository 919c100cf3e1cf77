// The keys of extensions.history. They are stored as history::Settings.
#pragma once

#include "extensions/history/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

extern const Feature history_feature;

}  // namespace hansa::config
