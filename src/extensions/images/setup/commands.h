// The commands `hansa images` and `hansa repositories`, and `hansa namespaces delete --with-repositories`.
#pragma once

#include "host/cli/commands.h"

namespace hansa::cli {

void add_images_commands(Commands& commands);

}  // namespace hansa::cli
