// The HTTP routes that tag, promote and delete images.
#pragma once

#include <vector>

#include "extensions/history/owners.h"
#include "extensions/images/agent.h"
#include "extensions/policy/pull_policy.h"
#include "host/api/route.h"
#include "registry/maintenance/options.h"

namespace hansa::images {

inline constexpr std::size_t max_described_tags = 100;
inline constexpr io::Duration max_pull_check_time = std::chrono::seconds(5);  // For all tags of a request.

// All of it must outlive the routes.
struct Ports {
  catalog::Catalog& catalog;
  const registry::Hooks& hooks;
  const history::Service* history;  // May be null.
  const maintenance::Options& maintenance;
  policy::PullPolicy& pulls;
};
std::vector<api::Route> routes(Ports ports);

}  // namespace hansa::images
