#include "app/cluster_commands.h"

#include <fmt/core.h>
#include "host/bootstrap/cluster_discovery.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <utility>

#include "app/help.h"
#include "app/mirrors.h"
#include "app/placement_output.h"
#include "base/json.h"
#include "host/admin/admin_socket.h"
#include "host/cli/cluster_init.h"
#include "host/cli/command_parts.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr int status_degraded = 3;  // Exit codes of `cluster status`.
constexpr int status_down = 4;

Result<config::Config> target(const ClusterArguments& arguments) {
  if (arguments.root.empty()) return load_or_default(arguments.config);
  if (!arguments.config.empty()) {
    return make_error(ErrorCode::invalid, "give either a configuration file or --root, not both");
  }
  std::vector<std::string> running = server::bucket_directories(arguments.root);
  std::erase_if(running, [](const std::string& directory) {
    std::error_code ignored;
    return !std::filesystem::exists(directory + "/" + std::string(admin::socket_name), ignored);
  });
  if (running.size() < 2) return built_in_at(running.empty() ? arguments.root : running.front());
  return make_error(ErrorCode::invalid, "several nodes use " + arguments.root +
                                            "; give the configuration file of one, or --root " + running.front());
}

std::string text(const Json& json, const char* name) {
  const auto found = json.find(name);
  if (found == json.end()) return "-";
  if (found->is_string()) return found->get<std::string>().empty() ? "-" : found->get<std::string>();
  return found->dump();
}

std::string yes_no(const Json& json, const char* name) {
  return json.value(name, false) ? "yes" : "no";
}

std::string percent_free(const Json& member) {
  const double total = member.value("disk_total", 0.0);
  if (total <= 0) return "-";
  constexpr double hundred = 100;
  return fmt::format("{}%", static_cast<int>(hundred * member.value("disk_available", 0.0) / total));
}

// Describes the blobs that a member still has to fetch, such as "12 blobs, 3.4 MB, 5 s left".
std::string missing_text(const Json& member) {
  const auto repair = member.value("repair", Json::object());
  const auto pending = repair.value("pending", std::uint64_t{0});
  if (pending == 0) return "-";
  constexpr double megabyte = 1e6;
  char bytes[32];
  std::snprintf(bytes, sizeof bytes, "%.1f MB", repair.value("pending_bytes", 0.0) / megabyte);
  std::string out = (repair.value("scanning", false) ? "at least " : "") + std::to_string(pending) +
                    (pending == 1 ? " blob, " : " blobs, ") + bytes;
  const auto left = repair.find("seconds_left");
  if (left != repair.end() && left->is_number()) out += ", " + left->dump() + " s left";
  return out;
}

void print_rows(const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) {
      const int width = i + 1 < row.size() ? static_cast<int>(widths[i]) + 2 : 0;
      std::printf("%-*s", width, row[i].c_str());
    }
    std::printf("\n");
  }
}

// Returns "healthy", "degraded" or "down".
std::string health_text(const Json& status) {
  return status.value("health", "down");
}

std::string member_name(const Json& status, const std::string& id) {
  if (const auto members = status.find("members"); members != status.end()) {  // value() would copy all of them.
    for (const auto& member : *members) {
      if (member.value("id", "") == id) return member.value("name", id);
    }
  }
  return id.empty() ? "-" : id;
}

// Returns a line such as "healthy: 3 of 3 members are alive; the etcd leader is node1.example".
std::string headline(const Json& status) {
  if (status.value("metadata", Json::object()).empty()) return health_text(status) + ": single node";
  const auto members = status.value("members", Json::array());
  const auto alive = std::ranges::count_if(members, [](const auto& member) { return member.value("alive", false); });
  const std::string line = fmt::format("{}: {} of {} members are alive", health_text(status), alive, members.size());
  const auto voters = status.value("voters", Json::object()).value("members", Json::array());
  for (const auto& voter : voters) {
    if (voter.value("leader", false))
      return line + "; the etcd leader is " + member_name(status, voter.value("node", ""));
  }
  return voters.empty() ? line : line + "; no etcd leader responds";
}

