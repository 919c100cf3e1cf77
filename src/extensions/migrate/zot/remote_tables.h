// The readers of the databases that zot keeps on other servers.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "extensions/migrate/zot/record_source.h"
#include "host/config/cache_driver.h"
#include "store/meta/dynamodb/client.h"

namespace hansa::importer::zot {

// Reads one of the hashes in which zot keeps its metadata in Redis. It supports a single server, Sentinel and Redis
// Cluster.
// The limit for each connection attempt and each command.
inline constexpr std::chrono::seconds redis_timeout(3);

// Returns the fields of the hash `<key prefix>:<table>`. The source fails with ErrorCode::unavailable if Redis cannot
// be reached or rejects a command, and with ErrorCode::unsupported if the settings require TLS.
std::unique_ptr<RecordSource> redis_hash(config::Redis settings, const std::string& table);

// Reads one of the DynamoDB tables in which zot keeps its metadata. Their hash key is the string `TableKey`.
// Returns the key and the attribute `attribute` of each item that has one. A binary attribute is returned as it is, and
// a map as plain JSON. The source fails with the errors of the client. It needs the permission dynamodb:Scan.
std::unique_ptr<RecordSource> dynamodb_table(std::unique_ptr<meta::dynamodb::Client> client, std::string table,
                                             std::string attribute);

}  // namespace hansa::importer::zot
