// The long operations of `hansa sites` (docs/design/sites.md). api/operations.h declares their routes.
//
// A refusal has ErrorCode::wrong_state and tells the operator what to do. Each operation can be repeated after an
// error.
//
// Thread safety: call them on the executor of the site. The arguments must outlive the task.
#pragma once

#include <chrono>
#include <string>

#include "extensions/sites/site.h"
#include "host/api/admin/progress.h"

namespace hansa::sites {

// The time limit of each attempt to catch up before a planned switch pauses the writes.
inline constexpr io::Duration max_catch_up_time = std::chrono::minutes(10);

// Waits until this standby, or every standby of this primary, has all changes from before the call, and has
// no lost blob.
io::Task<Result<answers::SiteStatus>> await_copies(Site& site, io::Duration timeout, api::Progress& progress);
// Compares this site with its primary, or with all other sites if none of them is its primary. Adds each Difference to
// `progress`.
io::Task<Result<answers::SiteComparison>> compare_sites(Site& site, api::Progress& progress);

// Makes this standby the primary without losing a write. At the primary, it cancels an interrupted switch.
io::Task<Result<answers::SiteStatus>> switch_roles(Site& site, DifferentSettings settings, api::Progress& progress);
// Performs the primary's side of switch_roles(). `verb` is "pause", "resume" or "hand_over". `id` identifies the
// switch.
io::Task<Result<void>> answer_switch(const Ports& ports, std::string standby, std::string verb, std::string id);
// Makes this site the primary with the content that it has, whatever the settings of the other sites are.
io::Task<Result<answers::SiteStatus>> promote_by_force(Site& site, api::Progress& progress);
// Makes a fenced site a standby, if `exported` is the fingerprint_of() the images that only this site has.
io::Task<Result<answers::SiteStatus>> rejoin_sites(Site& site, std::string exported, api::Progress& progress);

// Clears Group::may_lack_names at the primary, from which the standbys learn it.
io::Task<Result<void>> allow_caches(const Ports& ports);

}  // namespace hansa::sites
