// Sender gives the target of a rule the blobs and manifests that it lacks. It sets no tag of its own accord. It reads
// the blob plane directly, so pull rules do not apply and nothing counts as a pull.
//
// Thread safety: use it on one executor. The rule, the counters and all reference parameters must outlive the tasks.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/io/rate_limiter.h"
#include "base/io/semaphore.h"
#include "base/io/single_flight.h"
#include "base/lru.h"
#include "extensions/push_mirror/rule.h"
#include "extensions/push_mirror/state/decisions.h"
#include "registry/manifest_loader.h"

namespace hansa::push_mirror {

// What this process has done for one rule. They may be read on any thread.
struct Counters {
  std::atomic<std::uint64_t> sent_bytes = 0;     // Of blobs.
  std::atomic<std::uint64_t> mounted_bytes = 0;  // Of blobs that did not have to be sent.
  std::atomic<std::uint64_t> failures = 0;
};

class Sender {
 public:
  using Manifest = upstream::remote::ManifestUpload;

  Sender(const Rule& rule, Counters& counters);

  // Asks which blobs of the item's manifest the target lacks, so that send_references() need not. It writes nothing.
  io::Task<Result<void>> look_ahead(const Item& item);
  // Sends everything that the manifest `digest` of the item's repository references, and returns the manifest.
  io::Task<Result<Manifest>> send_references(const Item& item, oci::Digest digest);
  // Also sends the manifest, by its digest, unless the target has it.
  io::Task<Result<void>> send_if_absent(const Item& item, oci::Digest digest);

 private:
  class PacedBlob;
  io::Task<Result<void>> send_blobs(const Item& item, const Manifest& manifest);
  io::Task<Result<void>> send_blob(const Item& item, const oci::Digest& digest);
  io::Task<Result<oci::RepositoryName>> place_blob(const Item& item, const oci::Digest& digest);
  Result<std::vector<oci::RepositoryName>> likely_places(const Item& item, const oci::Digest& digest);
  io::Task<Result<void>> upload(const Item& item, const oci::Digest& digest, std::optional<oci::RepositoryName> from);

  const Rule& rule_;
  Counters& counters_;
  io::RateLimiter bandwidth_;
  io::Semaphore large_uploads_;
  // Both say which repository of the target has a blob.
  io::SingleFlight<oci::Digest, oci::RepositoryName> placing_;
  LruCache<oci::Digest, const oci::RepositoryName> placed_;
  // A repository of the target that lacked the blob. An outdated entry costs one needless upload.
  LruCache<oci::Digest, const oci::RepositoryName> lacking_;
};

}  // namespace hansa::push_mirror
