// Reads one of the hashes in which zot keeps its metadata in Redis. It supports a single server, Sentinel and Redis
// Cluster.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "extensions/migrate/zot/record_source.h"
#include "host/config/cache_driver.h"

namespace hansa::importer::zot {

// The limit for each connection attempt and each command.
inline constexpr std::chrono::seconds redis_timeout(3);

// Returns the fields of the hash `<key prefix>:<table>`. The source fails with ErrorCode::unavailable if Redis cannot
// be reached or rejects a command, and with ErrorCode::unsupported if the settings require TLS.
std::unique_ptr<RecordSource> redis_hash(config::Redis settings, const std::string& table);

}  // namespace hansa::importer::zot
