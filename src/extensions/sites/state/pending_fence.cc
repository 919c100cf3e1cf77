#include "extensions/sites/state/pending_fence.h"

namespace hansa::sites {

void PendingFence::hear(const SiteState& other) {
  const auto fenced = fenced_by(other, catalog_.read(require_pairing).value_or(Pairing()));
  if (!fenced) return;
  const std::string reason = refusal_of_changes(*fenced).message;
  const MutexLock lock(mutex_);
  if (!cause_) log_.warn("fenced this node", {{"peer", other.group.site}, {"error", reason}});
  cause_ = other;
  catalog_.mode().set_fence(reason);
}

void PendingFence::end_if_stored() {
  const auto stored = catalog_.read(read_pairing);
  const MutexLock lock(mutex_);
  if (!cause_ || !stored || fenced_by(*cause_, stored->value_or(Pairing()))) return;
  cause_.reset();
  catalog_.mode().set_fence("");
}

std::optional<SiteState> PendingFence::cause() const {
  const MutexLock lock(mutex_);
  return cause_;
}

Pairing PendingFence::applied_to(const Pairing& stored) const {
  const std::optional<SiteState> other = cause();
  return other ? fenced_by(*other, stored).value_or(stored) : stored;
}

}  // namespace hansa::sites
