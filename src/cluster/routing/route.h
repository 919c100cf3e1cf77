// The values of the setting cluster.route, which determines the member that sends a blob to a client.
#pragma once

#include <cstdint>

namespace hansa::cluster {

enum class Route : std::uint8_t {
  redirect,  // The client is redirected to the best member for the blob.
  proxy,     // The member that received the request serves it, and fetches the blob if necessary.
  local,     // The same as proxy.
};

}  // namespace hansa::cluster
