// The dependencies and counters that the parts of a Storage share. Private to this module. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "bucket/storage.h"
#include "store/blob/cache/cache_index.h"
#include "store/blob/chain/chains.h"

namespace hansa::bucket {

struct Environment {
  const StoragePorts ports;
  const StorageOptions options;
  const blob::TemporaryFiles temporary{ports.disk, ports.random, options.directory};
  io::TaskScope* scope = nullptr;  // Set by Storage::start().
  io::PeerRecords no_peers = {};
  chain::Chains chains{ports.clock, ports.log, ports.peers.records != nullptr ? *ports.peers.records : no_peers};

  // See StorageStats.
  std::atomic<std::uint64_t> cache_hits = 0;
  std::atomic<std::uint64_t> cache_misses = 0;
  std::atomic<std::uint64_t> downloaded_bytes = 0;
  std::atomic<std::uint64_t> peer_bytes = 0;
  std::atomic<std::uint64_t> uploaded_bytes = 0;
  std::atomic<std::uint64_t> spilled_bytes = 0;
  std::atomic<std::uint64_t> damaged_objects = 0;

  Result<object_store::ObjectStore*> find_store(const std::string& name) const {
    const auto found = ports.stores.find(name);
    if (found != ports.stores.end()) return found->second;
    return make_error(ErrorCode::unavailable, "this node has no store \"" + name + "\"; add it to storage.subPaths");
  }
  std::string new_key() const { return new_object_key(options.cluster_id, ports.current_tick(), ports.random); }

  // Runs a transfer that outlives the call which starts it. The task must own what it uses, except for the Storage.
  void spawn(std::string_view name, io::Task<void> task) const {
    if (scope->executor().on_this_thread()) return scope->spawn(name, std::move(task));
    scope->executor().post(
        [owner = scope, name, task = std::move(task)]() mutable { owner->spawn(name, std::move(task)); });
  }
};

}  // namespace hansa::bucket
