// The "storage.storageDriver" section, with the keys of zot's drivers for S3, GCS and Azure.
#pragma once

#include <optional>

#include "host/config/keys.h"
#include "store/object_store/settings.h"

namespace hansa::config {

// Returns nullopt if the section is inactive or names no known driver. Messages never contain a secret.
std::optional<object_store::Settings> read_storage_driver(const Keys& section);

// Returns whether one of the two stores contains the keys of the other. Endpoints are not compared, because two
// addresses may lead to the same service.
bool stores_overlap(const object_store::Settings& a, const object_store::Settings& b);

}  // namespace hansa::config
