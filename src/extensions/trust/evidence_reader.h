// Reads the signatures of an attachment from the blob plane. Private to this module.
//
// Thread safety: may be called from any executor. The arguments of the constructor must outlive the object.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/lru.h"
#include "catalog/catalog.h"
#include "extensions/trust/attachments.h"
#include "extensions/trust/claims.h"
#include "extensions/trust/judge.h"
#include "registry/plane/blob_plane.h"
#include "store/meta/replica/feed_thread.h"

namespace hansa::trust {

// EvidenceCache remembers what was learnt from each signature manifest, up to a size in bytes. The least recently used
// entry goes first.
//
// Thread safety: all methods may be called concurrently.

// The signatures in one manifest.
struct Examined {
  std::vector<Evidence> evidence;
  std::vector<Match> matches;  // One for each of `evidence`.
  bool truncated = false;
};

class EvidenceCache {
 public:
  explicit EvidenceCache(std::size_t max_bytes) : entries_({.weight = max_bytes}) {}

  // Returns null if there is no entry.
  std::shared_ptr<const Examined> find(const std::string& key) { return entries_.find(key); }
  void put(std::string key, std::shared_ptr<const Examined> examined);
  std::size_t bytes() const { return entries_.weight(); }

 private:
  LruCache<std::string, const Examined> entries_;
};

class EvidenceReader {
 public:
  // Parsing runs on `worker`.
  EvidenceReader(catalog::Catalog& catalog, registry::BlobPlane& plane, meta::FeedThread& worker)
      : catalog_(catalog), plane_(plane), worker_(worker) {}

  // The result has no matches yet. Fails only if a blob cannot be read now. The arguments must outlive the task.
  io::Task<Result<Examined>> read(const oci::RepositoryName& repository, const Attachment& attachment,
                                  const oci::Descriptor& subject);

 private:
  struct Blob {
    Result<std::string> content;  // An error here is a flaw of the signature, not a failure to read.
  };
  io::Task<Result<Blob>> read_blob(const oci::RepositoryName& repository, oci::Digest digest, std::size_t limit);

  catalog::Catalog& catalog_;
  registry::BlobPlane& plane_;
  meta::FeedThread& worker_;
};

}  // namespace hansa::trust
