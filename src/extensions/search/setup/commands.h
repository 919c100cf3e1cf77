// The commands of this extension.
#pragma once

#include "host/cli/commands.h"

namespace hansa::cli {

// Adds the verb `findings` to `hansa scan`. REQUIRES: that command has been added.
void add_findings_command(Commands& commands);

}  // namespace hansa::cli