// Returns groups of members such as "node1, node2 | node3".
std::string drift_groups(const Json& status, const Json& rule) {
  std::string out;
  for (const auto& group : rule.value("groups", std::vector<std::vector<std::string>>{})) {
    const char* separator = out.empty() ? "" : " | ";
    for (const std::string& id : group) out += std::exchange(separator, ", ") + member_name(status, id);
  }
  return out;
}

std::string voter_role(const Json& voter) {
  if (voter.value("learner", false)) return "learner (not voting yet)";
  return voter.value("leader", false) ? "voter (leader)" : "voter";
}

void print_stateless_members(const Json& status) {
  std::vector<std::vector<std::string>> rows{{"MEMBER", "ID", "ALIVE", "UPLOADS", "DISK FREE", "VERSION", "URL"}};
  for (const auto& member : status.value("members", Json::array())) {
    const bool alive = member.value("alive", false);
    rows.push_back({member_name(status, text(member, "id")), text(member, "id"), yes_no(member, "alive"),
                    alive ? text(member, "uploads") : "unknown", alive ? percent_free(member) : "unknown",
                    text(member, "version"), text(member, "url")});
  }
  print_rows(rows);
  const auto bucket = status.value("bucket", Json::object());
  std::printf("\n");
  for (const auto& store : bucket.value("stores", Json::array())) {
    std::printf("store %s: %s, %s\n", text(store, "name").c_str(), text(store, "location").c_str(),
                store.value("reachable", false) ? "reachable" : "NOT reachable");
  }
  std::printf("cache: %s of %s on this node\n", format_size(json_number(bucket, "cache_bytes")).c_str(),
              format_size(json_number(bucket, "cache_limit")).c_str());
}

void print_storing_members(const Json& status) {
  std::vector<std::vector<std::string>> rows{
      {"MEMBER", "ID", "STATE", "ALIVE", "STORES BLOBS", "DISK FREE", "MISSING BLOBS", "VERSION", "URL"}};
  for (const auto& member : status.value("members", Json::array())) {
    const bool alive = member.value("alive", false);
    rows.push_back({member_name(status, text(member, "id")), text(member, "id"), text(member, "state"),
                    yes_no(member, "alive"), yes_no(member, "in_layout"), alive ? percent_free(member) : "unknown",
                    alive ? missing_text(member) : "unknown", text(member, "version"), text(member, "url")});
  }
  print_rows(rows);
  const auto shares = placement_rows(status);
  if (shares.empty()) return;
  std::printf("\n");
  for (const std::string& line : placement_lines(status)) std::printf("%s\n", line.c_str());
  print_rows(shares);
}

// Prints how far an upgrade has come.
void print_format(const Json& status) {
  const auto members = status.value("members", Json::array());
  if (members.empty()) return;
  std::vector<int> supported;
  for (const auto& member : members) supported.push_back(member.value("format", 0));
  const auto [lowest, highest] = std::ranges::minmax(supported);
  const int format = status.value("format", 0);
  std::string line = fmt::format("format: {}", format);
  if (lowest > format) {
    line += fmt::format("; all members support {}, see hansa cluster raise-format --help", lowest);
  } else if (highest > format) {
    line +=
        fmt::format("; {} of {} members support {}", std::ranges::count(supported, highest), supported.size(), highest);
  }
  std::printf("%s\n", line.c_str());
}

void print_unready_members(const Json& status) {
  for (const auto& member : status.value("members", Json::array())) {
    if (member.value("unready_reason", "").empty()) continue;
    std::printf("not ready: member %s %s\n", member_name(status, text(member, "id")).c_str(),
                text(member, "unready_reason").c_str());
  }
}

