// Goes through the owners of all sessions and API keys, asks their sources, and revokes the credentials of those who
// are gone. Requests do not depend on it, except to learn what an identity provider says. Every node may sweep.
//
// Thread safety: the function keeps no state. Its arguments must outlive the task.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "catalog/catalog.h"
#include "extensions/accounts/api/source_checks.h"

namespace hansa::api {

// If a source has none of this many owners or more, a wrong setting is likelier than that all have left. Their
// credentials are then refused, but not revoked.
inline constexpr std::size_t min_owners_of_mass_removal = 3;
inline constexpr int max_failures_per_source = 3;  // The sweep then leaves the source to the next one.
inline constexpr io::Duration suspension_warning_time = std::chrono::days(7);

struct SweepOptions {
  // Whether all members have this node's users and settings of that source. Otherwise no absence is definite.
  bool agree_on_htpasswd = false;
  bool agree_on_ldap = false;
  std::int64_t local_before_ms = 0;  // A later key may be that of a user whom another member has just added.
  bool warn = false;                 // Whether to log the keys that will soon be suspended.
};

// A failure for one owner is logged or ignored, and does not end the sweep.
io::Task<Result<void>> sweep_owners(catalog::Catalog& catalog, SourceChecks& checks, SweepOptions options);

}  // namespace hansa::api
