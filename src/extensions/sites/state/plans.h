// The planners that change entries and the pairing. The rules of catalog/plan/plan.h apply. They fail like AccessEdit,
// and with ErrorCode::wrong_state if this site is not paired.
#pragma once

#include <cstddef>
#include <functional>
#include <span>
#include <string>

#include "catalog/catalog.h"
#include "extensions/sites/state/edit.h"

namespace hansa::sites {

inline constexpr std::size_t entries_per_commit = 12;

Error not_paired();

// Applies `change` to the stored pairing in one commit. It may be called several times.
io::Task<Result<void>> change_pairing(catalog::Catalog& catalog, std::function<Result<void>(Pairing&)> change);

// The site that entries come from, as it was when it read them.
struct Sender {
  std::string public_key;
  std::string term;
  bool is_primary = false;
};

// Takes the revocations of `entries`, and their values if the sender is the undisputed primary. A primary that finds
// a change which it has lost sets Self::rolled_back. Fails with
// ErrorCode::wrong_state if a value would undo a later one of the same primary, and like write_local_records().
Result<catalog::Plan> plan_merge(const catalog::Planning& planning, const Sender& sender,
                                 std::span<const Entry> entries);

// A step changes what belongs to the shared record `key`.
using KeyStep = Result<void> (*)(AccessEdit& edit, const Pairing& pairing, const std::string& key);
// Gives a record of the primary an entry if it has none.
Result<void> adopt_record(AccessEdit& edit, const Pairing& pairing, const std::string& key);
// Completes the first copy: removes a record that the primary lacks, and ends the suspensions of a restore.
Result<void> rewrite_record(AccessEdit& edit, const Pairing& pairing, const std::string& key);
// Applies consequences() for all records on whose authority the record was changed.
Result<void> revoke_unfounded(AccessEdit& edit, const Pairing& pairing, const std::string& key);

// Both run `step` in as many commits as they need, and return true if it has changed anything.
io::Task<Result<bool>> run_step(catalog::Catalog& catalog, KeyStep step, std::span<const std::string> keys);
io::Task<Result<bool>> run_step_on_all(catalog::Catalog& catalog, KeyStep step);

// Disables a user, robot or API key at this site, or lifts that. Fails with ErrorCode::not_found, unless
// `is_external` says that the name may be that of a user without a record.
Result<catalog::Plan> plan_local_disable(const catalog::Planning& planning, const std::string& key, bool disabled,
                                         bool is_external);

}  // namespace hansa::sites
