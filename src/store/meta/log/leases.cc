#include "store/meta/log/leases.h"

#include <chrono>

namespace hansa::meta::log {

class LocalLeases::Granted final : public Lease {
 public:
  Granted(std::shared_ptr<LocalLeases> owner, LeaseId id) : owner_(std::move(owner)), id_(id) {}
  ~Granted() override { owner_->release(id_); }
  LeaseId id() const override { return id_; }
  bool alive() const override { return owner_->is_alive(id_); }

 private:
  const std::shared_ptr<LocalLeases> owner_;
  const LeaseId id_;
};

void LocalLeases::renewed(NodeLeaseId node_lease, io::BootTime sent) {
  const MutexLock guard(mutex_);
  node_lease_ = node_lease;
  renewed_ = sent;
}

void LocalLeases::end_all() {
  const MutexLock guard(mutex_);
  node_lease_ = 0;
  is_used_.clear();
}

std::unique_ptr<Lease> LocalLeases::grant() {
  const MutexLock guard(mutex_);
  if (node_lease_ == 0 || clock_.boot() - renewed_ >= ttl_) return nullptr;
  LeaseId id = 0;
  do {
    id = (node_lease_ << node_lease_shift) | ++last_granted_;  // The counter may wrap around.
  } while (!is_used_.emplace(id, false).second);
  return std::make_unique<Granted>(shared_from_this(), id);
}

bool LocalLeases::use(std::span<const LeaseId> leases) {
  const MutexLock guard(mutex_);
  for (const LeaseId lease : leases) {
    const auto found = is_used_.find(lease);
    if (found == is_used_.end()) return false;
    found->second = true;
  }
  return true;
}

bool LocalLeases::is_alive(LeaseId lease) const {
  const MutexLock guard(mutex_);
  return is_used_.contains(lease) && clock_.boot() - renewed_ < ttl_;
}

void LocalLeases::release(LeaseId lease) {
  const MutexLock guard(mutex_);
  const auto released = is_used_.extract(lease);
  if (released && released.mapped()) on_release_(lease);
}

std::vector<op::ExpireNodeLease> ExpiryTimers::overdue(const State& state, NodeLeaseId own, io::MonotonicTime now) {
  std::erase_if(seen_, [&state](const auto& seen) { return !state.node_leases.contains(seen.first); });
  std::vector<op::ExpireNodeLease> expired;
  for (const auto& [id, lease] : state.node_leases) {
    Seen& seen = seen_.try_emplace(id, Seen{lease.sequence, now}).first->second;
    if (seen.sequence != lease.sequence) seen = {lease.sequence, now};
    const auto silent = std::chrono::duration_cast<std::chrono::milliseconds>(now - seen.at);
    if (id == own || std::cmp_less(silent.count(), lease.ttl_ms)) continue;
    expired.push_back({.lease = id, .sequence = lease.sequence});
    seen.at = now;
  }
  return expired;
}

}  // namespace hansa::meta::log
