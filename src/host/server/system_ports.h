// The real dependencies of the clients of cloud services, and the drivers of buckets.
#pragma once

#include <memory>

#include "net/cloud/background_fetches.h"
#include "net/cloud/driver_ports.h"
#include "store/object_store/object_store.h"
#include "store/object_store/settings.h"

namespace hansa::server {

// Returns ports that read the environment of this process and run real programs. Pass `background` unless the
// ports end before any cloud credentials would need a renewal.
cloud::DriverPorts system_driver_ports(io::HttpClient& http, io::Disk& disk, io::Clock& clock, io::Random& random,
                                       Logger& log, cloud::BackgroundFetches* background = nullptr);

// Creates the driver for the bucket in `settings`. It sends no request, so success does not show that the bucket works.
Result<std::unique_ptr<object_store::ObjectStore>> open_object_store(cloud::DriverPorts ports,
                                                                     const object_store::Settings& settings);

}  // namespace hansa::server
