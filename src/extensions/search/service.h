// The search of one node: its index, the tasks that maintain it, and the threads that answer queries.
//
// Thread safety: call start() and stop() on one executor. The other methods are thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/io/peer_network.h"
#include "base/io/scope.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/search/search.h"
#include "registry/plane/blob_plane.h"
#include "store/meta/store.h"

namespace hansa::search {

// The first three must exist until the scope of start() is closed. The others must outlive the service.
struct Ports {
  meta::MetadataStore& store;
  catalog::Catalog& catalog;
  registry::BlobPlane& plane;
  io::Disk& disk;
  io::Clock& clock;
  Logger& log;
  io::PeerNetwork* peers = nullptr;  // Null without other nodes. Like the next, it is used only within that scope.
  std::function<std::vector<io::NodeId>()> list_peers = nullptr;  // Those to ask for their index, the best first.
};

struct Options {
  std::string path;    // Of the index file. It may be deleted at any time.
  std::string secret;  // Of the registry. The file stores a hash of it, which reveals a file of another registry.
  std::optional<io::Duration> max_staleness = std::nullopt;  // As for registry::ConsistentReader.
  bool own_threads = true;                                   // False in the simulator.
  std::function<void()> on_query_thread = nullptr;           // Called once on each own thread that answers queries.
  bool scans = false;                                        // Reports the results of vulnerability scans.
};

// The figures for the metrics. The counts of queries are cumulative.
struct Statistics {
  Status status;
  std::uint64_t repositories = 0;
  std::uint64_t manifests = 0;
  std::uint64_t incomplete_manifests = 0;  // Those whose body or configuration could not be read yet.
  std::uint64_t queries = 0;
  std::uint64_t limited_queries = 0;  // Those that exceeded a limit on time, size or concurrency.
  std::uint64_t late_sessions = 0;    // Those that began although the index was not up to date.
  io::Duration query_time{};
};

class Service : public Search {
 public:
  // Starts the background tasks. It does not wait for the index, and no fault of the index makes it fail.
  virtual void start(io::TaskScope& scope) = 0;
  // Closes the index. Call it after the scope was closed and all queries have ended.
  virtual io::Task<void> stop() = 0;
  // Answers a peer that copies the index (index_copy.h). Fails with ErrorCode::unavailable unless the index is ready.
  virtual io::Task<Result<io::PeerResponse>> serve_copy(std::string arguments) = 0;
  virtual Statistics statistics() const = 0;
};

std::unique_ptr<Service> make_service(Ports ports, Options options);

}  // namespace hansa::search
