// SpaceReport puts the account of space next to the limits that apply to it, for the API, the status and the metrics.
// The methods fail with the errors of catalog::Snapshot.
//
// Thread safety: all methods are thread-safe. The sources must outlive it.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "extensions/namespaces/caller.h"
#include "extensions/namespaces/space/answers.h"
#include "extensions/namespaces/space/open_uploads.h"
#include "extensions/policy/current_settings.h"
#include "registry/space_account.h"

namespace hansa::namespaces {

inline constexpr std::size_t max_listed_spaces = 100;  // The account of the registry lists the largest namespaces.

using answers::LimitUse;

// The keys of "limits" in the JSON. "changes" counts entries of the history, and the others count bytes.
inline constexpr std::array space_limit_names{"quota", "uploads", "waiting", "history", "changes"};
using SpaceLimits = std::array<LimitUse, space_limit_names.size()>;

class SpaceReport {
 public:
  struct Sources {
    const OpenUploads& uploads;
    const policy::CurrentSettings& settings;
    const history::Service* history;                // May be null.
    std::function<std::optional<LimitUse>()> etcd;  // Returns nullopt if the metadata is elsewhere.
  };
  explicit SpaceReport(Sources sources) : sources_(std::move(sources)) {}

  const OpenUploads& uploads() const { return sources_.uploads; }
  const policy::CurrentSettings& settings() const { return sources_.settings; }
  Result<SpaceLimits> limits_of(catalog::Snapshot& view, const registry::SpaceAccount& account) const;
  Result<LimitUse> metadata(catalog::Snapshot& view) const;
  // Returns the account of a namespace, or that of the registry for an empty name. The latter names no namespace. It
  // reads a few rows.
  Result<answers::Space> account_of(catalog::Snapshot& view, const std::string& name,
                                    const UploadsByNamespace& uploads) const;
  // Returns that of the registry with its largest namespaces. It reads a row for each namespace.
  Result<answers::SpaceOverview> overview(catalog::Snapshot& view, const UploadsByNamespace& uploads) const;

 private:
  const Sources sources_;
};

// Fails unless the caller has at least that role in the namespace of the request. An administrator may also name
// repositories outside the namespaces by their first component, or the registry by no name.
Result<void> check_space_role(const Request& request, auth::Role needed);

io::Task<Result<answers::SpaceOverview>> get_space(const Request& request);

}  // namespace hansa::namespaces
