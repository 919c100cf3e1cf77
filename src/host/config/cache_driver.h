// The "storage.cacheDriver" section. zot keeps its metadata there. Hansa keeps its commit log in DynamoDB, and reads
// Redis only to import what zot left. Empty text means that a setting is absent.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "host/config/keys.h"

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
struct Redis {
  // host:port, or the path of a Unix socket. They are sentinels if `master_name` is set, and otherwise a server or
  // members of a Redis Cluster.
  std::vector<std::string> addresses;
  bool tls = false;  // The scheme is rediss.
  std::string username;
  std::string password;
  std::int64_t database = 0;
  std::string master_name;
  std::string sentinel_username;
  std::string sentinel_password;
  std::string key_prefix = "zot";
  bool operator==(const Redis&) const = default;
};

struct CacheDriver {
  std::optional<DynamoDb> dynamodb;
  std::optional<Redis> redis;
  bool operator==(const CacheDriver&) const = default;
};

// Reads remoteCache and cacheDriver of a store. The result is empty if zot would not use the
// driver. Messages never contain a password or the URL of Redis.
CacheDriver read_cache_driver(const Keys& store, bool has_bucket, bool dedupe);

}  // namespace hansa::config