void print_status(const ClusterArguments& arguments, const Json& status) {
  std::printf("%s\n\n", headline(status).c_str());
  if (status.contains("bucket")) {
    print_stateless_members(status);
  } else {
    print_storing_members(status);
  }
  std::printf("\n");
  print_format(status);
  if (status.contains("metadata") && status["metadata"].contains("reachable")) {  // Absent on a single node.
    const auto& metadata = status["metadata"];
    const bool log = text(metadata, "kind") == "log";
    const std::string store = log ? "commit log at " + text(metadata, "location") : "etcd " + text(metadata, "version");
    std::printf("metadata: %s, %s; this node has applied revision %s of %s\n", store.c_str(),
                metadata.value("reachable", false) ? "reachable" : "NOT reachable", text(metadata, "applied").c_str(),
                text(metadata, "target").c_str());
    if (log) {
      std::printf("log: entry %s, format %s; newest checkpoint: %s\n", text(metadata, "entry").c_str(),
                  text(metadata, "format").c_str(), text(metadata, "checkpoint").c_str());
    }
    if (text(metadata, "alarm") != "-") std::printf("ALARM: %s\n", text(metadata, "alarm").c_str());
  }
  if (status.contains("voters") && status["voters"].contains("members")) {
    std::vector<std::vector<std::string>> rows{{"MEMBER", "ETCD ID", "RESPONDS", "ROLE"}};
    for (const auto& voter : status["voters"].value("members", Json::array())) {
      rows.push_back({member_name(status, voter.value("node", "")), text(voter, "member"), yes_no(voter, "answers"),
                      voter_role(voter)});
    }
    std::printf("\n");
    print_rows(rows);
  }
  for (const auto print : arguments.status_printers) print(status);
  const auto problems = status.value("degraded", std::vector<std::string>{});
  if (health_text(status) != "healthy") std::printf("\n");
  for (const auto& line : problems) {
    std::printf("degraded: %s\n", line.c_str());
  }
  print_unready_members(status);
  for (const auto& rule : status.value("drift", Json::array())) {
    std::printf("drift: %s differs between members: %s\n", text(rule, "rule").c_str(),
                drift_groups(status, rule).c_str());
  }
  for (const auto& line : status.value("balancing", std::vector<std::string>{})) {
    std::printf("balancing: %s\n", line.c_str());
  }
}

int show_status(const ClusterArguments& arguments, const config::Config& config) {
  const auto answer = admin::request_answer(server::node_directory(config), "cluster status");
  if (!answer && answer.error().code == ErrorCode::unavailable) {  // The server is starting.
    const std::string& reason = answer.error().message;
    const Json starting = {{"health", "down"}, {"degraded", Json::array({reason})}, {"members", Json::array()}};
    std::printf("%s\n", (arguments.json ? starting.dump() : "down: " + reason).c_str());
    return status_down;
  }
  if (!answer) return fail(answer.error());
  const auto status = parse_json(*answer);
  if (arguments.json || !status.is_object()) {
    std::printf("%s\n", answer->c_str());
  } else {
    print_status(arguments, status);
  }
  if (!status.is_object()) return command_failed;
  if (health_text(status) == "healthy") return 0;
  return health_text(status) == "degraded" ? status_degraded : status_down;
}

int show_answer(const config::Config& config, const std::string& command) {
  const auto answer = admin::request_answer(server::node_directory(config), command);
  if (!answer) return fail(answer.error());
  std::printf("%s\n", answer->c_str());
  return 0;
}

// The blobs that only members which are down have would be given up with the last of them.
int forget_member(const ClusterArguments& arguments, const config::Config& config) {
  const auto answer = admin::request_answer(server::node_directory(config), "cluster status");
  if (!answer) return fail(answer.error());
  const auto status = parse_json(*answer);
  const auto unavailable = status.is_object() ? status.value("unavailable_blobs", std::uint64_t{0}) : 0;
  const bool counting = status.is_object() && status.value("counting_blobs", false);
  if ((unavailable == 0 && !counting) || arguments.discard_blobs)
    return show_answer(config, "cluster forget " + arguments.member);
  if (unavailable == 0) {
    return fail(make_error(ErrorCode::unavailable,
                           "nothing was changed, because the blobs that only members which are down have are still "
                           "being counted; try again in a minute"));
  }
  return fail(make_error(ErrorCode::precondition,
                         "nothing was changed, because only members that are down have " +
                             format_count(unavailable, "blob", "blobs") +
                             ", which could be lost.\nStart these members again, or join their disks as new members. "
                             "If the disks are destroyed, add --discard-blobs, and push the affected images again"));
}

