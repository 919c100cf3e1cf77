// The ObjectStore for Azure Blob Storage.
#pragma once

#include <memory>

#include "net/cloud/driver_ports.h"
#include "store/object_store/object_store.h"
#include "store/object_store/settings.h"

namespace hansa::object_store::azure {

// Makes no request. Fails with ErrorCode::invalid if a setting is unusable. REQUIRES: settings.driver holds
// AzureSettings.
Result<std::unique_ptr<ObjectStore>> open(cloud::DriverPorts ports, const Settings& settings);

}  // namespace hansa::object_store::azure
