// Evictor removes other readers in two commits. The first revokes a reader that has missed a confirmation or whose
// process is no longer a member. The second deletes its record when its last lease has run out. Any node may make
// either commit. Private to this module.
//
// Thread safety: use it on the node's executor. revocations() is thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "cluster/read_lease/tracker.h"

namespace hansa::read_lease {

class Evictor {
 public:
  Evictor(const Ports& ports, Tracker& tracker) : ports_(ports), tracker_(tracker) {}

  io::Task<void> run();
  // Revokes `reader` unless another node has done so. A failure is only logged, because waits end without it.
  io::Task<void> revoke(Reader reader, std::string reason);
  std::uint64_t revocations() const { return revocations_; }

 private:
  io::Task<void> check_readers();

  const Ports& ports_;
  Tracker& tracker_;
  std::atomic<std::uint64_t> revocations_ = 0;
};

}  // namespace hansa::read_lease
