// `hansa push-mirrors` shows and steers the replication to other registries, through the admin socket of a node or
// through the REST API.
#include <fmt/core.h>

#include <chrono>
#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "base/io/http_retry.h"
#include "base/io/wait.h"
#include "extensions/push_mirror/api/operations.h"
#include "extensions/push_mirror/api/reports.h"
#include "extensions/push_mirror/setup/commands.h"
#include "extensions/users/setup/remote_registry.h"
#include "host/cli/commands.h"
#include "host/cli/progress_bar.h"
#include "host/config/units.h"
#include "host/server/data_directory.h"
#include "host/server/main_thread.h"
#include "net/cloud/timestamp.h"

namespace hansa::cli {
namespace {

constexpr const char* push_mirrors_help =
    R"(The rules are in extensions.pushMirrors. With --registry, a command works from any
machine, with the login that docker stored. `wait` needs the right to read the image, and the others an administrator.
Otherwise a command asks the server on this machine and needs no login.

Examples:
  hansa push-mirrors status --watch config.json
  hansa push-mirrors wait team/app:1.4 --timeout 5m --registry registry.example.org
  hansa push-mirrors compare west config.json
  hansa push-mirrors resolve west --image team/app:1.4 --keep source config.json)";

constexpr std::chrono::milliseconds push_mirror_poll{200};

struct PushMirrorArguments {
  CLI::App* command = nullptr;
  std::string config;
  RemoteOptions remote;
  std::string mirror;
  std::string image;
  std::string keep;
  std::string timeout = "10m";
  std::uint64_t count = 0;
  bool all = false;
  bool keep_target = false;
  bool watch = false;
  bool json = false;
};

class PushMirrorClient {
 public:
  Result<void> open(const PushMirrorArguments& arguments) {
    if (arguments.remote.registry.empty()) {
      HANSA_TRY(const config::Config config, load_or_default(arguments.config));
      root_ = server::node_directory(config);
      return {};
    }
    RemoteOptions options = arguments.remote;
    options.may_be_anonymous = true;
    HANSA_TRY(remote_, RemoteRegistry::open(options));
    return {};
  }

  Result<Json> run(const std::string& operation, Json request = Json::object()) {
    if (remote_ && operation == "status") return remote_->request("GET", push_mirror::admin_path);
    if (remote_) return remote_->request("POST", push_mirror::admin_path + ("/" + operation), request);
    request["operation"] = operation;
    return ask_in_json(root_, "push-mirrors", request);
  }

  Result<Json> arrival(const std::string& image) {
    HANSA_TRY(const auto name, push_mirror::parse_image_name(image));
    if (!remote_) return run("arrival", {{"image", image}});
    return remote_->request("GET", "/v2/" + name.id.repository.text() + "/_hansa/push-mirrors/" +
                                       oci::to_string(name.id.reference) +
                                       (name.expected ? "?digest=" + name.expected->text() : ""));
  }

  // Waits between two looks at the same thing.
  void pause() { static_cast<void>(server::wait_for_result(loops_.executor(0), io::sleep_for(push_mirror_poll))); }

