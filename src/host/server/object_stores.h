// Selects the driver of a bucket.
#pragma once

#include <memory>

#include "net/cloud/driver_ports.h"
#include "store/object_store/object_store.h"
#include "store/object_store/settings.h"

namespace hansa::server {

// Sends no request.
Result<std::unique_ptr<object_store::ObjectStore>> open_object_store(cloud::DriverPorts ports,
                                                                     const object_store::Settings& settings);

}  // namespace hansa::server
