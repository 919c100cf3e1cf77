// The name of the admin socket.
#pragma once

#include <string_view>

namespace hansa::admin {

inline constexpr std::string_view socket_name = "hansa.sock";  // In the node's data directory.

}  // namespace hansa::admin
