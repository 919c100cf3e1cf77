#include "cluster/read_lease/lease.h"

#include <algorithm>

namespace hansa::read_lease {

void Lease::raise_floor(Revision revision) {
  const MutexLock guard(mutex_);
  ++floor_changes_;
  floor_ = std::max(floor_.load(), revision);
}

Lease::Renewal Lease::begin_renewal(io::BootTime now) const {
  const MutexLock guard(mutex_);
  return {.began = now, .floor_changes = floor_changes_};
}

void Lease::grant(const Renewal& renewal, io::Duration span, Revision revision, Revision registration) {
  const MutexLock guard(mutex_);
  // A renewal that began before the last end() may have seen an even earlier registration.
  if (registration == ended_ || renewal.floor_changes < changes_at_end_) return;
  // The barrier covers every promise made before it began. A higher floor is then left from before a restore.
  floor_ = renewal.floor_changes == floor_changes_ ? revision : std::max(floor_.load(), revision);
  ++floor_changes_;
  until_ = std::max(until_.load(), (renewal.began.since_boot + span).count());
}

void Lease::end(Revision registration) {
  const MutexLock guard(mutex_);
  ended_ = registration;
  changes_at_end_ = ++floor_changes_;
  until_ = 0;
}

bool Lease::has_ended(Revision registration) const {
  const MutexLock guard(mutex_);
  return registration == ended_;
}

}  // namespace hansa::read_lease
