// The command `hansa sites`.
#pragma once

namespace hansa::cli {

class Commands;

void add_sites_command(Commands& commands);

}  // namespace hansa::cli
