// `hansa gc` runs, previews or undoes garbage collection, and `hansa scrub` verifies the stored blobs.
// `hansa read-only` stops and resumes the changes of hosted images.
#include <fmt/core.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>

#include "app/core_commands.h"
#include "app/help.h"
#include "host/admin/node_routes.h"
#include "host/admin/operations.h"
#include "host/cli/offline_node.h"

namespace hansa::cli {
namespace {

// In bytes per second. The minimum refuses a rate whose unit was forgotten.
constexpr std::uint64_t min_scrub_rate = 64 * KiB;
constexpr std::uint64_t max_scrub_rate = std::uint64_t{1'000'000} * MiB;

constexpr io::Duration gc_quiet_time = std::chrono::seconds(10);  // A shorter run prints no progress.

Result<Request> gc_request(const Call& call) {
  if (call.has("--undo")) {
    HANSA_TRY(const auto undo, call.request<requests::CollectionUndo>());
    return request_for(operations::undo_collection, undo);
  }
  HANSA_TRY(const auto collection, call.request<requests::GarbageCollection>());
  return request_for(operations::collect_garbage, collection);
}

Result<void> run_gc(Call& call) {
  Json items = Json::array();
  std::uint64_t omitted = 0;
  const auto clock = io::asio::real_clock();
  const io::MonotonicTime start = clock->monotonic();
  const auto on_line = [&](const Json& line) {
    const auto elapsed = std::chrono::floor<std::chrono::seconds>(clock->monotonic() - start);
    // The server sends an empty object whenever it has worked for a while without a result.
    if (line.empty() && elapsed >= gc_quiet_time) print_note("still working after " + format_duration(elapsed));
    omitted += json_number(line, "omitted");
    if (const auto item = find_json_string(line, "item")) call.json() ? items.push_back(*item) : print_line(*item);
  };
  HANSA_TRY(const Request request, gc_request(call));
  HANSA_TRY(Json result, call.stream(request, on_line));
  result["items"] = std::move(items);
  result["omitted"] = omitted;
  call.print(result, read_answer<answers::CollectionResult>(result).message);
  return {};
}

std::string scrubbed_amount(const answers::ScrubProgress& report) {
  return fmt::format("{} checked ({})", format_count(report.checked, "blob", "blobs"),
                     format_size(report.checked_bytes));
}

void print_scrub_progress(const Json& line) {
  if (line.contains("progress") && ::isatty(STDERR_FILENO) == 1)
    print_note(scrubbed_amount(read_answer<answers::ScrubProgress>(line["progress"])));
}

void print_scrub(const answers::ScrubResult& report) {
  const auto& corrupt = report.corrupt;
  const auto& unreadable = report.unreadable;
  const bool on_bucket = report.on_bucket;
  for (const std::string& digest : corrupt) print_line("corrupt " + digest);
  for (const std::string& digest : unreadable) print_line("unreadable " + digest);
  for (const std::string& digest : report.first_missing) print_line("missing " + digest);
  print_line(fmt::format("{}, {} corrupt", scrubbed_amount(report), corrupt.size()));
  if (!corrupt.empty()) {
    print_line(fmt::format("the corrupt blobs {} and are not served; push them again to repair them",
                           on_bucket ? "are marked as damaged" : "were moved to the \"quarantine\" directory"));
  }
  if (!unreadable.empty()) {
    print_line(fmt::format("{} {}", format_count(unreadable.size(), "blob", "blobs"),
                           on_bucket ? "could not be read from the bucket; the log has the provider's answers"
                                     : "could not be read because of disk errors; check the disk and replace it"));
  }
  if (const std::uint64_t missing = report.missing; missing > 0) {
    print_line(fmt::format(
        "{} missing: images reference these blobs, but their files are gone; push the images again to repair them",
        missing));
  }
  if (!corrupt.empty() || report.missing > 0) {
    print_line(
        "then scrub again. If a client has skipped an image as present, use `skopeo copy --all` or `crane copy`");
  }
  if (const std::uint64_t unlisted = report.unlisted; unlisted > 0) {
    print_line(fmt::format("{} could not be listed; see the log for the paths",
                           format_count(unlisted, "directory or file", "directories and files")));
  }
}

Result<Json> scrub_offline(const Call& call) {
  HANSA_TRY(const config::Config config, call.config());
  std::error_code ignored;
  if (!config.storage.bucket && !std::filesystem::is_directory(config.storage.root, ignored)) {
    return make_error(ErrorCode::not_found, config.storage.root + ": no such directory; nothing to check");
  }
  const auto clock = io::asio::real_clock();
  HANSA_TRY(const auto log, quiet_log(*clock));
  OfflineNode offline(config, *log);
  HANSA_RETURN_IF_ERROR(start_offline(offline, config));
  const std::uint64_t rate = call.number("--rate").value_or(0);
  HANSA_TRY(const auto report, server::wait_for_result(offline.executor(), offline.node().scrub(nullptr, rate)));
  return json_of(admin::describe_scrub(report, config.storage.bucket.has_value()));
}

Result<void> run_scrub(Call& call) {
  HANSA_TRY(const auto request, call.request<requests::Scrub>());
  auto answer = call.stream(request_for(operations::scrub, request), print_scrub_progress);
  if (!answer && is_not_running(answer.error())) answer = scrub_offline(call);
  HANSA_TRY(const Json document, std::move(answer));
  const auto report = read_answer<answers::ScrubResult>(document);
  call.print(document, printer_of<answers::ScrubResult>(print_scrub));
  const bool is_intact =
      report.corrupt.empty() && report.unreadable.empty() && report.missing == 0 && report.unlisted == 0;
  if (!is_intact) call.set_exit_code(command_failed);
  return {};
}

void print_read_only(const answers::ReadOnlySwitch& state) {
  print_line(state.read_only ? "read-only is on: " + state.reason : "read-only is off");
}

void add_read_only_command(Commands& commands) {
  Command& command = commands.add(Topic::backup, "read-only", "Stop pushes and deletes for a move or for maintenance");
  command.details(read_only_help);
  command.verb("on", "Refuse all changes of hosted images")
      .with({text_option("--reason", "TEXT", "The message for clients")
                 .required()
                 .field(&requests::ReadOnlyReason::reason)})
      .anywhere([](Call& call) { return call.perform(operations::start_read_only, print_read_only); });
  command.verb("off", "Accept changes again").anywhere([](Call& call) {
    return call.perform(operations::end_read_only, print_read_only);
  });
  command.verb("status", "Show whether the registry is read-only, and why").anywhere([](Call& call) {
    return call.perform(operations::get_read_only, print_read_only);
  });
}

}  // namespace

void add_maintenance_commands(Commands& commands) {
  commands
      .add(Topic::images, "gc", "Run garbage collection and retention now",
           {flag("--dry-run", "Only list the content that would be removed, also again after --undo")
                .field(&requests::GarbageCollection::dry_run),
            flag("--undo", "Restore recently removed manifests and tags that are still recoverable"),
            text_option("--repository", "NAME", "Limit --undo to this repository")
                .needs("--undo")
                .field(&requests::CollectionUndo::repository)})
      .details(gc_help)
      .anywhere(run_gc);
  commands
      .add(Topic::images, "scrub", "Verify all stored blobs against their digests",
           {size_option("--rate", "Read at most this much per second (default: no limit)")
                .range(min_scrub_rate, max_scrub_rate)
                .field(&requests::Scrub::bytes_per_second)})
      .details(scrub_help)
      .anywhere(run_scrub);
  add_read_only_command(commands);
}

}  // namespace hansa::cli
