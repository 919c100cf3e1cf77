#include "app/command_line.h"

#include <fmt/core.h>

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <optional>
#include <span>
#include <string_view>

#include "app/application.h"
#include "app/cluster_commands.h"
#include "app/gc_command.h"
#include "app/healthcheck_command.h"
#include "app/help.h"
#include "base/io/asio/event_loops.h"
#include "base/io/asio/scheduling.h"
#include "base/memory_limit.h"
#include "base/version.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/cli/offline_node.h"
#include "host/config/check.h"
#include "host/config/key_table.h"
#include "host/server/config_report.h"
#include "host/server/container.h"
#include "host/server/data_directory.h"
#include "host/server/heap_trimmer.h"
#include "host/server/main_thread.h"

namespace hansa::cli {
namespace {

// What the process does between parsing its arguments and running any command.

// Overwrites join tokens in argv. Any local user can read a process's arguments, and a token admits a machine to the
// cluster.
void hide_tokens(std::span<char*> arguments) {
  for (char* const argument : arguments) {
    const std::string_view text = argument;
    const auto hash = text.find('#');
    if (text.find("hansa://") != std::string_view::npos && hash != std::string_view::npos) {
      std::ranges::fill(std::span(argument, text.size()).subspan(hash + 1), 'x');
    }
  }
}

// Hides the secrets in `arguments`, which is argv, sets the environment of the libraries, and acts as init if this is
// process 1 (host/server/container.h). Returns nullopt if the caller must run the command, and otherwise the exit code.
// REQUIRES: no other thread has started.
std::optional<int> prepare_process(std::span<char*> arguments) {
  hide_tokens(arguments);
  // Resolve the names of etcd like all others. gRPC's own resolver waits for DNS even if /etc/hosts has the name.
  ::setenv("GRPC_DNS_RESOLVER", "native", 0);
  const auto exit_code = server::act_as_init();
  if (!exit_code) return fail(exit_code.error());
  return *exit_code;
}

constexpr int failed = command_failed;
constexpr int usage = command_usage;
constexpr std::uint64_t max_scrub_rate = 1'000'000;  // MiB per second.

void announce(const server::Application& application, const std::string& description) {
  const auto& config = application.config();
  const std::string host = fmt::format("{}:{}", config.http.address, application.port());
  if (!description.empty()) {
    std::printf("hansa: %s at http://%s, data in %s\n", description.c_str(), host.c_str(), config.storage.root.c_str());
    std::fflush(stdout);
    return;
  }
  std::printf(
      "hansa: registry at http://%s, data in %s; push with: skopeo copy --dest-tls-verify=false "
      "docker://docker.io/library/alpine:3 docker://%s/alpine:3\n",
      host.c_str(), config.storage.root.c_str(), host.c_str());
  std::fflush(stdout);
}

// Returns the URL at which a browser finds this node's cluster page.
std::string cluster_page_url(const server::Application& application) {
  const auto& config = application.config();
  std::string base =
      config.cluster.configured && !config.cluster.url.empty() ? config.cluster.url : config.http.external_url;
  while (base.ends_with('/')) base.pop_back();
  if (!base.empty()) return base + "/cluster";
  std::string host = config.http.address;
  if (host.empty() || host == "0.0.0.0" || host == "::") host = "localhost";
  if (host.contains(':') && !host.starts_with('[')) host = "[" + host + "]";
  return fmt::format("{}{}:{}/cluster", config.http.tls ? "https://" : "http://", host, application.port());
}

int serve(const std::string& file, const std::string& join, const Commands& commands) {
  server::block_signals();
  auto loaded = file.empty() ? load_or_default(file) : config::load(file);
  if (!loaded) return fail(loaded.error());
  ServePlan plan{.file = file, .join = join, .config = *std::move(loaded)};
  for (const auto& adjust : commands.before_serving) {
    if (const auto adjusted = adjust(plan); !adjusted) return fail(adjusted.error());
  }
  const auto clock = io::asio::real_clock();
  const bool terminal = plan.config.log_output.empty() && ::isatty(STDOUT_FILENO) == 1;
  auto log = server::ServerLog::open(
      *clock, {.level = plan.config.log_level, .file = plan.config.log_output, .text = terminal});
  if (!log) return fail(log.error());
  if (plan.run) return plan.run(*clock, **log);
  const LogLevel level = plan.config.log_level;
  // Without a configuration file, suppress startup logs so that the usage hint is the first line.
  if (file.empty()) (*log)->set_level(LogLevel::warn);
  server::Application application(std::move(plan.config), *clock, **log, join);
  const auto started = application.start();
  if (!started) {
    application.stop();
    return fail(started.error());
  }
  if (file.empty()) announce(application, plan.description);
  (*log)->set_level(level);
  (*log)->info("serving", {{"version", program_version},
                           {"address", application.config().http.address},
                           {"port", static_cast<int>(application.port())},
                           {"tls", application.config().http.tls.has_value()},
                           {"root", application.config().storage.root},
                           {"status_page", cluster_page_url(application)}});
  application.run();
  application.stop();
  return application.failed() ? failed : 0;
}

int verify(const std::string& file) {
  const auto loaded = config::load(file);
  if (!loaded) return fail(loaded.error());
  std::vector<std::string> warnings = loaded->warnings;
  // A missing file is only a warning, because verify may run on another machine than the server.
  if (const std::string& path = loaded->http.auth.htpasswd; !path.empty()) {
    const auto users = server::read_htpasswd(path);
    if (!users) warnings.push_back(users.error().message);
    for (const auto& skipped : users ? users->warnings() : std::vector<std::string>()) {
      warnings.push_back(path + ": " + skipped);
    }
  }
  for (const server::ExtensionType* type : server::extension_types()) {
    if (type->verify == nullptr) continue;
    if (auto valid = type->verify(*loaded, warnings); !valid) return fail(std::move(valid).error().with_context(file));
  }
  for (const std::string& key : server::keys_awaiting_restart_of_server(*loaded)) {
    warnings.push_back(key + ": differs from the value in the running server, and takes effect only after a restart");
  }
  for (const auto& warning : warnings) {
    std::fprintf(stderr, "hansa: %s: warning: %s\n", file.c_str(), warning.c_str());
  }
  std::printf("%s: the configuration is valid\n", file.c_str());
  return 0;
}

struct ScrubFindings {
  std::size_t corrupt = 0;
  std::size_t unreadable = 0;
  std::uint64_t missing = 0;
  std::uint64_t unlisted = 0;
  bool on_bucket = false;
};

int print_scrub(std::uint64_t checked, std::uint64_t bytes, const ScrubFindings& found) {
  std::printf("%llu blobs checked (%llu bytes), %zu corrupt\n", static_cast<unsigned long long>(checked),
              static_cast<unsigned long long>(bytes), found.corrupt);
  if (found.corrupt > 0 && found.on_bucket) {
    std::printf("the corrupt blobs are marked as damaged and are not served; push them again to repair them\n");
  } else if (found.corrupt > 0) {
    std::printf(
        "the corrupt blobs were moved to the \"quarantine\" directory and are not served; push them again to repair "
        "them\n");
  }
  if (found.unreadable > 0 && found.on_bucket) {
    std::printf("%zu blobs could not be read from the bucket; the log has the provider's answers\n", found.unreadable);
  } else if (found.unreadable > 0) {
    std::printf("%zu blobs are unreadable because of disk errors; check the disk and replace it\n", found.unreadable);
  }
  if (found.missing > 0) {
    std::printf(
        "%llu missing: images reference these blobs, but their files are gone; push the images again to repair them\n",
        static_cast<unsigned long long>(found.missing));
  }
  if (found.unlisted > 0) {
    std::printf("%llu directories and files could not be listed; see the log for their paths\n",
                static_cast<unsigned long long>(found.unlisted));
  }
  return found.corrupt + found.unreadable + found.missing + found.unlisted == 0 ? 0 : failed;
}

int scrub_offline(const config::Config& config, std::uint64_t rate, server::ServerLog& log) {
  OfflineNode offline(config, log);
  if (const auto started = start_offline(offline, config); !started) return fail(started.error());
  const auto report = server::wait_for_result(offline.executor(), offline.node().scrub(nullptr, rate));
  if (!report) return fail(report.error());
  for (const auto& digest : report->corrupt) std::printf("corrupt %s\n", digest.text().c_str());
  for (const auto& digest : report->unreadable) std::printf("unreadable %s\n", digest.text().c_str());
  for (const auto& digest : report->first_missing) std::printf("missing %s\n", digest.text().c_str());
  return print_scrub(report->checked, report->checked_bytes,
                     {.corrupt = report->corrupt.size(),
                      .unreadable = report->unreadable.size(),
                      .missing = report->missing,
                      .unlisted = report->unlisted,
                      .on_bucket = config.storage.bucket.has_value()});
}

// Prints the server's scrub response (see host/admin/admin_socket.h) and derives the exit code.
struct ScrubLines {
  ScrubFindings found;
  bool done = false;
  int code = failed;

