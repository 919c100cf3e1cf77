// The option --from-view, with which `hansa backup` and `hansa export` read a member that has no quorum.
//
// Thread safety: call the functions on the main thread.
#pragma once

#include <memory>
#include <optional>

#include "extensions/backup/source.h"
#include "host/cli/call.h"
#include "host/cli/offline_node.h"
#include "host/cli/options.h"

namespace hansa::cli {

Option from_view_option();

struct ChosenSource {
  std::unique_ptr<backup::Source> source;
  std::optional<io::WallTime> as_of = std::nullopt;  // With --from-view, when the view was last known to be current.
};

// Opens the current state of the registry, or with --from-view the view of this member, whether it runs or not. In that
// case it prints a warning with the view's age. `offline` must outlive the result.
Result<ChosenSource> open_chosen_source(const Call& call, const config::Config& config, OfflineNode& offline);

}  // namespace hansa::cli
