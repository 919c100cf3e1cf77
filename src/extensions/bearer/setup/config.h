// The section http.auth.bearer. It is stored in Auth::settings as bearer::Settings.
#pragma once

#include "extensions/bearer/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

extern const Feature bearer_feature;

}  // namespace hansa::config
