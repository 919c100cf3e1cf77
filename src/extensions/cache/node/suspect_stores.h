// SuspectStores handles the store nodes that have sent this cache node wrong bytes of a blob. It has them check their
// copies, and remembers to ask them last for that blob. If the mismatches go on, that is a problem of this node,
// because the cause may be on the way, where no store node can find it.
//
// Thread safety: all methods may be called concurrently. The ports must outlive the object.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/lru.h"
#include "base/mutex.h"
#include "base/oci/digest.h"
#include "extensions/cache/node/store_client.h"

namespace hansa::cache {

inline constexpr io::Duration suspect_store_memory = std::chrono::minutes(10);
inline constexpr std::size_t mismatches_for_problem = 3;  // Of one blob, without a download that succeeded.

struct StoreSender {
  Server server;   // It may be a load balancer.
  std::string id;  // The value of sender_header, which older store nodes omit.
  bool operator==(const StoreSender&) const = default;
};

class SuspectStores {
 public:
  SuspectStores(StoreClient& stores, io::Clock& clock, Logger& log) : stores_(stores), clock_(clock), log_(log) {}

  // Returns the suspects for a blob. The latest is the last.
  std::vector<Server> of(const oci::Digest& digest);
  // Notes that the bytes from `senders` do not match the digest. `grant` is the value of grant_header. Returns when
  // they have answered or failed to.
  io::Task<void> blame(oci::Digest digest, std::string grant, std::vector<StoreSender> senders);
  void note_stored(const oci::Digest& digest);

 private:
  struct Record {
    std::vector<Server> servers;
    std::size_t mismatches = 0;
    io::MonotonicTime at;
  };
  Record* find(const oci::Digest& digest) HANSA_REQUIRES(mutex_);
  // Returns the number of mismatches.
  std::size_t record(const oci::Digest& digest, const std::vector<StoreSender>& senders);

  StoreClient& stores_;
  io::Clock& clock_;
  Logger& log_;
  Mutex mutex_;
  Lru<oci::Digest, Record> records_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::cache
