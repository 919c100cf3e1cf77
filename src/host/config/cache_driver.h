// The "storage.cacheDriver" section. zot keeps its metadata there. Hansa keeps its commit log in DynamoDB, and reads
// Redis only to import what zot left. Empty text means that a setting is absent.
#pragma once

#include <optional>
#include <string>

#include "extensions/migrate/zot/redis_settings.h"
#include "host/config/check.h"
#include "host/config/reader.h"

namespace hansa::config {

// If cluster.metadata.etcd is set, etcd holds the metadata and these tables are only read.
// The credentials come from the AWS credential chain, as in zot.
struct DynamoDb {
  std::string endpoint;  // Empty selects the endpoint of AWS.
  std::string region;
  std::string log_table;        // logTablename, or else versionTablename. Never empty.
  std::string log_table_key;    // The path of the key that set `log_table`, for error messages.
  std::string repo_meta_table;  // repoMetaTablename, which holds zot's download counts.
  std::string user_data_table;  // userDataTablename, which holds zot's API keys, stars and bookmarks.
  bool operator==(const DynamoDb&) const = default;
};

// The connection settings, from `url` if it is present and otherwise from the separate keys.
using Redis = importer::zot::RedisSettings;

struct CacheDriver {
  std::optional<DynamoDb> dynamodb;
  std::optional<Redis> redis;
  bool operator==(const CacheDriver&) const = default;
};

// Reads remoteCache and cacheDriver of the store that `in` describes. The result is empty if zot would not use the
// driver. Messages never contain a password or the URL of Redis.
CacheDriver read_cache_driver(const Reader& in, Problems& problems);

// Validates http.auth.sessionDriver, which has no effect.
void check_session_driver(const Reader& in, Problems& problems);

}  // namespace hansa::config
