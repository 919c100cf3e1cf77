// BlobCounter counts the referenced blobs in the background. The view has no running total of them, and the number
// matters only while a member is down, because every blob then lacks a replica.
//
// Thread safety: call run() on the scope's executor. count() is thread-safe. The catalog must outlive this object, and
// the scope must be closed before it is destroyed.
#pragma once

#include <atomic>
#include <functional>

#include "catalog/catalog.h"
#include "io/clock.h"
#include "io/scope.h"

namespace hansa::cluster {

class BlobCounter {
 public:
  // The count is kept up to date only while `needed` returns true.
  BlobCounter(catalog::Catalog& catalog, io::Clock& clock, std::function<bool()> needed)
      : catalog_(catalog), clock_(clock), needed_(std::move(needed)) {}

  void run(io::TaskScope& scope) { scope.spawn("count blobs", loop()); }
  // Returns the result of the last complete count, or 0 if there was none.
  std::uint64_t count() const { return count_; }

 private:
  io::Task<void> loop();
  io::Task<Result<void>> recount();

  catalog::Catalog& catalog_;
  io::Clock& clock_;
  const std::function<bool()> needed_;
  catalog::Revision counted_at_ = 0;
  std::atomic<std::uint64_t> count_ = 0;
};

}  // namespace hansa::cluster
