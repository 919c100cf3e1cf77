// The quotas under "storage", extensions.lint and extensions.policy. They are stored in Config::extensions as
// policy::Settings.
#pragma once

#include "extensions/policy/settings.h"
#include "host/config/feature.h"

namespace hansa::config {

extern const Feature policy_feature;

}  // namespace hansa::config
