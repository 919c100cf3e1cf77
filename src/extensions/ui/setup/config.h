// The section extensions.ui. It is stored in Config::extensions as api::ui::Pages.
#pragma once

#include "extensions/ui/pages.h"
#include "host/config/feature.h"

namespace hansa::config {

extern const Feature ui_feature;

}  // namespace hansa::config