// Returns exit code 0 if the member may stop. Otherwise prints the reason and returns 1.
int show_may_stop(const ClusterArguments& arguments, const config::Config& config) {
  const auto answer = admin::request_answer(server::node_directory(config), "cluster may-stop " + arguments.member);
  if (!answer) return fail(answer.error());
  const auto json = parse_json(*answer);
  const bool may = json.is_object() && json.value("may_stop", false);
  if (arguments.json) {
    std::printf("%s\n", answer->c_str());
  } else {
    std::printf("%s%s\n", may ? "yes" : "no: ", may ? "" : text(json, "reason").c_str());
  }
  return may ? 0 : command_failed;
}

int check_update(const config::Config& config) {
  if (!config.cluster.discovery) return fail(make_error(ErrorCode::invalid, "check-update needs cluster.discovery"));
  const auto note = bootstrap::check_cluster_update(config);
  if (!note) return fail(note.error());
  std::printf("%s\n", note->c_str());
  return 0;
}

int run_init(const ClusterArguments& arguments, const config::Config& config) {
  const auto created = init_cluster(config);
  if (!created) return fail(created.error());
  if (arguments.json) {
    std::printf("%s\n", Json{{"join", created->join_url}, {"records", created->records}}.dump().c_str());
    return 0;
  }
  std::printf("%s\n", created->join_url.c_str());
  std::fflush(stdout);  // Keeps the URL first if both streams go to one pipe.
  std::fprintf(
      stderr,
      "Created the cluster%s. Start this member with: hansa serve CONFIG\nAdd other machines with: hansa serve --join "
      "URL CONFIG\nThe join URL (hansa://...) is valid for one day; hansa cluster token prints a new one.\n",
      created->records > 0 ? (fmt::format(" with {} metadata records from this node", created->records)).c_str() : "");
  return 0;
}

// Explains why init and recover do not apply to a bucket.
int refuse_on_bucket(const ClusterArguments& arguments) {
  if (arguments.init->parsed()) {
    return fail(make_error(ErrorCode::unsupported,
                           "a cluster on a bucket needs no init; run hansa serve with this file on each machine"));
  }
  return fail(make_error(ErrorCode::unsupported,
                         "a cluster on a bucket has no quorum to lose; start new nodes with this file. If its "
                         "commit log is damaged, run hansa metadata restore-log latest CONFIG"));
}

int show_mirrors(const ClusterArguments& arguments, const config::Config& config) {
  const auto format = parse_mirror_format(arguments.format);
  if (!format) return fail(format.error());
  const auto status = admin::request_answer(server::node_directory(config), "cluster status");
  if (!status) return fail(status.error());
  const auto addresses = mirror_addresses(*status, arguments.client);
  if (!addresses) return fail(addresses.error());
  const auto file = mirror_file(*format, *addresses, arguments.name);
  if (!file) return fail(file.error());
  std::printf("%s", file->c_str());
  return 0;
}

}  // namespace

