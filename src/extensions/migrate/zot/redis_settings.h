// The connection settings of the Redis in which zot keeps its metadata.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace hansa::importer::zot {

struct RedisSettings {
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
  bool operator==(const RedisSettings&) const = default;
};

}  // namespace hansa::importer::zot
