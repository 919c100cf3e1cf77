#include "extensions/mirror/setup/sync_output.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "host/cli/command_parts.h"

namespace hansa::cli {
namespace {

using mirror::periodic::UpstreamStatus;
using SyncRow = std::vector<std::string>;

// Rounds down to seconds or, from an hour on, to minutes.
std::string sync_span(std::int64_t ms) {
  const std::chrono::seconds span(std::max<std::int64_t>(ms / 1000, 1));
  return format_duration(span < std::chrono::hours(1) ? span : span - span % std::chrono::minutes(1));
}

SyncRow sync_row(const UpstreamStatus& upstream, std::int64_t now_ms) {
  std::string mode = upstream.on_demand ? "on demand" : "";
  std::string next = "-";
  if (upstream.poll_interval_ms != 0) {
    mode +=
        (mode.empty() ? "every " : ", every ") + format_duration(std::chrono::milliseconds(upstream.poll_interval_ms));
    next = upstream.running ? "running" : "in " + sync_span(upstream.next_ms - now_ms);
  }
  std::string size = (upstream.usage.partial ? ">" : "") + format_size(upstream.usage.bytes);
  if (upstream.usage.limit != 0) size += " of " + format_size(upstream.usage.limit);
  SyncRow row{upstream.name, mode.empty() ? "off" : mode, size, next, "-", "-", "-", "-", "-"};
  if (!upstream.last) return row;
  const mirror::periodic::Tally& tally = upstream.last->tally;
  row.resize(4);
  row.push_back(sync_span(now_ms - upstream.last->finished_ms) + " ago");
  for (const auto count : {tally.copied, tally.unchanged, tally.skipped, tally.failed})
    row.push_back(std::to_string(count));
  return row;
}

std::string sync_problems(const UpstreamStatus& upstream) {
  std::string text;
  const auto add = [&](const auto& round, const char* which) {
    if (!round || round->tally.failed == 0) return;
    text += "\n\n" + upstream.name + ": " + format_count(round->tally.failed, "failure", "failures") + " in the " +
            which + " round";
    for (const std::string& error : round->tally.errors) text += "\n  " + error;
  };
  add(upstream.last, "last");
  add(upstream.running, "running");
  if (!upstream.usage.limit_can_be_met()) {
    text += "\n\n" + upstream.name + ": the size limit cannot be met, because " +
            format_size(upstream.usage.kept_bytes) +
            " are selected by periodic sync or were also pushed; raise maxSize or sync less";
  }
  return text;
}

}  // namespace

std::string format_sync_status(const std::vector<UpstreamStatus>& upstreams, std::int64_t now_ms) {
  if (upstreams.empty()) return "no upstream is configured; see extensions.sync";
  std::vector<SyncRow> rows{{"UPSTREAM", "MODE", "SIZE", "NEXT", "LAST", "COPIED", "UNCHANGED", "SKIPPED", "FAILED"}};
  for (const UpstreamStatus& upstream : upstreams) rows.push_back(sync_row(upstream, now_ms));
  std::string text = format_rows(std::move(rows));
  for (const UpstreamStatus& upstream : upstreams) text += sync_problems(upstream);
  return text;
}

std::string format_sync_progress(const mirror::periodic::RunProgress& progress) {
  std::string percent = fmt::format("{}%", static_cast<int>(std::clamp(progress.fraction, 0.0, 1.0) * 100));
  percent.insert(0, 4 - percent.size(), ' ');
  const std::string current = progress.current.empty() ? "" : "  " + progress.current;
  return percent + "  " + format_count(progress.tags, "tag", "tags") + "  " + format_size(progress.fetched_bytes) +
         current;
}

std::string format_sync_summary(const mirror::periodic::Tally& tally) {
  return fmt::format("{}: {} copied ({}), {} unchanged, {} skipped, {} failed",
                     format_count(tally.repositories, "repository", "repositories"),
                     format_count(tally.copied, "tag", "tags"), format_size(tally.fetched_bytes), tally.unchanged,
                     tally.skipped, tally.failed);
}

}  // namespace hansa::cli
