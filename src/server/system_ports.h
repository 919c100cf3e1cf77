// The real dependencies of the clients of cloud services.
#pragma once

#include <cstdlib>
#include <string>

#include "object_store/driver_ports.h"

namespace hansa::server {

// Returns ports that read the environment of this process.
inline object_store::DriverPorts system_driver_ports(io::HttpClient& http, io::Disk& disk, io::Clock& clock,
                                                     io::Random& random, Logger& log) {
  const auto environment = [](const std::string& name) {
    const char* value = std::getenv(name.c_str());
    return std::string(value == nullptr ? "" : value);
  };
  return {.http = http, .disk = disk, .clock = clock, .random = random, .log = log, .environment = environment};
}

}  // namespace hansa::server
