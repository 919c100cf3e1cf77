// The command `hansa push-mirrors`.
#pragma once

namespace hansa::cli {

class Commands;

void add_push_mirrors_command(Commands& commands);

}  // namespace hansa::cli
