// A metadata store that passes every call on to another one, unless a test makes it fail.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "store/meta/store.h"

namespace hansa::catalog::testing {

class UnreliableStore final : public meta::MetadataStore {
 public:
  explicit UnreliableStore(meta::MetadataStore& store) : store_(store) {}
  Result<std::unique_ptr<meta::Snapshot>> snapshot() override { return store_.snapshot(); }
  io::Task<Result<meta::BarrierResult>> barrier() override {
    if (!reachable) co_return make_error(ErrorCode::unavailable, "no quorum");
    co_return co_await store_.barrier();
  }
  io::Task<Result<meta::CommitOutcome>> commit(meta::Commit commit) override {
    if (std::exchange(busy_once, false)) co_return make_error(ErrorCode::too_many, "too many commits wait");
    co_return co_await store_.commit(std::move(commit));
  }
  Result<std::unique_ptr<meta::Subscription>> follow(meta::Revision from,
                                                     std::function<void(const meta::ChangeSet&)> listener) override {
    return store_.follow(from, std::move(listener));
  }
  io::Task<Result<std::unique_ptr<meta::Lease>>> lease(io::Duration ttl) override { return store_.lease(ttl); }

  bool reachable = true;   // If false, barriers fail.
  bool busy_once = false;  // If true, the next commit fails.

 private:
  meta::MetadataStore& store_;
};

}  // namespace hansa::catalog::testing
