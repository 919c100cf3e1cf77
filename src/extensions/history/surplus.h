// Decides which entries of the activity log to drop. The function is pure, and follows the rules of catalog::Snapshot.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/query/history.h"
#include "extensions/history/settings.h"

namespace hansa::history {

// Entries with these actions are dropped before all other administrative ones. Any member can cause them, and could
// otherwise displace the record of who changed a rule.
inline constexpr std::string_view description_action = "repository_described";
inline constexpr std::string_view shortening_action = "history_shortened";
inline constexpr std::size_t max_surplus_entries = 100'000;  // Of one call.

using KeepTime = std::function<Result<io::Duration>(const oci::RepositoryName&)>;

// Returns the keys of the entries of a kind that are too old, and of the oldest ones of the largest groups
// (catalog::history_group_of()) if there are too many. A restore needs every change of a tag within the time for which
// its repository keeps content, so those are neither counted nor returned, unless they are beyond the minimum time and
// older than all holds of their repository.
Result<std::vector<std::string>> surplus_entries(catalog::Snapshot& view, catalog::EntryKind kind,
                                                 const Settings& settings, const KeepTime& keep_time);

}  // namespace hansa::history
