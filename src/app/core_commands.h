// The commands that exist without any extension, apart from those in app/command_line.cc.
#pragma once

#include "host/cli/commands.h"

namespace hansa::cli {

void add_healthcheck_command(Commands& commands);
void add_cluster_commands(Commands& commands);      // cluster and client-config. `commands` must outlive their calls.
void add_login_commands(Commands& commands);        // login, logout and registries.
void add_maintenance_commands(Commands& commands);  // gc, scrub and read-only.

}  // namespace hansa::cli
