// An *incomplete manifest* is a mirrored one that clients can already pull while some of its blobs have not arrived.
// Completer fetches those blobs and then stores it as an ordinary manifest, or removes it when it has expired.
//
// The records are its only state. The node that adds one begins at once. In addition, every node regularly looks for
// the records whose digest it owns (blobs/owners.h), which covers restarts, failures and lost nodes. Two nodes that
// work on the same record share their downloads.
//
// Thread safety: may be used from any executor.
#pragma once

#include <map>
#include <string>

#include "extensions/mirror/images/mirrored_manifests.h"
#include "extensions/mirror/work_queue.h"

namespace hansa::mirror {

class Completer {
 public:
  Completer(Context& context, const Owners& owners, MirroredManifests& manifests, io::Duration interval)
      : context_(context), owners_(owners), manifests_(manifests), interval_(interval), queue_(context) {}

  // Scans the records until it is cancelled.
  io::Task<void> run();
  // Queues an attempt to complete the manifest, and does not wait for it.
  void request(const std::string& upstream, catalog::IncompleteId id, Demand demand = Demand::pull);
  // Makes one attempt without waiting in the queue. Only the catalog tells whether the manifest is stored afterwards.
  io::Task<Result<void>> complete(catalog::IncompleteId id, Demand demand = Demand::pull);

 private:
  struct Backoff {
    std::size_t failures = 0;
    io::MonotonicTime until;
  };

  io::Task<Result<void>> scan();
  bool is_due(const std::string& key);
  io::Task<void> attempt(catalog::IncompleteId id, Demand demand);
  io::Task<Result<void>> remove(catalog::IncompleteId id, std::string reason);

  Context& context_;
  const Owners& owners_;
  MirroredManifests& manifests_;
  const io::Duration interval_;
  WorkQueue queue_;
  Mutex mutex_;
  std::map<std::string, Backoff> backoffs_ HANSA_GUARDED_BY(mutex_);  // By the key of the record.
};

}  // namespace hansa::mirror
