// `hansa sync` shows the state of the mirror, syncs now, and shows or changes the kinds of repositories.
#include <unistd.h>

#include <chrono>
#include <cstdint>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "extensions/mirror/setup/commands.h"
#include "extensions/mirror/setup/config.h"
#include "extensions/mirror/setup/operations.h"
#include "extensions/mirror/setup/sync_output.h"
#include "host/cli/progress_bar.h"

namespace hansa::cli {
namespace {

constexpr io::Duration plain_sync_progress_interval = std::chrono::seconds(10);  // Without a terminal.

constexpr const char* sync_run_help =
    R"(The command prints a line for each tag that was copied, was skipped or failed. After a failure it exits with 1.
Ctrl-C cancels the run, and keeps the copied images. See docs/how-to/mirror-other-registries.md.

Examples:
  hansa sync run                       Sync all upstreams that have pollInterval and content
  hansa sync run docker.io             Sync one of them, by its name in `hansa sync status`
  hansa sync run library/alpine:3.20   Copy one image by its local name, also into a pull-through cache)";

constexpr const char* set_kind_help =
    R"(A hosted repository accepts pushes and is never evicted. A cache only stores images pulled from an upstream.
The first image of a free name decides its kind. Without --confirm, the command only lists the possible losses.
It exits with 1 if a repository was refused. See docs/how-to/mirror-other-registries.md.

Examples:
  hansa sync set-kind team/app hosted --drop   Discard a cache, and use its name for your own images
  hansa sync set-kind 'old/**' hosted          Keep the images of these caches
  hansa sync set-kind 'hub/**' free --drop     Remove these caches; this also works at a standby)";

constexpr const char* resolve_help =
    R"(A tag is stale if it came from an upstream that no longer updates it, or if it was imported and the upstream of
a polling rule has another image under it. `hansa cluster status` names stale tags until you decide.
With `upstream`, the next round or pull replaces the image. Tags that clients have pushed are never selected.
Without --confirm, the command only lists the tags. It exits with 1 if a tag was refused.

Examples:
  hansa sync resolve 'team/**:latest' upstream   Let these tags follow the rule that reaches them now
  hansa sync resolve 'team/**' keep              Keep the images, for example at the end of a migration)";

template <class Report>
Result<Report> read_sync_report(const Json& json) {
  Report report;
  if (read_json(json, report, Strictness::complete)) return report;
  return make_error(ErrorCode::corrupt, "the server's report is malformed; use the server's version of hansa");
}

// Returns the counts of the run. With --json, the lines of the tags go to standard error.
Result<Json> follow_sync(Call& call) {
  HANSA_TRY(const auto request, call.request<requests::SyncRun>());
  ProgressBar bar;
  mirror::periodic::RunProgress now{};
  const auto clock = io::asio::real_clock();
  io::MonotonicTime printed_at = clock->monotonic();
  const auto print = [&call](std::string_view text) { call.json() ? print_note(text) : print_line(text); };
  return call.stream(request_for(operations::run_sync, request), [&](const Json& line) {
    if (line.contains("progress")) {
      const auto state = read_answer<answers::SyncProgress>(line["progress"]);
      now = {.fraction = static_cast<double>(state.permille) / 1000,
             .tags = state.tags,
             .fetched_bytes = state.fetched_bytes,
             .current = state.current};
    } else if (const auto item = find_json_string(line, "item")) {
      bar.clear();
      print(*item);
    }
    // The bar paces its plain lines by counting updates, but the server sends those only when something has changed.
    if (::isatty(STDERR_FILENO) == 1) {
      bar.show(now.fraction, format_sync_progress(now));
    } else if (clock->monotonic() - printed_at >= plain_sync_progress_interval) {
      printed_at = clock->monotonic();
      print_note(format_sync_progress(now));
    }
  });
}

Result<void> run_sync(Call& call) {
  HANSA_TRY(const Json answer, follow_sync(call));
  HANSA_TRY(const auto tally, read_sync_report<mirror::periodic::Tally>(answer));
  call.print(answer, format_sync_summary(tally));
  if (tally.failed > 0) call.set_exit_code(command_failed);
  return {};
}

Result<void> show_sync_status(Call& call) {
  HANSA_TRY(const Json answer, call.send(request_for(operations::mirror_status)));
  HANSA_TRY(const auto status, read_sync_report<answers::SyncStatus>(answer));
  Lines lines = format_sync_status(status.upstreams, std::int64_t{std::time(nullptr)} * 1000);
  for (const std::string& skip : status.skips) lines.insert(lines.end(), {"", skip});
  call.print(answer, lines);
  return {};
}

Result<void> explain_kind(Call& call) {
  HANSA_RETURN_IF_ERROR(call.check_no_host("REPOSITORY"));
  HANSA_TRY(const auto request, call.request<requests::KindExplanation>());
  HANSA_TRY(const Json answer, call.send(request_for(operations::explain_repository_kind, request)));
  HANSA_TRY(const auto explanation, read_sync_report<answers::KindExplanation>(answer));
  call.print(answer, format_explanation(explanation));
  return {};
}

