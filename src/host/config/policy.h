// Reads the quotas under "storage", extensions.lint and extensions.policy.
#pragma once

#include "extensions/policy/settings.h"
#include "host/config/check.h"
#include "host/config/config.h"
#include "host/config/reader.h"

namespace hansa::config {

// `extensions` says whether the features on which a rule depends are on.
policy::Settings read_policy_settings(const Reader& in, const Extensions& extensions, Problems& problems);

}  // namespace hansa::config
