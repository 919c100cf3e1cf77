// The commands of this extension.
#pragma once

#include "host/cli/commands.h"

namespace hansa::cli {

void add_scan_command(Commands& commands);

}  // namespace hansa::cli
