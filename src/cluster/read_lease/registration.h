// Registration is the reader's side of the protocol. It registers this process when reads arrive, renews its lease
// while they continue, and ends the registration when they stop. Private to this module.
//
// Thread safety: call run() and retire() on the node's executor. The other methods are thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "catalog/catalog.h"
#include "cluster/read_lease/lease.h"
#include "cluster/read_lease/ledger.h"
#include "cluster/read_lease/settings.h"
#include "cluster/read_lease/tracker.h"

namespace hansa::read_lease {

class Registration {
 public:
  Registration(const Ports& ports, const Settings& settings, Tracker& tracker)
      : ports_(ports), settings_(settings), tracker_(tracker) {}

  bool takes_leases() const { return settings_.span > io::Duration::zero() && ports_.members != nullptr; }
  // See Catalog::begin_read().
  io::Task<Result<meta::BarrierResult>> begin_read(std::string_view scope, catalog::ReadDeadline deadline);
  void confirm(Revision revision) { lease_.raise_floor(revision); }
  bool has_lease() const { return lease_.remaining(ports_.clock.boot()) > io::Duration::zero(); }
  std::uint64_t leased_reads() const { return leased_reads_; }

  io::Task<void> run();
  // Makes run() end the registration and take no other.
  void begin_shutdown();
  // Stops answering under the lease and then deletes the record, if there is one.
  io::Task<Result<void>> retire();

 private:
  io::Task<Result<meta::BarrierResult>> until(catalog::ReadDeadline deadline,
                                              io::Task<Result<meta::BarrierResult>> barrier);
  io::Task<Result<meta::BarrierResult>> renew();
  void count_unleased_read();
  bool take_demand();
  RegistrationState observe();
  io::Task<Result<void>> take_step(RegistrationStep step, const RegistrationState& state);
  io::Task<Result<void>> enroll();
  io::Task<Result<void>> probe_members();
  io::Duration note_revocation();

  const Ports& ports_;
  const Settings& settings_;
  Tracker& tracker_;
  Lease lease_;
  std::atomic<bool> stopping_ = false;
  std::atomic<std::uint64_t> leased_reads_ = 0;
  std::atomic<std::uint64_t> unleased_reads_ = 0;

  Mutex mutex_;
  io::MonotonicTime window_began_ HANSA_GUARDED_BY(mutex_);
  std::uint64_t reads_in_window_ HANSA_GUARDED_BY(mutex_) = 0;

  // These belong to run().
  std::uint64_t reads_seen_ = 0;
  std::uint64_t reads_at_renewal_ = 0;
  io::MonotonicTime last_read_;
  io::MonotonicTime last_revocation_;
  unsigned revocations_ = 0;
  std::string unreached_;  // The member whose probe failed last, or empty.
};

// The commits that change the record of a reader (docs/design/commit-table.md). Private to this module.

std::string reader_key(const std::string& boot);

// Registers the process `boot` of `node`. The plan is empty if it has a record.
Result<catalog::Plan> plan_enroll(const catalog::Planning& planning, const std::string& boot, const std::string& node,
                                  io::Duration span);
// Ends the renewals of a reader. The plan is empty if this registration is revoked or gone.
Result<catalog::Plan> plan_revoke(const catalog::Planning& planning, const Reader& reader);
// Deletes the record. The plan is empty if this registration is gone. REQUIRES: the reader has no lease and takes none.
Result<catalog::Plan> plan_remove(const catalog::Planning& planning, const Reader& reader);

// Submits plan_revoke() or plan_remove(). Returns true if it changed the record.
io::Task<Result<bool>> submit_for(catalog::Catalog& catalog, Reader reader, decltype(&plan_remove) plan);

}  // namespace hansa::read_lease
