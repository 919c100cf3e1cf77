#include "host/server/object_stores.h"

#include <utility>
#include <variant>

#include "store/object_store/azure/azure_store.h"
#include "store/object_store/gcs/gcs_store.h"
#include "store/object_store/s3/s3_store.h"

namespace hansa::server {

Result<std::unique_ptr<object_store::ObjectStore>> open_object_store(cloud::DriverPorts ports,
                                                                     const object_store::Settings& settings) {
  if (std::holds_alternative<object_store::GcsSettings>(settings.driver)) {
    return object_store::gcs::open(std::move(ports), settings);
  }
  if (std::holds_alternative<object_store::AzureSettings>(settings.driver)) {
    return object_store::azure::open(std::move(ports), settings);
  }
  return object_store::s3::open(std::move(ports), settings);
}

}  // namespace hansa::server
