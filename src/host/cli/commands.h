// Commands collects the commands of `hansa` and what extensions add to the commands of the core.
//
// Thread safety: use it on the main thread.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <vector>

#include "host/cli/command_parts.h"
#include "host/config/config.h"
#include "host/server/log.h"

namespace hansa::cli {

// What `hansa serve` is about to do.
struct ServePlan {
  std::string file;  // Empty without a configuration file.
  std::string join;  // The option --join, or empty.
  config::Config config;
  std::string description = {};  // For the first line of a server without a file, if it is not a plain registry.
  // If set, it runs instead of a store node and returns the exit code.
  std::function<int(io::Clock&, server::ServerLog&)> run = nullptr;
};

// The arguments that all commands share whose verbs ask the running server, such as `hansa trust list`.
struct VerbArguments {
  CLI::App* command = nullptr;
  std::string config;
  bool json = false;

  CLI::App* add_verb(const char* name, const char* description) {
    CLI::App* const verb = command->add_subcommand(name, description);
    verb->add_option("CONFIG", config, "Configuration file of the running server");
    return verb;
  }
  CLI::App* add_json_verb(const char* name, const char* description) {
    CLI::App* const verb = add_verb(name, description);
    verb->add_flag("--json", json, "Print JSON");
    return verb;
  }
};

class Commands {
 public:
  explicit Commands(CLI::App& app) : app_(app) {}

  // `define` adds a command, stores it in Arguments::command, and binds its options. `run` returns the exit code.
  template <class Arguments, class Run>
  void add(void (*define)(CLI::App&, Arguments&), Run run) {
    const auto arguments = std::make_shared<Arguments>();
    define(app_, *arguments);
    add(arguments->command, [arguments, run] { return run(*arguments); });
  }
  // Like add() for VerbArguments. `run` receives the loaded configuration and the name of the verb.
  template <class Arguments>
  void add_verbs(void (*define)(CLI::App&, Arguments&),
                 Result<void> (*run)(const config::Config&, const std::string&, const Arguments&)) {
    add(define, [run](const Arguments& arguments) {
      const std::string verb = arguments.command->get_subcommands().front()->get_name();
      const auto config = load_or_default(arguments.config);
      if (!config) return fail(config.error());
      const auto done = run(*config, verb, arguments);
      return done ? 0 : fail(done.error());
    });
  }
  void add(const CLI::App* command, std::function<int()> run) { all_.emplace_back(command, std::move(run)); }
  CLI::App& app() { return app_; }

  // Runs the command that was parsed, if any, and returns its exit code.
  std::optional<int> run() const {
    for (const auto& [command, function] : all_) {
      if (command->parsed()) return function();
    }
    return std::nullopt;
  }

  std::vector<std::function<Result<void>(ServePlan&)>> before_serving;
  std::vector<void (*)(const nlohmann::json& status)> status_printers;  // Each adds to `hansa cluster status`.

 private:
  CLI::App& app_;
  std::vector<std::pair<const CLI::App*, std::function<int()>>> all_;
};

}  // namespace hansa::cli
