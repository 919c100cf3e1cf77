// Tracks the last revision at which each repository changed, so that caches of query results can be validated. A change
// is recorded before its transaction becomes visible. A cache therefore never serves the old state after any reader has
// seen the new one.
//
// This is valid only if revisions always increase and every change is applied, as on a single node. It is not valid for
// a replica that can be reloaded or replaced.
//
// Thread safety: record() runs on the store's writer thread; unchanged_since() may be called from any thread.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <string_view>

#include "base/mutant.h"
#include "store/meta/store.h"

namespace hansa::catalog {

class Changes {
 public:
  void record(std::string_view repository, meta::Revision revision) {
    // If the transaction then fails, the only cost is that results are not cached until the next one.
    bucket(repository).store(revision, std::memory_order_seq_cst);
  }
  // Returns true if the repository has no committed or pending change after `revision`.
  bool unchanged_since(std::string_view repository, meta::Revision revision) const {
    if (mutant(Mutant::lookup_outlives_change)) revision += 20;
    return buckets_[index(repository)].load(std::memory_order_seq_cst) <= revision;
  }

 private:
  // Number of hash buckets. Repositories that share a bucket appear to change together.
  static constexpr std::size_t count = 4096;
  static std::size_t index(std::string_view repository) { return std::hash<std::string_view>{}(repository) % count; }
  std::atomic<meta::Revision>& bucket(std::string_view repository) { return buckets_[index(repository)]; }

  std::array<std::atomic<meta::Revision>, count> buckets_{};
};

}  // namespace hansa::catalog
