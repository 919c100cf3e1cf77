// BlobRepair fetches the blobs that this site has lost from any other site. Copying compares only records, so it never
// notices that a file is corrupt or missing. Each node repairs what its own scrubs and reads have found.
//
// Thread safety: call run() from one task. problem() may be called from any thread. The arguments must outlive it.
#pragma once

#include <atomic>
#include <set>
#include <string>
#include <utility>

#include "extensions/sites/links.h"

namespace hansa::sites {

inline constexpr std::size_t max_lost_blobs = 10'000;  // Further ones are found after some of these were repaired.

class BlobRepair {
 public:
  BlobRepair(const Ports& ports, Links& links) : ports_(ports), links_(links) {}

  // Looks for lost blobs if Ports::damage has changed, and fetches them. Fails if one remains lost.
  io::Task<Result<void>> run();
  // Returns the end of a sentence that begins with the site's name, or empty text if no blob is known to be lost.
  std::string problem() const;

 private:
  using Blobs = std::set<std::pair<oci::RepositoryName, oci::Digest>>;
  static Result<Blobs> read_pushed_blobs(catalog::RecordScan& manifests, catalog::Snapshot& view);
  io::Task<Result<void>> find_lost();
  io::Task<Result<void>> fetch(oci::RepositoryName name, oci::Digest digest);

  const Ports& ports_;
  Links& links_;
  Damage seen_;
  bool must_search_ = false;
  Blobs lost_;
  std::atomic<std::size_t> lost_count_ = 0;
};

}  // namespace hansa::sites
