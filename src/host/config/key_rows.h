// The rows of the key table (see key_table.h), split into several files by section.
#pragma once

#include <array>

#include "host/config/key_table.h"

namespace hansa::config::rows {

// The rows have their own namespace so that these short names stay out of the rest of the module.
using enum Type;
using enum State;

extern const std::array<Key, 49> storage_rows;  // Includes the top-level, log and scheduler keys.
extern const std::array<Key, 87> driver_rows;   // storageDriver and cacheDriver.
extern const std::array<Key, 52> cluster_rows;
extern const std::array<Key, 118> http_rows;
extern const std::array<Key, 41> extension_rows;
extern const std::array<Key, 20> scan_rows;
extern const std::array<Key, 8> cache_rows;
extern const std::array<Key, 52> sync_rows;
extern const std::array<Key, 23> openid_rows;
extern const std::array<Key, 14> policy_rows;

}  // namespace hansa::config::rows
