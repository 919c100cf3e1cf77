// Writes a generation into an empty registry (docs/design/backup.md). The node must have been started with
// node::Options::restoring, and no other node may use its metadata.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "extensions/backup/record_rules.h"
#include "extensions/backup/verify.h"

namespace hansa::node {
class Node;
}

namespace hansa::backup {

// How long a restore on a bucket waits for other nodes to disappear. The registration of a node that was killed needs
// up to 90 seconds to expire.
inline constexpr io::Duration stopped_nodes_wait = std::chrono::minutes(3);

struct RestorePorts {
  node::Node& node;
  io::Random& random;
  ProgressMeter& progress;
  std::optional<std::set<std::string>> bucket_routes = std::nullopt;  // On a bucket, the routes of storage.subPaths.
};

// Fails with ErrorCode::wrong_state unless the registry is empty or that of an unfinished restore. On a bucket it then
// waits for stopped_nodes_wait until no node is registered, and otherwise fails with ErrorCode::conflict.
io::Task<Result<void>> await_empty_registry(RestorePorts ports);

// What a restore does with the grants (access/grants.h), some of which may have been revoked since.
enum class Credentials : std::uint8_t { keep, suspend };

enum class AfterRestore : std::uint8_t {
  serve,         // The registry is ready for use.
  copy_to_etcd,  // It stays unusable, and managed_etcd::copy_records() finishes the restore.
};

// Leaves out the blobs that `verified` lists as damaged. The number of replicas is restored only with copy_to_etcd.
// After an error or a crash no node starts on the registry, and the call can be repeated with any generation. Fails
// like await_empty_registry() without waiting.
io::Task<Result<void>> restore(RestorePorts ports, Destination& from, const VerifiedGeneration& verified,
                               AfterRestore after, Credentials credentials);

}  // namespace hansa::backup
