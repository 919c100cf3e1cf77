// Reads the quotas under "storage", extensions.lint and extensions.policy.
#pragma once

#include "config/check.h"
#include "config/config.h"
#include "config/reader.h"
#include "policy/settings.h"

namespace hansa::config {

// `extensions` says whether the features on which a rule depends are on.
policy::Settings read_policy_settings(const Reader& in, const Extensions& extensions, Problems& problems);

}  // namespace hansa::config
