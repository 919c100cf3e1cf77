#include "app/gc_command.h"

#include <CLI/CLI.hpp>
#include <cstdio>

#include "app/help.h"
#include "host/admin/admin_socket.h"
#include "host/cli/command_parts.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr std::string_view detail_prefix = "told ";
constexpr std::string_view answer_prefix = "answer ";
constexpr std::string_view error_prefix = "error ";

// Prints the server's response (see host/admin/admin_socket.h) and derives the exit code.
struct GcLines {
  bool done = false;
  int code = command_failed;

  void handle_line(std::string_view line) {
    const auto print = [](std::FILE* to, const char* before, std::string_view text) {
      std::fprintf(to, "%s%.*s\n", before, static_cast<int>(text.size()), text.data());
    };
    if (line.starts_with(detail_prefix)) print(stdout, "", line.substr(detail_prefix.size()));
    if (line.starts_with(answer_prefix)) {
      print(stdout, "", line.substr(answer_prefix.size()));
      done = true;
      code = 0;
    }
    if (line.starts_with(error_prefix)) {
      print(stderr, "hansa: server error: ", line.substr(error_prefix.size()));
      done = true;
    }
  }
};

std::string request_of(const GcArguments& arguments) {
  if (arguments.dry_run) return "gc dry-run";
  if (!arguments.undo) return "gc run";
  return "gc undo" + (arguments.repository.empty() ? "" : " " + arguments.repository);
}

}  // namespace

void add_gc_command(CLI::App& app, GcArguments& arguments) {
  auto* command = app.add_subcommand("gc", "Run garbage collection and retention on the running server now");
  command->footer(gc_help);
  command->add_option("CONFIG", arguments.config, "Configuration file of the running server");
  auto* dry = command->add_flag("--dry-run", arguments.dry_run, "List what would be removed, without removing it");
  auto* undo = command->add_flag("--undo", arguments.undo,
                                 "Restore recently removed manifests and tags that are still recoverable");
  command->add_option("--repository", arguments.repository, "Limit --undo to this repository")->needs(undo);
  dry->excludes(undo);
  arguments.command = command;
}

int run_gc_command(const GcArguments& arguments) {
  const auto config = load_or_default(arguments.config);
  if (!config) return fail(config.error());
  GcLines lines;
  const auto asked = admin::send_command(server::node_directory(*config), request_of(arguments),
                                         [&lines](std::string_view line) { lines.handle_line(line); });
  if (asked && lines.done) return lines.code;
  if (asked) return fail(make_error(ErrorCode::disconnected, "the server stopped before garbage collection finished"));
  Error error = asked.error();
  if (error.code == ErrorCode::not_found) error.message += "; garbage collection needs a running server (hansa serve)";
  return fail(error);
}

}  // namespace hansa::cli