 private:
  io::asio::EventLoops loops_{1};
  std::string root_;
  std::unique_ptr<RemoteRegistry> remote_;
};

std::string digest_or_absence(const Json& item, const char* site) {
  constexpr std::size_t shown_characters = 19;  // "sha256:" and twelve digits.
  return find_json_string(item, site).value_or("nothing").substr(0, shown_characters);
}

std::string describe_difference(const Json& item) {
  if (std::string error = json_string(item, "error"); !error.empty()) return error;
  return digest_or_absence(item, "source") + " here, " + digest_or_absence(item, "target") + " at the target";
}

std::uint64_t items_not_arrived(const Json& mirror) {
  std::uint64_t count = 0;
  for (const char* state : {"pending", "failed", "conflicts", "heldDeletes"}) count += json_number(mirror, state);
  return count;
}

std::string age_in_seconds(std::uint64_t seconds) {
  return config::format_duration(std::chrono::seconds(seconds));
}

void print_push_mirror(const Json& mirror) {
  const std::string name = json_string(mirror, "name");
  const std::uint64_t replicated = json_number(mirror, "replicated");
  const std::uint64_t total = replicated + items_not_arrived(mirror);
  const std::string node = json_string(mirror, "node");
  std::string text = fmt::format(
      "{} -> {}\n  {}{} of {} replicated", name, json_string(mirror, "url"),
      format_bar(total == 0 ? 1 : static_cast<double>(replicated) / static_cast<double>(total)), replicated, total);
  if (total > replicated) text += ", lag " + age_in_seconds(json_number(mirror, "lagSeconds"));
  text += fmt::format(
      "\n  {} pending, {} failed, {}, {} skipped; {}\n", json_number(mirror, "pending"), json_number(mirror, "failed"),
      format_count(json_number(mirror, "conflicts"), "conflict", "conflicts"), json_number(mirror, "skipped"),
      node.empty() ? "no node works on it" : "node " + node + " works on it");
  if (const auto checked = static_cast<std::int64_t>(json_number(mirror, "checkedAt")); checked > 0) {
    text += "  the last check of the target began at " +
            cloud::format_rfc3339(io::WallTime{std::chrono::seconds(checked)}) + "\n";
  }
  if (const std::string error = json_string(mirror, "error"); !error.empty())
    text += "  the target is away: " + error + "\n";
  for (const Json& problem : json_member(mirror, "problems")) {
    text += fmt::format("  {}: {}: {}\n", json_string(problem, "state"), json_string(problem, "image"),
                        describe_difference(problem));
  }
  if (json_member(mirror, "problems").size() >= push_mirror::max_reported_problems) {
    text += fmt::format("  Only the first {} are listed. For all differences: hansa push-mirrors compare {}\n",
                        push_mirror::max_reported_problems, name);
  }
  if (json_number(mirror, "conflicts") > 0) {
    text += "  To end a conflict: hansa push-mirrors resolve " + name + " --image IMAGE --keep source|target\n";
  }
  if (const std::uint64_t held = json_number(mirror, "heldDeletes"); held > 0) {
    text += fmt::format("  {} for: hansa push-mirrors confirm-deletes {} --count {}\n",
                        format_count(held, "delete waits", "deletes wait"), name, held);
  }
  std::fputs(text.c_str(), stdout);
}

// Returns the status once nothing is pending and no requested check is running.
Result<Json> watch_push_mirrors(PushMirrorClient& client) {
  for (ProgressBar bar;; client.pause()) {
    HANSA_TRY(Json status, client.run("status"));
    std::uint64_t replicated = 0;
    std::uint64_t pending = 0;
    std::string note;
    for (const Json& mirror : json_member(status, "mirrors")) {
      replicated += json_number(mirror, "replicated");
      pending += json_number(mirror, "pending");
      if (json_flag(mirror, "checking")) note = "  checking " + json_string(mirror, "name");
      const bool is_away = !json_string(mirror, "error").empty();
      if (is_away && (pending > 0 || !note.empty())) note = "  " + json_string(mirror, "name") + " is away";
    }
    if (pending == 0 && note.empty()) return status;
    bar.show(static_cast<double>(replicated) / static_cast<double>(std::max(replicated + pending, std::uint64_t{1})),
             fmt::format("{} replicated, {} pending{}", replicated, pending, note));
  }
}

Result<bool> show_push_mirrors(PushMirrorClient& client, bool watch, bool as_json) {
  HANSA_TRY(const Json status, watch ? watch_push_mirrors(client) : client.run("status"));
  const Json& mirrors = json_member(status, "mirrors");
  if (as_json) std::puts(format_json(status).c_str());
  if (!as_json && mirrors.empty()) std::puts("no push mirror is configured; see extensions.pushMirrors");
  bool complete = !mirrors.empty();
  for (const Json& mirror : mirrors) {
    if (!as_json) print_push_mirror(mirror);
    complete = complete && items_not_arrived(mirror) == 0 && json_number(mirror, "skipped") == 0;
  }
  return complete || !watch;
}

// Returns what is still awaited, or empty text. Fails if waiting cannot help.
Result<std::string> awaited_mirrors(const Json& arrival, const PushMirrorArguments& arguments) {
  std::string awaited;
  bool is_selected = false;
  for (const Json& mirror : json_member(arrival, "mirrors")) {
    const std::string name = json_string(mirror, "name");
    const std::string state = json_string(mirror, "state");
    if (!arguments.mirror.empty() && name != arguments.mirror) continue;
    is_selected = true;
    if (state == "conflict" || state == "skipped") {
      return make_error(ErrorCode::conflict,
                        fmt::format("{} will not reach {}, where it or a signature has another value "
                                    "({}); ask an administrator",
                                    arguments.image, name, state));
    }
    if (state != "replicated") awaited += fmt::format("{}{} ({})", awaited.empty() ? "" : ", ", name, state);
  }
  if (is_selected) return awaited;
  return make_error(ErrorCode::not_found, arguments.image + " does not exist, or " +
                                              (arguments.mirror.empty() ? "no push mirror selects it"
                                                                        : arguments.mirror + " does not select it"));
}

Result<bool> wait_for_arrival(PushMirrorClient& client, const PushMirrorArguments& arguments) {
  const auto timeout = config::parse_duration(arguments.timeout);
  if (!timeout) return make_error(ErrorCode::invalid, "--timeout: must be a duration such as 90s or 10m");
  const auto clock = io::asio::real_clock();
  for (const auto began = clock->monotonic();; client.pause()) {
    const auto arrival = client.arrival(arguments.image);
    // The registry may be restarting a node.
    if (!arrival && !io::is_transient(arrival.error().code)) return arrival.error();
    HANSA_TRY(const std::string awaited, arrival ? awaited_mirrors(*arrival, arguments) : arrival.error().message);
    if (awaited.empty()) break;
    if (clock->monotonic() - began >= *timeout) {
      return make_error(ErrorCode::timeout,
                        arguments.image + " has not arrived within " + arguments.timeout + ": " + awaited);
    }
  }
  std::printf("%s has arrived\n", arguments.image.c_str());
  return true;
}

Result<bool> compare_with_push_mirror(PushMirrorClient& client, const PushMirrorArguments& arguments) {
  HANSA_TRY(const Json listing, client.run("compare", {{"mirror", arguments.mirror}}));
  const std::vector<std::string> repositories = json_strings(listing, "repositories");
  std::uint64_t equal = 0;
  Json differences = Json::array();
  ProgressBar bar;
  for (std::size_t i = 0; i < repositories.size(); ++i) {
    std::string last;
    do {
      bar.show(static_cast<double>(i) / static_cast<double>(repositories.size()), repositories[i]);
      HANSA_TRY(const Json page,
                client.run("compare", {{"mirror", arguments.mirror}, {"repository", repositories[i]}, {"last", last}}));
      equal += json_number(page, "equal");
      for (const Json& difference : json_member(page, "differences")) differences.push_back(difference);
      last = json_string(page, "next");
    } while (!last.empty());
  }
  bar.clear();
  if (const std::string error = json_string(listing, "catalogError"); !error.empty()) {
    std::fprintf(stderr, "Repositories that only the target has were not compared: %s\n", error.c_str());
  }
  if (arguments.json) {
    std::puts(format_json({{"equal", equal}, {"differences", differences}}).c_str());
    return differences.empty();
  }
  for (const Json& difference : differences) {
    std::printf("%s: %s\n", json_string(difference, "image").c_str(), describe_difference(difference).c_str());
  }
  std::puts(fmt::format("{} equal, {} different", equal, differences.size()).c_str());
  return differences.empty();
}

// Returns false if the command has printed why its exit code is not 0.
Result<bool> run_push_mirrors_command(const PushMirrorArguments& arguments) {
  const std::string verb = arguments.command->get_subcommands().front()->get_name();
  PushMirrorClient client;
  HANSA_RETURN_IF_ERROR(client.open(arguments));
  if (verb == "status") return show_push_mirrors(client, arguments.watch, arguments.json);
  if (verb == "wait") return wait_for_arrival(client, arguments);
  if (verb == "compare") return compare_with_push_mirror(client, arguments);
  Json request = {{"mirror", arguments.mirror}};
  if (verb == "resolve") request.update({{"image", arguments.image}, {"all", arguments.all}, {"keep", arguments.keep}});
  if (verb == "confirm-deletes") request.update({{"count", arguments.count}, {"keepTarget", arguments.keep_target}});
  HANSA_TRY(const Json answer, client.run(verb, request));
  const std::uint64_t count = json_number(answer, "count");
  if (verb == "check") return show_push_mirrors(client, true, false);
  if (verb == "reset") std::printf("forgot what %s has\n", arguments.mirror.c_str());
  if (verb == "resolve") std::printf("resolved %s\n", format_count(count, "conflict", "conflicts").c_str());
  if (verb == "confirm-deletes") {
    std::printf("%s %s\n", arguments.keep_target ? "dropped" : "confirmed",
                format_count(count, "delete", "deletes").c_str());
  }
  return true;
}

void define_push_mirrors_command(CLI::App& app, PushMirrorArguments& arguments) {
  arguments.command = app.add_subcommand("push-mirrors", "Show and steer the replication to other registries");
  arguments.command->footer(push_mirrors_help)->require_subcommand(1);
  const auto add_verb = [&](const std::string& name, const char* description) {
    CLI::App* const verb = arguments.command->add_subcommand(name, description);
    if (name == "wait")
      verb->add_option("IMAGE", arguments.image, "REPOSITORY:TAG, with or without @DIGEST")->required();
    if (name != "wait" && name != "status")
      verb->add_option("MIRROR", arguments.mirror, "Name of the rule")->required();
    CLI::Option* const registry = add_remote_options(*verb, arguments.remote);
    verb->add_option("CONFIG", arguments.config, "Configuration file of the running server")->excludes(registry);
    return verb;
  };
  CLI::App* const status = add_verb("status", "Show the lag, the backlog, the conflicts and the errors");
  status->add_flag("--watch", arguments.watch,
                   "Wait until nothing is pending; exit with 1 if something has not arrived");
  status->add_flag("--json", arguments.json, "Print JSON");
  CLI::App* const wait = add_verb("wait", "Wait until an image and its signatures have arrived");
  wait->add_option("--mirror", arguments.mirror, "Wait for this rule only (default: all that select the image)");
  wait->add_option("--timeout", arguments.timeout, "Exit with 1 after this time")->capture_default_str();
  add_verb("compare", "List what differs between the two sites, and exit with 1 if anything does")
      ->add_flag("--json", arguments.json, "Print JSON");
  add_verb("check", "Retry what has failed, repair what the target has lost, and show the status");
  CLI::App* const resolve = add_verb("resolve", "Decide a conflict");
  resolve->add_option("--keep", arguments.keep, "source overwrites the target; target skips this site's value")
      ->required()
      ->check(CLI::IsMember({"source", "target"}));
  auto* const which = resolve->add_option_group("Which conflict");
  which->add_option("--image", arguments.image, "As the status names it");
  which->add_flag("--all", arguments.all, "Every conflict of the rule");
  which->require_option(1);
  CLI::App* const confirm = add_verb("confirm-deletes", "Decide about the deletes that were held back");
  CLI::Option* const count = confirm->add_option("--count", arguments.count, "Their number, to carry them out");
  confirm->add_flag("--keep-target", arguments.keep_target, "Leave the tags at the target")->excludes(count);
  add_verb("reset", "Forget what was replicated, so that a rebuilt target gets everything that it lacks");
}

}  // namespace

void add_push_mirrors_command(Commands& commands) {
  commands.add(define_push_mirrors_command, [](const PushMirrorArguments& arguments) {
    const auto succeeded = run_push_mirrors_command(arguments);
    return !succeeded ? fail(succeeded.error()) : *succeeded ? 0 : command_failed;
  });
}

}  // namespace hansa::cli