CLI::App* add_cluster_commands(CLI::App& app, ClusterArguments& out) {
  auto* cluster = app.add_subcommand("cluster", "Create, inspect and administer a cluster");
  cluster->require_subcommand(1);
  cluster->footer(cluster_help);
  const auto add = [&](const char* name, const char* summary, const char* details) {
    auto* command = cluster->add_subcommand(name, summary);
    command->footer(details);
    command->add_option("--root", out.root, "Data directory, instead of a configuration file");
    return command;
  };
  const auto config = [&out](CLI::App* command) {
    command->add_option("CONFIG", out.config, "Configuration file of this machine");
  };
  out.init = add("init", "Create a cluster with this machine as its first member", init_help);
  out.status = add("status", "Show the members, the etcd voters and any problems", status_help);
  out.drain = add("drain", "Remove a live member once the others have all its blobs", drain_help);
  out.undrain = add("undrain", "Cancel a drain, or allow a drained member to start again", undrain_help);
  out.forget = add("forget", "Remove a member that is permanently lost", forget_help);
  out.forget->add_flag("--discard-blobs", out.discard_blobs, "Accept the loss of blobs that no live member has");
  out.may_stop = add("may-stop", "Check whether a member can be stopped safely now", may_stop_help);
  out.check_update = cluster->add_subcommand("check-update", "Ask the members whether a configuration may be applied");
  out.check_update->footer(check_update_help)->add_option("CONFIG", out.config, "The new configuration")->required();
  out.token = add("token", "Print a join URL that is valid for one day", token_help);
  out.clear_alarm = add("clear-alarm", "Clear the metadata alarm and resume garbage collection", clear_alarm_help);
  out.recover = add("recover", "Continue from this voter after the etcd quorum is permanently lost", recover_help);
  out.recover->add_flag("--discard-newer", out.discard_newer, "Accept the loss of what only other voters had");
  out.recover->add_option("--credentials", out.credentials, "What becomes of users, roles, robots and keys")
      ->check(CLI::IsMember({"keep", "suspend"}));
  out.checkpoint = add("checkpoint", "Write a checkpoint of the commit log to the bucket now", checkpoint_help);
  out.raise_format =
      add("raise-format", "End an upgrade by switching to this version's newest format", raise_format_help);
  out.replicas = add("replicas", "Change how many members store each blob", replicas_help);
  out.replicas->add_option("COUNT", out.count, "A number from 2 to 16, or \"all\"")->required();
  for (auto* command : {out.init, out.status, out.may_stop}) command->add_flag("--json", out.json, "Print JSON");
  for (auto* command : {out.drain, out.undrain, out.forget})
    command->add_option("MEMBER", out.member, "Name or id of the member, as in `hansa cluster status`")->required();
  out.may_stop->add_option("MEMBER", out.member, "Name or id of the member (default: this member)");
  for (auto* command : {out.may_stop, out.init, out.status, out.drain, out.undrain, out.forget, out.token,
                        out.clear_alarm, out.recover, out.checkpoint, out.raise_format, out.replicas})
    config(command);
  out.mirrors = app.add_subcommand("mirrors", "Print a client configuration that lists all members as mirrors");
  out.mirrors->footer(mirrors_help);
  out.mirrors->add_option("FORMAT", out.format, "containerd (hosts.toml) or podman (registries.conf)")->required();
  config(out.mirrors);
  out.mirrors->add_option("--root", out.root, "Data directory, instead of a configuration file");
  out.mirrors->add_option("--name", out.name,
                          "Registry name used in image references (default: the first member's address)");
  out.mirrors->add_option("--client", out.client,
                          "Name of the client machine; each name gets its own order of members");
  return cluster;
}

int run_cluster_command(ClusterArguments arguments) {
  // In "may-stop CONFIG" the only argument is the configuration, not a member.
  const bool only_config = arguments.may_stop->parsed() && arguments.config.empty() && arguments.root.empty();
  if (only_config && std::filesystem::is_regular_file(arguments.member)) arguments.config.swap(arguments.member);
  const auto config = target(arguments);
  if (!config) return fail(config.error());
  if (arguments.mirrors->parsed()) return show_mirrors(arguments, *config);
  const bool offline = arguments.init->parsed() || arguments.recover->parsed();
  if (offline && config->storage.bucket) return refuse_on_bucket(arguments);
  if (arguments.checkpoint->parsed()) return show_answer(*config, "cluster checkpoint");
  if (arguments.raise_format->parsed()) return show_answer(*config, "cluster raise-format");
  if (arguments.replicas->parsed()) return show_answer(*config, "cluster replicas " + arguments.count);
  if (arguments.init->parsed()) return run_init(arguments, *config);
  if (arguments.recover->parsed()) {
    Consent consent{.discard_newer = arguments.discard_newer};
    if (!arguments.credentials.empty()) consent.suspend_credentials = arguments.credentials == "suspend";
    return print_notes(recover_cluster(*config, consent));
  }
  if (arguments.status->parsed()) return show_status(arguments, *config);
  if (arguments.may_stop->parsed()) return show_may_stop(arguments, *config);
  if (arguments.check_update->parsed()) return check_update(*config);
  if (arguments.drain->parsed()) return show_answer(*config, "cluster drain " + arguments.member);
  if (arguments.undrain->parsed()) return show_answer(*config, "cluster undrain " + arguments.member);
  if (arguments.forget->parsed()) return forget_member(arguments, *config);
  if (arguments.clear_alarm->parsed()) return show_answer(*config, "cluster clear-alarm");
  return show_answer(*config, "cluster token");
}

}  // namespace hansa::cli
