// The command `hansa history`.
#pragma once

namespace hansa::cli {

class Commands;

void add_history_command(Commands& commands);

}  // namespace hansa::cli
