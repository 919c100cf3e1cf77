#include "net/upstream/docker_hub.h"

namespace hansa::upstream {

bool is_docker_hub(std::string_view host) {
  return host == docker_hub_name || host == docker_hub_host || host == "index.docker.io" ||
         host == "registry.hub.docker.com";
}

}  // namespace hansa::upstream
