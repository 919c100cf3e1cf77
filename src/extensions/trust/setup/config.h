// The section extensions.trust. It is stored in Config::extensions as trust::Settings.
#pragma once

#include "extensions/trust/verifier.h"
#include "host/config/feature.h"

namespace hansa::config {

extern const Feature trust_feature;

}  // namespace hansa::config
