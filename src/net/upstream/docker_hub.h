// The host names of Docker Hub.
#pragma once

#include <string_view>

namespace hansa::upstream {

inline constexpr std::string_view docker_hub_name = "docker.io";
inline constexpr std::string_view docker_hub_host = "registry-1.docker.io";  // The host that serves the API.

// Returns true if `host`, in lower case, is one of the names under which users know Docker Hub.
bool is_docker_hub(std::string_view host);

}  // namespace hansa::upstream
