// `hansa sync` shows the state of the mirror, or asks the running server to sync now.
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "extensions/mirror/setup/commands.h"
#include "extensions/mirror/setup/config.h"
#include "extensions/mirror/setup/sync_output.h"
#include "host/admin/admin_socket.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/cli/progress_bar.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* sync_help = R"(`run` exits with code 1 if a tag or a list failed. Ctrl-C cancels it.

Examples:
  hansa sync status config.json
  hansa sync run config.json                       Sync all upstreams that have a pollInterval
  hansa sync run docker.io config.json             Sync one of them
  hansa sync run library/alpine:3.20 config.json   Copy one image, also into a pull-through cache)";

struct SyncArguments {
  CLI::App* command = nullptr;
  CLI::App* run = nullptr;
  std::string config;
  std::string target;  // An upstream or a repository. Empty means all upstreams with periodic sync.
  bool json = false;
};

// Prints the server's response to "sync run" (see host/admin/admin_socket.h) and derives the exit code.
class SyncLines {
 public:
  void handle_line(std::string_view line) {
    const std::size_t space = line.find(' ');
    const std::string_view kind = line.substr(0, space);
    const std::string rest(space == std::string_view::npos ? "" : line.substr(space + 1));
    std::istringstream words(rest);
    if (kind == "syncing") {
      mirror::periodic::RunProgress progress;
      words >> progress.fraction >> progress.tags >> progress.fetched_bytes >> progress.current;
      progress.fraction /= 1000;
      bar_.show(progress.fraction, format_sync_progress(progress));
    } else if (kind == "told") {
      print(rest);
    } else if (kind == "synced") {
      mirror::periodic::Tally tally;
      words >> tally.repositories >> tally.copied >> tally.unchanged >> tally.skipped >> tally.failed >>
          tally.fetched_bytes;
      print(format_sync_summary(tally));
      code_ = tally.failed == 0 ? 0 : command_failed;
    } else if (kind == "error") {
      clear_bar();
      code_ = fail(make_error(ErrorCode::invalid, rest));
    }
  }

  std::optional<int> code() const { return code_; }

  void clear_bar() { bar_.clear(); }

 private:
  void print(const std::string& line) {
    clear_bar();
    std::puts(line.c_str());
    std::fflush(stdout);
  }

  std::optional<int> code_;
  ProgressBar bar_;
};

int fail_to_ask(Error error) {
  if (error.code == ErrorCode::not_found) error.message += "; hansa sync needs a running server (hansa serve)";
  return fail(error);
}

int run_sync(const std::string& root, const std::string& target) {
  SyncLines lines;
  const auto asked = admin::send_command(root, target.empty() ? "sync run" : "sync run " + target,
                                         [&lines](std::string_view line) { lines.handle_line(line); });
  lines.clear_bar();
  if (const auto code = lines.code()) return *code;
  return fail_to_ask(asked ? make_error(ErrorCode::disconnected, "the server stopped before the sync finished")
                           : asked.error());
}

int print_sync_status(const std::string& root, bool json) {
  const auto answer = admin::request_answer(root, "sync status");
  if (!answer) return fail_to_ask(answer.error());
  if (json) {
    std::puts(answer->c_str());
    return 0;
  }
  const auto upstreams = mirror::periodic::status_from_json(*answer);
  if (!upstreams) return fail(upstreams.error());
  std::fputs(format_sync_status(*upstreams, std::int64_t{std::time(nullptr)} * 1000).c_str(), stdout);
  return 0;
}

// Tells whether the only argument of `sync run` is CONFIG and not TARGET.
bool names_configuration(const std::string& argument) {
  std::error_code ignored;
  return argument.ends_with(".json") || argument.ends_with(".yaml") || argument.ends_with(".yml") ||
         argument.starts_with('/') || argument.starts_with('.') || std::filesystem::is_regular_file(argument, ignored);
}

void define_sync_command(CLI::App& app, SyncArguments& arguments) {
  arguments.command = app.add_subcommand("sync", "Show or run the sync with upstream registries");
  arguments.command->footer(sync_help)->require_subcommand(1);
  auto* status = arguments.command->add_subcommand("status", "Show the last round and the size of each upstream");
  status->add_option("CONFIG", arguments.config, "Configuration file of the running server");
  status->add_flag("--json", arguments.json, "Print JSON");
  arguments.run = arguments.command->add_subcommand("run", "Sync now, and wait for the end");
  arguments.run->add_option("TARGET", arguments.target,
                            "Upstream, REPOSITORY or REPOSITORY:TAG (default: all upstreams with periodic sync)");
  arguments.run->add_option("CONFIG", arguments.config, "Configuration file of the running server");
}

int run_sync_command(SyncArguments arguments) {
  if (arguments.config.empty() && names_configuration(arguments.target)) std::swap(arguments.config, arguments.target);
  const auto config = load_or_default(arguments.config);
  if (!config) return fail(config.error());
  const std::string root = server::node_directory(*config);
  return arguments.run->parsed() ? run_sync(root, arguments.target) : print_sync_status(root, arguments.json);
}

Result<void> serve_as_mirror(const std::vector<std::string>& urls, ServePlan& plan) {
  if (urls.empty()) return {};
  HANSA_TRY(config::Sync sync, config::on_demand_mirrors(urls));
  plan.config.extensions.set(std::move(sync));
  for (const std::string& url : urls) plan.description += (plan.description.empty() ? "cache of " : ", ") + url;
  return {};
}

}  // namespace

void add_sync_command(Commands& commands) {
  commands.add(define_sync_command, run_sync_command);
  const auto urls = std::make_shared<std::vector<std::string>>();
  CLI::App* const serve = commands.app().get_subcommand("serve");
  serve->add_option("--mirror", *urls, "Cache this registry, without a configuration file; may be repeated")
      ->type_name("URL")
      ->allow_extra_args(false)
      ->excludes(serve->get_option("CONFIG"));
  commands.before_serving.emplace_back([urls](ServePlan& plan) { return serve_as_mirror(*urls, plan); });
}

}  // namespace hansa::cli