Result<void> show_caches(Call& call) {
  return call.list(request_for(operations::list_caches), &answers::CachePage::caches,
                   {{"NAME", &answers::CacheSummary::name},
                    {"CACHE OF", &answers::CacheSummary::cache_of},
                    {"TAGS", &answers::CacheSummary::tags},
                    {"SIZE", &answers::CacheSummary::bytes, size_cell},
                    {"PROBLEM", &answers::CacheSummary::problem}});
}

Result<void> set_kind(Call& call) {
  HANSA_TRY(const auto request, call.request<requests::KindChanges>());
  std::vector<answers::KindChange> changes;
  const auto on_line = [&](const Json& line) {
    if (const auto omitted = json_number(line, "omitted"); omitted != 0) {
      print_note(format_count(omitted, "repository is", "repositories are") +
                 " not shown, because the output was read too slowly");
    }
    auto change = read_sync_report<answers::KindChange>(json_member(line, "item"));
    if (!change) return;
    if (!call.json()) print_line(format_kind_change(*change));
    changes.push_back(*std::move(change));
  };
  HANSA_TRY(Json answer, call.stream(request_for(operations::set_repository_kinds, request), on_line));
  HANSA_TRY(const auto totals, read_sync_report<answers::KindChangeTotals>(answer));
  answer["repositories"] = json_of(changes);
  call.print(answer, format_kind_totals(totals));
  if (totals.refused > 0) call.set_exit_code(command_failed);
  return {};
}

Result<void> resolve_stale_tags(Call& call) {
  HANSA_TRY(const auto request, call.request<requests::StaleTagResolution>());
  const auto on_line = [&call](const Json& line) {
    if (const auto omitted = json_number(line, "omitted"); omitted != 0) {
      print_note(format_count(omitted, "tag is", "tags are") + " not shown, because the output was read too slowly");
    }
    if (const auto item = find_json_string(line, "item")) call.json() ? print_note(*item) : print_line(*item);
  };
  HANSA_TRY(const Json answer, call.stream(request_for(operations::resolve_stale_tags, request), on_line));
  HANSA_TRY(const auto totals, read_sync_report<answers::KindChangeTotals>(answer));
  call.print(answer, format_tag_totals(totals));
  if (totals.refused > 0) call.set_exit_code(command_failed);
  return {};
}

void print_mirror_warnings(const answers::ClusterStatus& status) {
  for (const std::string& line : status.stale_tags) print_line("warning: " + line);
  for (const std::string& pause : status.upstream_pauses) print_line("warning: " + pause);
}

Result<void> serve_as_mirror(ServePlan& plan) {
  const std::vector<std::string> urls = plan.call.texts("--mirror");
  if (urls.empty()) return {};
  HANSA_TRY(config::Sync sync, config::on_demand_mirrors(urls));
  plan.config.extensions.set(std::move(sync));
  for (const std::string& url : urls) plan.description += (plan.description.empty() ? "cache of " : ", ") + url;
  return {};
}

}  // namespace

void add_sync_command(Commands& commands) {
  using Changes = requests::KindChanges;
  using Resolution = requests::StaleTagResolution;
  Command& command = commands.add(Topic::replication, "sync", "Show or run the sync from upstream registries");
  command.verb("status", "Show the last round and the size of each upstream").anywhere(show_sync_status);
  command.verb("run", "Sync now, and wait for the end")
      .with({argument("TARGET", "Upstream, REPOSITORY or REPOSITORY:TAG").optional().field(&requests::SyncRun::target)})
      .details(sync_run_help)
      .anywhere(run_sync);
  command.verb("explain", "Show whether a name is hosted or a cache, and which upstreams are asked")
      .with({argument("REPOSITORY", "Any repository name, which need not exist")
                 .field(&requests::KindExplanation::repository)})
      .anywhere(explain_kind);
  command.verb("caches", "List the repositories that are caches").anywhere(show_caches);
  command.verb("set-kind", "Make repositories hosted or caches, or free their names")
      .with({argument("PATTERN", "A repository, or a pattern such as 'hub/**'").field(&Changes::pattern),
             argument("KIND", "hosted, cache or free").field(&Changes::kind),
             flag("--drop", "Discard the content of the caches").field(&Changes::drop),
             flag("--confirm", "Make the change, instead of listing the possible losses").field(&Changes::confirm)})
      .details(set_kind_help)
      .anywhere(set_kind);
  command.verb("resolve", "Resume updates of stale tags, or keep them unchanged")
      .with(
          {argument("PATTERN", "REPOSITORY or REPOSITORY:TAG, which may both be patterns").field(&Resolution::pattern),
           argument("CHOICE", "upstream or keep").field(&Resolution::choice),
           flag("--confirm", "Make the change, instead of listing the tags").field(&Resolution::confirm)})
      .details(resolve_help)
      .anywhere(resolve_stale_tags);
  commands.find("serve").with(
      {text_option("--mirror", "URL", "Cache this registry, without a configuration").repeated().excludes("CONFIG")});
  commands.status_printers.push_back(print_mirror_warnings);
  commands.before_serving.emplace_back(serve_as_mirror);
}

}  // namespace hansa::cli
