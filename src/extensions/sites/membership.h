// Pairs and unpairs sites (docs/design/sites.md). The caller has checked the permission.
//
// A refusal has ErrorCode::invalid or wrong_state, names the way out, and changes nothing. The functions also fail like
// catalog::Catalog, and can then be repeated.
//
// Thread safety: call them on the executor on which Ports::http is used. The ports must outlive the task.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>

#include "extensions/sites/protocol.h"

namespace hansa::sites {

inline constexpr io::Duration invitation_lifetime = std::chrono::hours(1);
inline constexpr std::size_t max_site_name_bytes = 63;
inline constexpr std::size_t max_authorities_bytes = 12 * KiB;
inline constexpr std::size_t max_own_names = 10'000;  // First components of the repositories of a site that joins.
inline constexpr std::size_t term_nonce_bytes = 6;

// Returns the invitation with which `site` can join once. If this site is not paired, it becomes a primary as `own`,
// which needs no public key. Otherwise the name and the URL of `own` must be empty or unchanged.
io::Task<Result<std::string>> invite_site(const Ports& ports, std::string site, Member own);
// Makes this site a secondary that the others reach at the URL of `own`. With `replace`, it gives up its own access.
io::Task<Result<void>> join_sites(const Ports& ports, std::string invitation, Member own, bool replace);
// Answers the request "join" at the primary. A wrong invitation fails with ErrorCode::denied.
// One that the view lacks causes a barrier only from the time `next_unknown`, which is then advanced. All arguments
// must outlive the task.
io::Task<Result<Json>> admit_site(const Ports& ports, const Json& request, io::BootTime& next_unknown);
// Answers the request "probe", with which the primary checks that a URL leads to the joining site.
Result<Json> answer_probe(const Ports& ports, const Json& request);
// Ends the credential of another site. With its own name, this site leaves and keeps its copy as its own access.
io::Task<Result<void>> unpair_site(const Ports& ports, std::string site);

}  // namespace hansa::sites
