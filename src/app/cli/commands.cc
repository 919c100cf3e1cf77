#include "app/cli/commands.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <iostream>
#include <span>

#include "app/cli/auth_command.h"
#include "app/cli/backup_command.h"
#include "app/cli/cache_command.h"
#include "app/cli/cluster_commands.h"
#include "app/cli/command_parts.h"
#include "app/cli/export_command.h"
#include "app/cli/gc_command.h"
#include "app/cli/healthcheck_command.h"
#include "app/cli/help.h"
#include "app/cli/import_command.h"
#include "app/cli/offline_node.h"
#include "app/cli/prepare_process.h"
#include "app/cli/restore_command.h"
#include "app/cli/scan_command.h"
#include "app/cli/serve_cache.h"
#include "app/cli/sync_command.h"
#include "app/cli/trust_command.h"
#include "app/server/application.h"
#include "app/server/bearer_login.h"
#include "app/server/config_report.h"
#include "app/server/data_directory.h"
#include "app/server/event_service.h"
#include "app/server/ldap_login.h"
#include "app/server/logins.h"
#include "app/server/openid_login.h"
#include "app/server/signals.h"
#include "base/io/asio/event_loops.h"
#include "base/version.h"
#include "host/config/check.h"
#include "host/config/key_table.h"

namespace hansa::cli {
namespace {

constexpr int failed = command_failed;
constexpr int usage = command_usage;
constexpr std::uint64_t max_scrub_rate = 1'000'000;  // MiB per second.

void announce(const server::Application& application) {
  const auto& config = application.config();
  const std::string host = config.http.address + ":" + std::to_string(application.port());
  if (!config.sync.registries.empty()) {
    std::string urls;
    for (const auto& registry : config.sync.registries)
      urls += (urls.empty() ? "" : ", ") + registry.connection.urls[0];
    std::printf("hansa: cache of %s at http://%s, data in %s\n", urls.c_str(), host.c_str(),
                config.storage.root.c_str());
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
  return (config.http.tls ? "https://" : "http://") + host + ":" + std::to_string(application.port()) + "/cluster";
}

int serve(const std::string& file, const std::string& join, const std::vector<std::string>& mirrors) {
  server::block_signals();
  auto loaded = load_for_serving(file, join);
  if (!loaded) return fail(loaded.error());
  if (!mirrors.empty()) {
    if (loaded->cache) return fail(make_error(ErrorCode::invalid, "a cache node has no --mirror; its store nodes may"));
    auto sync = config::on_demand_mirrors(mirrors);
    if (!sync) return fail(sync.error());
    loaded->sync = *std::move(sync);
  }
  const auto clock = io::asio::real_clock();
  const bool terminal = loaded->log_output.empty() && ::isatty(STDOUT_FILENO) == 1;
  auto log =
      server::ServerLog::open(*clock, {.level = loaded->log_level, .file = loaded->log_output, .text = terminal});
  if (!log) return fail(log.error());
  if (loaded->cache) return serve_cache(*loaded, *clock, **log);
  const LogLevel level = loaded->log_level;
  // Without a configuration file, suppress startup logs so that the usage hint is the first line.
  if (file.empty()) (*log)->set_level(LogLevel::warn);
  server::Application application(std::move(*loaded), *clock, **log, join);
  const auto started = application.start();
  if (!started) {
    application.stop();
    return fail(started.error());
  }
  if (file.empty()) announce(application);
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
  if (const auto& ldap = loaded->http.auth.ldap) {
    auto no_files = *ldap;  // What fails without files, such as the filter, is wrong on every machine.
    no_files.credentials_file.clear();
    no_files.transport = auth::LdapSettings::Transport::plain;  // TLS would read the certificate authorities.
    if (auto valid = server::check_ldap(no_files); !valid) return fail(std::move(valid).error().with_context(file));
    if (const auto usable = server::check_ldap(*ldap); !usable) warnings.push_back(usable.error().message);
  }
  if (const auto read = server::read_openid_registrations(loaded->http.auth.openid); !read) {
    warnings.push_back(read.error().message);
  }
  if (const auto usable = server::check_bearer_files(loaded->http.auth.bearer); !usable) {
    warnings.push_back(usable.error().message);
  }
  if (const auto usable = server::check_sink_files(loaded->events); !usable) warnings.push_back(usable.error().message);
  for (const std::string& key : server::keys_awaiting_restart_of_server(*loaded)) {
    warnings.push_back(key + ": differs from the value in the running server, and takes effect only after a restart");
  }
  for (const auto& warning : warnings) {
    std::fprintf(stderr, "hansa: %s: warning: %s\n", file.c_str(), warning.c_str());
  }
  std::printf("%s: the configuration is valid\n", file.c_str());
  return 0;
}

io::Task<void> scrub_into(node::Node* node, std::uint64_t rate, Result<blob::ScrubReport>* out) {
  *out = co_await node->scrub(nullptr, rate);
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
  Result<blob::ScrubReport> report = make_error(ErrorCode::internal, "the scrub did not run");
  io::asio::run_and_wait(offline.executor(), scrub_into(&offline.node(), rate, &report));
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
  // Omit a zero rate, because older servers know the command only without one.
  const std::string command = rate == 0 ? "scrub" : "scrub " + std::to_string(rate);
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
std::optional<std::string> unknown_command(int argc, char** argv) {
  const std::vector<std::string> known{"serve",  "verify", "schema",  "scrub",   "gc",      "backup",      "restore",
                                       "import", "export", "version", "cluster", "mirrors", "healthcheck", "ready",
                                       "sync",   "auth",   "trust",   "scan",    "cache"};
  if (argc < 2 || argv[1][0] == '-' || std::ranges::find(known, argv[1]) != known.end()) return std::nullopt;
  const std::string near = config::nearest(argv[1], known);
  const std::string hint = near.empty()
                               ? "the commands are serve, verify, healthcheck, schema, scrub, gc, backup, "
                                 "restore, import, export, sync, auth, scan, trust, version, cluster, cache and mirrors"
                               : "did you mean \"" + near + "\"?";
  return "unknown command \"" + std::string(argv[1]) + "\"; " + hint + " (see hansa --help)";
}

CLI::App* add_serve_command(CLI::App& app, std::string& file, std::string& join, std::vector<std::string>& mirrors) {
  auto* command = app.add_subcommand("serve", "Run the registry")->footer(serve_help);
  auto* config = command->add_option("CONFIG", file, "Configuration file in zot's format, JSON or YAML");
  command
      ->add_option("--join", join,
                   "Join URL of a cluster, used if this machine is not a member yet, or of a cache node")
      ->envname("HANSA_JOIN");
  command->add_option("--mirror", mirrors, "Cache this registry, without a configuration file; may be repeated")
      ->type_name("URL")
      ->allow_extra_args(false)
      ->excludes(config);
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

int run_command_line(int argc, char** argv) {
  if (const auto unknown = unknown_command(argc, argv)) {
    std::fprintf(stderr, "hansa: %s\n", unknown->c_str());
    return usage;
  }
  CLI::App app("Hansa, an OCI registry", "hansa");
  app.footer(main_help);
  app.require_subcommand(1);
  std::string file;
  std::string join;
  std::vector<std::string> mirrors;
  ImportArguments arguments;
  ClusterArguments cluster;
  GcArguments gc;
  SyncArguments sync;
  AuthArguments auth;
  ScanArguments scan;
  TrustArguments trust;
  CacheArguments cache;
  BackupArguments backup;
  RestoreArguments restore;
  ExportArguments exported;
  HealthcheckArguments healthcheck;
  bool show_version = false;
  app.add_flag("-v,--version", show_version, "Print the version");
  auto* serve_command = add_serve_command(app, file, join, mirrors);
  auto* verify_command = app.add_subcommand("verify", "Check a configuration file")->footer(verify_help);
  verify_command->add_option("CONFIG", file, "Configuration file")->required();
  auto* schema_command =
      app.add_subcommand("schema", "Print the JSON schema of the configuration")->footer(schema_help);
  std::uint64_t scrub_rate = 0;
  auto* scrub_command = add_scrub_command(app, file, scrub_rate);
  add_healthcheck_command(app, healthcheck);
  add_gc_command(app, gc);
  add_sync_command(app, sync);
  add_auth_command(app, auth);
  add_scan_command(app, scan);
  add_trust_command(app, trust);
  add_cache_command(app, cache);
  add_backup_command(app, backup);
  add_export_command(app, exported);
  add_restore_command(app, restore);
  auto* version_command = app.add_subcommand("version", "Print the version")->footer("");
  auto* import = add_import_command(app, arguments);
  auto* cluster_command = add_cluster_commands(app, cluster);
  if (const auto exit_code = parse_arguments(app, argc, argv)) return *exit_code;
  if (const auto exit_code = prepare_process({argv, static_cast<std::size_t>(argc)})) return *exit_code;
  if (serve_command->parsed()) return serve(file, join, mirrors);
  if (cluster_command->parsed() || cluster.mirrors->parsed()) return run_cluster_command(cluster);
  if (verify_command->parsed()) return verify(file);
  if (scrub_command->parsed()) return scrub(file, scrub_rate * MiB);
  if (healthcheck.command->parsed()) return run_healthcheck_command(healthcheck);
  if (gc.command->parsed()) return run_gc_command(gc);
  if (sync.command->parsed()) return run_sync_command(sync);
  if (auth.command->parsed()) return run_auth_command(auth);
  if (scan.command->parsed()) return run_scan_command(scan);
  if (trust.command->parsed()) return run_trust_command(trust);
  if (cache.command->parsed()) return run_cache_command(cache);
  if (backup.command->parsed()) return run_backup_command(backup);
  if (restore.command->parsed()) return run_restore_command(restore);
  if (exported.command->parsed()) return run_export_command(exported);
  if (import->parsed()) return run_import_command(arguments);
  if (schema_command->parsed()) std::printf("%s", config::print_json_schema().c_str());
  if (version_command->parsed() || show_version) {
    std::printf("hansa %s (distribution-spec %s)\n", std::string(program_version).c_str(),
                std::string(config::spec_version).c_str());
  }
  return 0;
}

}  // namespace hansa::cli