  void handle_line(std::string_view line) {
    std::istringstream words{std::string(line)};
    std::string kind;
    words >> kind;
    if (kind == "corrupt") {
      ++found.corrupt;
      std::printf("%s\n", std::string(line).c_str());
    } else if (kind == "unreadable") {
      ++found.unreadable;
      std::printf("%s\n", std::string(line).c_str());
    } else if (kind == "missing") {
      std::printf("%s\n", std::string(line).c_str());
    } else if (kind == "lost") {
      words >> found.missing;
    } else if (kind == "unlisted") {
      words >> found.unlisted;
    } else if (kind == "done") {
      std::uint64_t checked = 0;
      std::uint64_t bytes = 0;
      words >> checked >> bytes;
      done = true;
      code = print_scrub(checked, bytes, found);
    } else if (kind == "error") {
      done = true;
      std::fprintf(stderr, "hansa: server error: %s\n", std::string(line.substr(6)).c_str());
    } else if (kind == "progress" && ::isatty(STDERR_FILENO) == 1) {
      std::fprintf(stderr, "%s\n", std::string(line).c_str());
    }
  }
};

// `rate` is in bytes per second. 0 means unlimited.
int scrub(const std::string& file, std::uint64_t rate) {
  const auto config = load_or_default(file);
  if (!config) return fail(config.error());
  std::error_code ignored;
  if (!config->storage.bucket && !std::filesystem::is_directory(config->storage.root, ignored)) {
    return fail(make_error(ErrorCode::not_found, config->storage.root + ": no such directory; nothing to check"));
  }
  ScrubLines lines;
  lines.found.on_bucket = config->storage.bucket.has_value();
  const std::string command = fmt::format("scrub {}", rate);
  const auto asked = admin::send_command(server::node_directory(*config), command,
                                         [&lines](std::string_view line) { lines.handle_line(line); });
  if (asked && lines.done) return lines.code;
  if (asked) return fail(make_error(ErrorCode::disconnected, "the server stopped before the scrub finished"));
  if (asked.error().code != ErrorCode::not_found) return fail(asked.error());
  const auto clock = io::asio::real_clock();
  const auto log = quiet_log(*clock);
  if (!log) return fail(log.error());
  return scrub_offline(*config, rate, **log);
}

// Returns a message with a suggestion if argv[1] is not a command. CLI11 would only report a missing subcommand.
std::optional<std::string> unknown_command(const CLI::App& app, int argc, char** argv) {
  if (argc < 2 || argv[1][0] == '-') return std::nullopt;
  std::vector<std::string> known;
  std::string list;
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (command->check_name(argv[1])) return std::nullopt;
    list += (list.empty() ? "" : ", ") + known.emplace_back(command->get_name());
  }
  const std::string near = config::nearest(argv[1], known);
  const std::string hint = near.empty() ? "the commands are " + list : "did you mean \"" + near + "\"?";
  return "unknown command \"" + std::string(argv[1]) + "\"; " + hint + " (see hansa --help)";
}

CLI::App* add_serve_command(CLI::App& app, std::string& file, std::string& join) {
  auto* command = app.add_subcommand("serve", "Run the registry")->footer(serve_help);
  command->add_option("CONFIG", file, "Configuration file in zot's format, JSON or YAML");
  command
      ->add_option("--join", join,
                   "Join URL of a cluster, used if this machine is not a member yet, or of a cache node")
      ->envname("HANSA_JOIN");
  return command;
}

CLI::App* add_scrub_command(CLI::App& app, std::string& file, std::uint64_t& rate) {
  auto* command = app.add_subcommand("scrub", "Verify all stored blobs against their digests")->footer(scrub_help);
  command->add_option("CONFIG", file, "Configuration file of the registry");
  command->add_option("--rate", rate, "Maximum read rate in MiB per second (default 0: unlimited)")
      ->check(CLI::Range(std::uint64_t{0}, max_scrub_rate));
  return command;
}

// Returns the exit code if the arguments are wrong or ask for help.
std::optional<int> parse_arguments(CLI::App& app, int argc, char** argv) {
  try {
    const bool only_version =
        argc == 2 && (std::string_view(argv[1]) == "--version" || std::string_view(argv[1]) == "-v");
    if (only_version) app.require_subcommand(0);
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    const bool help = error.get_exit_code() == 0;
    if (!help) std::cerr << "hansa: " << error.what() << "; see hansa --help\n";
    return help ? app.exit(error) : usage;
  }
  return std::nullopt;
}

}  // namespace

