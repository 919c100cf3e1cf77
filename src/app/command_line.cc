#include "app/command_line.h"

#include <fmt/core.h>

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <span>
#include <string_view>

#include "app/application.h"
#include "app/core_commands.h"
#include "app/core_operations.h"
#include "app/help.h"
#include "app/verify_services.h"
#include "base/io/asio/event_loops.h"
#include "base/io/asio/scheduling.h"
#include "base/memory_limit.h"
#include "base/user_text.h"
#include "base/version.h"
#include "host/admin/operations.h"
#include "host/cli/parser.h"
#include "host/config/key_table.h"
#include "host/config/protected_mode.h"
#include "host/server/container.h"
#include "host/server/data_directory.h"
#include "host/server/file_system.h"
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

// Unlike the other commands, `hansa verify` does not need the server, so it must not hang with it.
constexpr io::Duration fixed_keys_timeout = std::chrono::seconds(5);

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
      config.cluster.configured && !config.cluster.url.empty() ? config.cluster.url : config.http.first_external_url();
  while (base.ends_with('/')) base.pop_back();
  if (!base.empty()) return base + "/cluster";
  std::string host = config.http.address;
  if (host.empty() || host == "0.0.0.0" || host == "::") host = "localhost";
  if (host.contains(':') && !host.starts_with('[')) host = "[" + host + "]";
  return fmt::format("{}{}:{}/cluster", config.http.tls ? "https://" : "http://", host, application.port());
}

// Applies the option --anonymous.
Result<void> serve_anonymously(ServePlan& plan) {
  if (plan.config.cache_node) {
    return make_error(ErrorCode::invalid, "a cache node has no --anonymous; its store nodes decide about access");
  }
  if (!config::is_protected(plan.config.http)) {
    return make_error(ErrorCode::invalid, Subject::config,
                      plan.file +
                          ": has logins or access rules, which --anonymous does not override; remove the option, and "
                          "use an anonymousPolicy in http.accessControl");
  }
  config::open_to_anonymous(plan.config);
  return {};
}

// Returns the exit code.
int serve(const Call& call, const Commands& commands) {
  const std::string file = call.text("CONFIG");
  const std::string join = call.text("--join");
  server::block_signals();
  auto loaded = file.empty() ? load_or_default(file) : config::load(file);
  if (!loaded) return fail(loaded.error());
  ServePlan plan{.call = call, .file = file, .join = join, .config = *std::move(loaded)};
  for (const auto& adjust : commands.before_serving) {
    if (const auto adjusted = adjust(plan); !adjusted) return fail(adjusted.error());
  }
  const bool anonymous = call.has("--anonymous");
  if (const auto opened = anonymous ? serve_anonymously(plan) : Result<void>(); !opened) return fail(opened.error());
  const auto clock = io::asio::real_clock();
  const bool terminal = plan.config.log_output.empty() && ::isatty(STDOUT_FILENO) == 1;
  auto log = server::ServerLog::open(
      *clock, {.level = plan.config.log_level, .file = plan.config.log_output, .text = terminal});
  if (!log) return fail(log.error());
  if (plan.run) return plan.run(*clock, **log);
  const LogLevel level = plan.config.log_level;
  // Without a configuration file, suppress startup logs so that the usage hint is the first line.
  if (file.empty()) (*log)->set_level(LogLevel::warn);
  server::Application application(std::move(plan.config), *clock, **log, join, anonymous);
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
  // On a bucket, the directory has only caches.
  if (const auto& storage = application.config().storage; !storage.bucket)
    server::warn_of_unfit_file_system(storage.root, **log);
  application.run();
  application.stop();
  return application.failed() ? command_failed : 0;
}

// Returns the keys whose values differ from those of the running server, which reads them only when it starts.
Result<std::vector<std::string>> keys_awaiting_restart(const config::Config& config) {
  if (config.cache_node) return std::vector<std::string>();
  HANSA_TRY(const auto client, Client::on_socket(server::node_directory(config)));
  Request request = request_for(operations::fixed_keys);
  request.idle_timeout = fixed_keys_timeout;
  HANSA_TRY(const Json running, client->send(request));
  return config::changed_keys(read_answer<config::Fingerprints>(running), config.key_values.fixed);
}

