// A test program that includes this file reads configurations as `hansa` does.
#pragma once

#include "app/all_extensions.h"
#include "host/server/extension.h"

namespace hansa::server::testing {

inline const bool all_extensions_installed = (install_extensions(all_extensions()), true);

}  // namespace hansa::server::testing
