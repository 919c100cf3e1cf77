// The section http.auth.openid. It is stored in Auth::settings as openid::Settings.
#pragma once

#include "extensions/openid/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

extern const Feature openid_feature;

}  // namespace hansa::config
