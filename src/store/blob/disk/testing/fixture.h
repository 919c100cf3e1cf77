// Test harness for a DiskBlobStore on the real or the simulated I/O ports.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "sim/ports/testing/harnesses.h"
#include "store/blob/disk/blob_paths.h"
#include "store/blob/disk/disk_store.h"
#include "store/blob/testing/store_contract.h"

namespace hansa::blob::disk {

// The simulated ports of one node.
class SimPorts {
 public:
  explicit SimPorts(std::uint64_t seed = 11, sim::Order order = sim::Order::posted)
      : world({.seed = seed, .order = order}), random_(seed) {
    HANSA_ASSERT(sim_disk.make_directories(directory()), "the simulated disk starts empty");
  }
  io::Executor& executor() { return executor_; }
  void run(io::Task<void> task) { sim::run(world, executor_, std::move(task)); }
  io::Clock& clock() { return clock_; }
  io::Random& random() { return random_; }
  io::Disk& disk() { return sim_disk; }
  std::string directory() const { return "/data"; }

  sim::World world;
  sim::SimDisk sim_disk{world, "node"};

 private:
  sim::SimExecutor executor_{world, "node"};
  sim::SimClock clock_{world, "node"};
  sim::SimRandom random_;
};

template <class Ports>
class StoreHarness {
 public:
  template <class... Args>
  explicit StoreHarness(DiskStoreOptions options = {}, Args... args) : ports_(args...), options_(std::move(options)) {
    options_.root = ports_.directory();
    options_.node = "node-1";
    options_.disk = "disk-1";
    options_.current_tick = [this] { return tick_.load(); };
    options_.on_corrupt = [this](const oci::Digest& digest) {
      const MutexLock guard(mutex_);
      corrupt_.push_back(digest);
    };
    restart();
  }

  DiskBlobStore& store() { return *store_; }
  BlobMaintenance& maintenance() { return *store_; }
  void run(io::Task<void> task) { ports_.run(std::move(task)); }
  void set_tick(TickNumber tick) { tick_ = tick; }
  // Destroys the store, as a process exit would. Call begin() to open it again.
  void end() { store_.reset(); }
  void begin() { store_ = DiskBlobStore::open(ports_.disk(), ports_.clock(), ports_.random(), log_, options_).value(); }

  void restart() {
    end();
    begin();
  }

  Ports& ports() { return ports_; }
  io::Disk& disk() { return ports_.disk(); }
  BlobPaths paths() const { return BlobPaths(options_.root); }
  // Returns the digests passed to on_corrupt, in order.
  std::vector<oci::Digest> corrupt() {
    const MutexLock guard(mutex_);
    return corrupt_;
  }

 private:
  Ports ports_;
  NullLogger log_;
  DiskStoreOptions options_;
  std::atomic<TickNumber> tick_ = 0;
  Mutex mutex_;
  std::vector<oci::Digest> corrupt_;
  std::unique_ptr<DiskBlobStore> store_;
};

}  // namespace hansa::blob::disk
