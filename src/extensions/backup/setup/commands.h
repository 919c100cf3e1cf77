// The commands of this extension.
#pragma once

#include "host/cli/commands.h"

namespace hansa::cli {

void add_backup_command(Commands& commands);
void add_export_command(Commands& commands);
void add_metadata_command(Commands& commands);
void add_restore_command(Commands& commands);
void add_suspended_command(Commands& commands);

}  // namespace hansa::cli