int run_command_line(int argc, char** argv, std::vector<const server::ExtensionType*> extensions) {
  set_memory_limit(io::asio::memory_limit());
  server::limit_heap_arenas(io::asio::usable_cores());
  server::install_extensions(std::move(extensions));
  CLI::App app("Hansa, an OCI registry", "hansa");
  app.footer(main_help);
  app.require_subcommand(1);
  bool show_version = false;  // Like the command "version", it leads to the end of this function.
  app.add_flag("-v,--version", show_version, "Print the version");
  Commands commands(app);
  std::string file;
  std::string join;
  commands.add(add_serve_command(app, file, join), [&] { return serve(file, join, commands); });
  auto* verify_command = app.add_subcommand("verify", "Check a configuration file")->footer(verify_help);
  verify_command->add_option("CONFIG", file, "Configuration file")->required();
  commands.add(verify_command, [&] { return verify(file); });
  commands.add(app.add_subcommand("schema", "Print the JSON schema of the configuration")->footer(schema_help), [] {
    std::printf("%s", config::print_json_schema().c_str());
    return 0;
  });
  std::uint64_t scrub_rate = 0;
  commands.add(add_scrub_command(app, file, scrub_rate), [&] { return scrub(file, scrub_rate * MiB); });
  commands.add(add_healthcheck_command, run_healthcheck_command);
  commands.add(add_gc_command, run_gc_command);
  for (const server::ExtensionType* type : server::extension_types()) {
    if (type->add_commands != nullptr) type->add_commands(commands);
  }
  app.add_subcommand("version", "Print the version")->footer("");
  ClusterArguments cluster;
  cluster.status_printers = commands.status_printers;
  const auto run_cluster = [&cluster] { return run_cluster_command(cluster); };
  commands.add(add_cluster_commands(app, cluster), run_cluster);
  commands.add(cluster.mirrors, run_cluster);

  if (const auto unknown = unknown_command(app, argc, argv)) {
    std::fprintf(stderr, "hansa: %s\n", unknown->c_str());
    return usage;
  }
  if (const auto exit_code = parse_arguments(app, argc, argv)) return *exit_code;
  if (const auto exit_code = prepare_process({argv, static_cast<std::size_t>(argc)})) return *exit_code;
  if (const auto exit_code = commands.run()) return *exit_code;
  std::printf("hansa %s (distribution-spec %s)\n", std::string(program_version).c_str(),
              std::string(config::spec_version).c_str());
  return 0;
}

}  // namespace hansa::cli
