// The real dependencies of the clients of cloud services.
#pragma once

#include "net/cloud/driver_ports.h"

namespace hansa::server {

// Returns ports that read the environment of this process and run real programs.
cloud::DriverPorts system_driver_ports(io::HttpClient& http, io::Disk& disk, io::Clock& clock, io::Random& random,
                                       Logger& log);

}  // namespace hansa::server
