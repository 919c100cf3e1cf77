// The command `hansa users`.
#pragma once

namespace hansa::cli {

class Commands;

void add_users_command(Commands& commands);

}  // namespace hansa::cli
