// The text that `hansa sync` prints, as pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "extensions/mirror/kinds/answers.h"
#include "extensions/mirror/periodic/periodic.h"
#include "host/cli/output.h"

namespace hansa::cli {

// Returns the table of upstreams, followed by their problems.
Lines format_sync_status(const std::vector<answers::Upstream>& upstreams, std::int64_t now_ms);

// Returns one line without a newline, such as " 42%  17 tags  1.2 GiB  alpine:3.20".
std::string format_sync_progress(const mirror::periodic::RunProgress& progress);

std::string format_sync_summary(const mirror::periodic::Tally& tally);

Lines format_explanation(const answers::KindExplanation& explanation);
Lines format_kind_change(const answers::KindChange& change);
std::string format_kind_totals(const answers::KindChangeTotals& totals);
std::string format_tag_totals(const answers::KindChangeTotals& totals);

}  // namespace hansa::cli