Result<void> verify(Call& call) {
  const std::string file = call.text("CONFIG");
  const auto loaded = config::load(file);
  if (!loaded) return loaded.error();
  std::vector<std::string> warnings = loaded->warnings;
  std::vector<std::string> notes = loaded->notes;
  // A missing file is only a warning, because verify may run on another machine than the server.
  if (const std::string& path = loaded->http.auth.htpasswd; !path.empty()) {
    const auto users = server::read_htpasswd(path);
    if (!users && is_encoding_error(users.error())) return Error(users.error()).with_context(file);
    if (!users) warnings.push_back(users.error().message);
    for (const auto& skipped : users ? users->warnings() : std::vector<std::string>()) {
      warnings.push_back(path + ": " + skipped);
    }
    if (users && users->commented_users() > 0) {
      notes.push_back(
          "http.auth.htpasswd.path: a line that starts with # is a comment, whereas zot reads it as a user; remove the "
          "# to let that user log in");
    }
  }
  for (const server::ExtensionType* type : server::extension_types()) {
    if (type->verify == nullptr) continue;
    if (auto valid = type->verify(*loaded, warnings); !valid) return std::move(valid).error().with_context(file);
  }
  for (const std::string& key : keys_awaiting_restart(*loaded).value_or(std::vector<std::string>())) {
    warnings.push_back(key + ": differs from the value in the running server, and takes effect only after a restart");
  }
  for (const auto& warning : warnings) print_note("hansa: " + file + ": warning: " + warning);
  Lines lines;
  for (const auto& note : notes) lines.push_back(file + ": note: " + note);
  lines.push_back(file + ": the configuration is valid");
  Json answer{{"warnings", warnings}, {"notes", notes}};
  if (!call.has("--connect")) {
    call.print(answer, lines);
    return {};
  }
  if (!call.json()) print_line(lines);
  HANSA_TRY(const VerifiedServices services, verify_services(*loaded, !call.json()));
  answer["checks"] = services.checks;
  call.print(answer, services.checks.empty() ? Lines{file + ": it names no bucket, upstream or push target"} : Lines());
  if (services.failures == 0) return {};
  return make_error(ErrorCode::precondition,
                    fmt::format("{} of {} checks of the services failed", services.failures, services.checks.size()));
}

Json openapi_document() {
  api::OpenApi document;
  add_core_operations(document);
  for (const server::ExtensionType* type : server::extension_types()) {
    if (type->add_operations != nullptr) type->add_operations(document);
  }
  return document.document();
}

Result<void> print_schema(Call& call) {
  const std::string text = call.has("--openapi") ? format_json_file(openapi_document()) : config::print_json_schema();
  std::fputs(text.c_str(), stdout);
  return {};
}

Result<void> print_version(Call& call) {
  call.print({{"version", program_version}, {"distributionSpec", config::spec_version}},
             fmt::format("hansa {} (distribution-spec {})", program_version, config::spec_version));
  return {};
}

void add_all_commands(Commands& commands) {
  const Option json = flag("--json", "Print JSON");
  commands
      .add(Topic::server, "serve", "Run the registry",
           {argument("CONFIG", "Configuration file in zot's format, JSON or YAML").optional(),
            text_option("--join", "URL",
                        "Join URL of a cluster, if this machine is not yet a member, or of a cache node")
                .may_be_empty()
                .from_environment("HANSA_JOIN"),
            flag("--anonymous", "For a trial, let every client pull, push and delete without a login")})
      .details(serve_help)
      .standalone([&commands](Call& call) -> Result<void> {
        call.set_exit_code(serve(call, commands));
        return {};
      });
  commands
      .add(Topic::server, "verify", "Check a configuration file",
           {argument("CONFIG", "Configuration file"),
            flag("--connect", "Also test the configured buckets, table, upstreams and push targets"), json})
      .details(verify_help)
      .standalone(verify);
  commands
      .add(Topic::server, "schema", "Print the JSON schema of the configuration",
           {flag("--openapi", "Print the OpenAPI description of the admin API instead")})
      .details(schema_help)
      .standalone(print_schema);
  add_healthcheck_command(commands);
  add_cluster_commands(commands);
  add_login_commands(commands);
  add_maintenance_commands(commands);
  commands.add(Topic::client, "version", "Print the version, as do -v and --version", {json}).standalone(print_version);
  for (const server::ExtensionType* type : server::extension_types()) {
    if (type->add_commands != nullptr) type->add_commands(commands);
  }
}

Result<Invocation> parse_arguments(const Command& program, int argc, char** argv) {
  const std::string_view only = argc == 2 ? argv[1] : "";
  constexpr std::array version = {"hansa", "version"};
  return parse_command_line(program, argc, only == "--version" || only == "-v" ? version.data() : argv);
}

}  // namespace

int run_command_line(int argc, char** argv, std::vector<const server::ExtensionType*> extensions) {
  set_memory_limit(io::asio::memory_limit());
  server::limit_heap_arenas(io::asio::usable_cores());
  server::install_extensions(std::move(extensions));
  Commands commands;
  add_all_commands(commands);
  const Command program{
      .name = "hansa", .summary = "Hansa, an OCI registry", .footer = main_help, .verbs = std::move(commands.all)};
  const auto invocation = parse_arguments(program, argc, argv);
  if (!invocation) {
    fail(invocation.error());
    return command_usage;
  }
  if (invocation->wants_help) {
    print_line(lines_of(help_text(*invocation->command, invocation->path)));
    return 0;
  }
  if (const auto exit_code = prepare_process({argv, static_cast<std::size_t>(argc)})) return *exit_code;
  return Call(*invocation->command, invocation->values).run();
}

}  // namespace hansa::cli
