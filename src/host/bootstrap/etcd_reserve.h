// EtcdReserve sets aside space in the directory of the managed etcd, which cannot start on a full disk.
//
// Thread safety: all methods are thread-safe, and they block. The constructor's arguments must outlive this object.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/io/clock.h"
#include "base/log.h"
#include "host/node/reserve.h"

namespace hansa::bootstrap {

inline constexpr std::uint64_t etcd_reserve_bytes = 80 * MiB;  // A new segment of etcd's log takes 64 MB.

class EtcdReserve {
 public:
  EtcdReserve(io::Disk& disk, io::Clock& clock, Logger& log, const std::string& directory)
      : disk_(disk), clock_(clock), log_(log), directory_(directory), reserve_(disk, directory, etcd_reserve_bytes) {}

  // Creates or completes the reserve. Does nothing if this machine has no etcd data, or if before_start() has released
  // space within the last ten minutes.
  Result<void> keep();
  // Call it before each start of etcd. On a full disk it releases 512 KiB, and twice as much at each further attempt.
  // It does not release everything at once, because the program that filled the disk might take it.
  void before_start();

 private:
  io::Disk& disk_;
  io::Clock& clock_;
  Logger& log_;
  const std::string directory_;
  node::Reserve reserve_;
  Mutex mutex_;
  std::uint64_t last_release_ HANSA_GUARDED_BY(mutex_) = 0;  // In bytes.
  std::optional<io::MonotonicTime> released_at_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::bootstrap
