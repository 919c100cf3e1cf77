// The ObjectStore for Google Cloud Storage.
#pragma once

#include <memory>

#include "net/cloud/driver_ports.h"
#include "store/object_store/object_store.h"
#include "store/object_store/settings.h"

namespace hansa::object_store::gcs {

// Makes no request. Reads the key file, so it must not be called on an event loop. Fails with ErrorCode::invalid if a
// setting or the key is unusable. REQUIRES: settings.driver holds GcsSettings.
Result<std::unique_ptr<ObjectStore>> open(cloud::DriverPorts ports, const Settings& settings);

}  // namespace hansa::object_store::gcs
