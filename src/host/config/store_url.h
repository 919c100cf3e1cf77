// Reads the place of a bucket from a command's argument.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "store/object_store/settings.h"

namespace hansa::config {

// Returns true for a URL, and for a path that ends with .json, .yaml or .yml.
bool names_a_store(std::string_view argument);

// Parses s3://BUCKET/PATH, gs://BUCKET/PATH or azure://CONTAINER/PATH. A query sets other keys of storageDriver, as in
// "?region=eu-central-1". Fails with ErrorCode::invalid, also for a key whose value is a secret, because other users
// can read the arguments of a process.
Result<object_store::Settings> parse_store_url(std::string_view url);

// Accepts such a URL, or a configuration file of which only storage.storageDriver is used.
Result<object_store::Settings> read_store_argument(const std::string& argument);

}  // namespace hansa::config
