#include "extensions/mirror/setup/sync_output.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "host/cli/command_parts.h"

namespace hansa::cli {
namespace {

using SyncRow = std::vector<std::string>;

// Rounds down to seconds or, from an hour on, to minutes.
std::string sync_span(std::int64_t ms) {
  const std::chrono::seconds span(std::max<std::int64_t>(ms / 1000, 1));
  return format_duration(span < std::chrono::hours(1) ? span : span - span % std::chrono::minutes(1));
}

SyncRow sync_row(const answers::Upstream& upstream, std::int64_t now_ms) {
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

void add_sync_problems(const answers::Upstream& upstream, Lines& lines) {
  const auto add = [&lines](const std::string& heading, const std::vector<std::string>& items) {
    lines.emplace_back();
    lines.push_back(heading);
    for (const std::string& item : items) lines.push_back("  " + item);
  };
  for (const std::string& pause : upstream.pauses) add(pause, {});
  const auto add_failures = [&](const auto& round, const char* which) {
    if (!round || round->tally.failed == 0) return;
    add(upstream.name + ": " + format_count(round->tally.failed, "failure", "failures") + " in the " + which + " round",
        round->tally.errors);
  };
  add_failures(upstream.last, "last");
  add_failures(upstream.running, "running");
  if (const auto& round = upstream.last ? upstream.last : upstream.running; round && !round->tally.skips.empty()) {
    add(upstream.name + " skips:", round->tally.skips);
  }
  if (!upstream.usage.limit_can_be_met()) {
    add(upstream.name + ": the size limit cannot be met, because " + format_size(upstream.usage.kept_bytes) +
            " are in caches that no rule fills any more; raise maxSize, or remove those caches with `hansa sync "
            "set-kind PATTERN free --drop`",
        {});
  }
}

std::string sync_totals(const std::string& changed, const answers::KindChangeTotals& totals) {
  return fmt::format("{} {}, {} unchanged, {} refused{}", changed, totals.dry_run ? "would change" : "changed",
                     totals.unchanged, totals.refused,
                     totals.dry_run && totals.changed > 0 ? "; repeat this with --confirm to make the change" : "");
}

}  // namespace

Lines format_sync_status(const std::vector<answers::Upstream>& upstreams, std::int64_t now_ms) {
  if (upstreams.empty()) return {"no upstream is configured; see extensions.sync"};
  std::vector<SyncRow> rows{{"UPSTREAM", "MODE", "SIZE", "NEXT", "LAST", "COPIED", "UNCHANGED", "SKIPPED", "FAILED"}};
  for (const answers::Upstream& upstream : upstreams) rows.push_back(sync_row(upstream, now_ms));
  Lines lines = format_rows(std::move(rows));
  for (const answers::Upstream& upstream : upstreams) add_sync_problems(upstream, lines);
  return lines;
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

Lines format_explanation(const answers::KindExplanation& explanation) {
  const std::string kind = explanation.cache_of.empty() ? explanation.kind : "a cache of " + explanation.cache_of;
  const std::string heading = fmt::format("{} is {}: {}", explanation.name, kind, explanation.reason);
  if (explanation.rules.empty()) return {heading, "", "no upstream is configured; see extensions.sync"};
  std::vector<SyncRow> rows{{"RULE", "UPSTREAM", "NAME THERE", "ASKED", "WHY"}};
  for (const answers::RuleVerdict& rule : explanation.rules) {
    std::string asked = rule.on_pull ? "on pulls" : "never";
    if (rule.polled) asked = rule.on_pull ? "on pulls and polls" : "on polls";
    rows.push_back(
        {std::to_string(rule.index), rule.upstream, rule.remote.empty() ? "-" : rule.remote, asked, rule.reason});
  }
  Lines lines = format_rows(std::move(rows));
  lines.insert(lines.begin(), {heading, std::string()});
  return lines;
}

Lines format_kind_change(const answers::KindChange& change) {
  if (!change.refusal.empty()) return {change.name + ": refused: " + change.refusal};
  Lines lines{fmt::format("{}: {} -> {}", change.name, change.from, change.to)};
  for (const std::string& loss : change.losses) lines.push_back("  " + loss);
  return lines;
}

std::string format_kind_totals(const answers::KindChangeTotals& totals) {
  if (totals.changed + totals.unchanged + totals.refused == 0) return "no repository matches the pattern";
  return sync_totals(format_count(totals.changed, "repository", "repositories"), totals);
}

std::string format_tag_totals(const answers::KindChangeTotals& totals) {
  if (totals.changed + totals.unchanged + totals.refused == 0) return "no stale tag matches the pattern";
  return sync_totals(format_count(totals.changed, "tag", "tags"), totals);
}

}  // namespace hansa::cli
