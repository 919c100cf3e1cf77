#include "app/cli/sync_command.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <optional>
#include <sstream>
#include <string_view>
#include <system_error>
#include <utility>

#include "app/cli/command_parts.h"
#include "app/cli/help.h"
#include "app/cli/sync_output.h"
#include "app/server/data_directory.h"
#include "host/admin/admin_socket.h"

namespace hansa::cli {
namespace {

constexpr std::size_t default_terminal_columns = 80;
constexpr unsigned progress_lines_per_plain_line = 50;  // About one in ten seconds.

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
      show(progress);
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

  void clear_bar() {
    if (std::exchange(bar_shown_, false)) std::fputs("\r\033[K", stderr);
  }

 private:
  void print(const std::string& line) {
    clear_bar();
    std::puts(line.c_str());
    std::fflush(stdout);
  }

  void show(const mirror::periodic::RunProgress& progress) {
    if (::isatty(STDERR_FILENO) != 1) {
      if (++updates_ % progress_lines_per_plain_line == 0)
        std::fprintf(stderr, "%s\n", format_sync_progress(progress).c_str());
      return;
    }
    winsize window{};
    const bool known = ::ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 0;
    std::fprintf(stderr, "\r%s\033[K",
                 format_sync_bar(progress, known ? window.ws_col : default_terminal_columns).c_str());
    bar_shown_ = true;
  }

  std::optional<int> code_;
  bool bar_shown_ = false;
  unsigned updates_ = 0;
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

}  // namespace

void add_sync_command(CLI::App& app, SyncArguments& arguments) {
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

}  // namespace hansa::cli
