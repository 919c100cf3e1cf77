// BackgroundIo starts slow disk operations that a push need not wait for (ADR 48). Durability depends on none of them.
//
// Thread safety: all methods may be called concurrently. The work may outlive this object, so `disk` must outlive the
// executor's pools.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "base/io/disk.h"
#include "base/io/executor.h"
#include "base/io/task.h"

namespace hansa::blob::disk {

inline constexpr std::size_t max_background_closes = 16;  // Files that wait for close(), and so still use disk space.

class BackgroundIo {
 public:
  BackgroundIo(io::Disk& disk, std::string staging) : disk_(disk), staging_(std::move(staging)) {}

  // Asks the device to empty its write cache, so that the fsync at the end of an upload finds little in it. Does
  // nothing while the previous request is running.
  void flush_device(io::Executor& executor);

  // Closes a file that has no name any more, which frees its blocks. Waits for that only if too many files are queued.
  io::Task<void> close(std::unique_ptr<io::File> file);

 private:
  struct Running {
    std::atomic<bool> flush = false;
    std::atomic<std::size_t> closes = 0;
  };

  io::Disk& disk_;
  const std::string staging_;
  const std::shared_ptr<Running> running_ = std::make_shared<Running>();
};

}  // namespace hansa::blob::disk
