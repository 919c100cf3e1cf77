// ReplayGuard admits each peer call at most once. A call must carry this node's boot nonce, a random value that changes
// on every start. The guard stores the nonces of admitted calls. When that set is full, it starts a new epoch by
// clearing the set and changing the boot nonce. This bounds memory and still rejects all old calls. Thread-safe.
#pragma once

#include <string>
#include <unordered_set>

#include "base/io/random.h"
#include "base/mutex.h"

namespace hansa::peer {

class ReplayGuard {
 public:
  ReplayGuard(io::Random& random, std::size_t capacity);
  enum class Verdict : std::uint8_t { fresh, repeated, other_boot };
  // Checks and records a call. REQUIRES: its MAC has been verified.
  Verdict admit(const std::string& boot, const std::string& nonce);
  std::string boot();

 private:
  io::Random& random_;
  const std::size_t capacity_;
  Mutex lock_;
  std::string boot_ HANSA_GUARDED_BY(lock_);
  std::unordered_set<std::string> seen_ HANSA_GUARDED_BY(lock_);  // Never iterated.
};

}  // namespace hansa::peer
