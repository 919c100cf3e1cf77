// The `hansa cluster` commands and `hansa client-config`. init and recover work directly on the data directory.
#include <fmt/core.h>
#include <nlohmann/json_fwd.hpp>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "app/core_commands.h"
#include "app/help.h"
#include "app/job_output.h"
#include "app/mirrors.h"
#include "base/json.h"
#include "base/size_text.h"
#include "base/strings.h"
#include "host/admin/operations.h"
#include "host/api/operations.h"
#include "host/bootstrap/cluster_discovery.h"
#include "host/cli/cluster_init.h"
#include "host/cli/command_parts.h"

namespace hansa::cli {
namespace {

// Returns 0 if every member stores every blob.
std::uint64_t replicas_of(const answers::ClusterStatus& status) {
  return status.layout ? read_answer<std::optional<std::uint64_t>>(status.layout->replicas).value_or(0) : 0;
}

std::vector<answers::Voter> voters_of(const answers::ClusterStatus& status) {
  return status.voters && status.voters->members ? *status.voters->members : std::vector<answers::Voter>();
}

std::string or_dash(const std::optional<std::string>& value) {
  return value && !value->empty() ? *value : "-";
}

std::set<std::string> zones_of(const answers::ClusterStatus& status) {
  std::set<std::string> zones;
  for (const auto& member : status.members) zones.insert(member.zone.value_or(""));
  zones.erase("");
  return zones;
}

std::string share_text(const answers::Member& member) {
  const auto share = member.share.value_or(std::nullopt);
  return share ? format_size(share->bytes) + " in " + format_count(share->blobs, "blob", "blobs") : "-";
}

// Returns the lines that state the number of replicas and the progress of rebalancing.
std::vector<std::string> placement_lines(const answers::ClusterStatus& status) {
  const std::uint64_t replicas = replicas_of(status);
  if (replicas == 0) return {};
  const std::size_t zones = zones_of(status).size();
  std::vector<std::string> lines{fmt::format("replicas: {} of each blob", replicas)};
  if (zones > 0) lines.back() += ", in " + format_count(zones, "zone", "zones");
  std::uint64_t to_fetch = 0;
  std::uint64_t to_drop = 0;
  std::uint64_t seconds = 0;
  for (const auto& member : status.members) {
    if (!member.repair) continue;
    to_fetch += member.repair->pending_bytes;
    to_drop += member.repair->surplus_bytes;
    seconds = std::max(seconds, member.repair->seconds_left.value_or(0));
  }
  if (to_fetch + to_drop == 0) return lines;
  lines.push_back("rebalancing: " + format_size(to_fetch) + " to fetch, " + format_size(to_drop) + " to drop");
  if (seconds > 0) lines.back() += ", about " + seconds_cell(seconds) + " left";
  return lines;
}

// Returns a heading and one row for each member, or no rows if there are neither zones nor shares.
std::vector<std::vector<std::string>> placement_rows(const answers::ClusterStatus& status) {
  if (replicas_of(status) == 0 && zones_of(status).empty()) return {};
  std::vector<std::vector<std::string>> rows{{"MEMBER", "ZONE", "WEIGHT", "SHARE", "TO DROP"}};
  for (const auto& member : status.members) {
    const std::uint64_t surplus = member.repair ? member.repair->surplus_bytes : 0;
    rows.push_back({member.name, or_dash(member.zone), std::to_string(member.weight.value_or(0)), share_text(member),
                    surplus == 0 ? "-" : format_size(surplus)});
  }
  return rows;
}

constexpr int status_degraded = 3;  // Exit codes of `cluster status`.
constexpr int status_down = 4;

std::string yes_no(bool value) {
  return value ? "yes" : "no";
}

std::string percent_free(const answers::Member& member) {
  return member.disk_total == 0 ? "-"
                                : fmt::format("{}%", static_cast<int>(100 * static_cast<double>(member.disk_available) /
                                                                      static_cast<double>(member.disk_total)));
}

// Describes the blobs that a member still has to fetch, such as "12 blobs, 3.4 MiB, 5s left".
std::string missing_text(const answers::Member& member) {
  if (!member.repair || member.repair->pending == 0) return "-";
  const answers::MemberRepair& repair = *member.repair;
  std::string out = (repair.scanning ? "at least " : "") + format_count(repair.pending, "blob", "blobs") + ", " +
                    format_size(repair.pending_bytes);
  if (repair.seconds_left) out += ", " + seconds_cell(*repair.seconds_left) + " left";
  return out;
}

std::string member_name(const answers::ClusterStatus& status, const std::string& id) {
  const auto member = std::ranges::find(status.members, id, &answers::Member::id);
  return member == status.members.end() ? or_dash(id) : member->name;
}

// Returns a line such as "healthy: 3 of 3 members are alive; the etcd leader is node1.example".
std::string headline(const answers::ClusterStatus& status) {
  if (!status.metadata.reachable.has_value()) return status.health + ": single node";
  const auto& members = status.members;
  const auto alive = std::ranges::count_if(members, &answers::Member::alive);
  const std::string line =
      fmt::format("{}: {} of {} alive", status.health, alive, format_count(members.size(), "member is", "members are"));
  const auto voters = voters_of(status);
  for (const auto& voter : voters) {
    if (voter.leader) return line + "; the etcd leader is " + member_name(status, voter.node);
  }
  return voters.empty() ? line : line + "; no etcd leader responds";
}

// Returns groups of members such as "node1, node2 | node3".
std::string drift_groups(const answers::ClusterStatus& status, const answers::SettingDrift& rule) {
  std::string out;
  for (const auto& group : rule.groups) {
    const char* separator = out.empty() ? "" : " | ";
    for (const std::string& id : group) out += std::exchange(separator, ", ") + member_name(status, id);
  }
  return out;
}

std::string voter_role(const answers::Voter& voter) {
  if (voter.learner) return "learner (not voting yet)";
  return voter.leader ? "voter (leader)" : "voter";
}

void print_stateless_members(const answers::ClusterStatus& status) {
  Rows rows{{"MEMBER", "ID", "ALIVE", "UPLOADS", "DISK FREE", "VERSION", "URL"}};
  for (const auto& member : status.members) {
    const bool alive = member.alive;
    rows.push_back({member.name, member.id, yes_no(member.alive), alive ? std::to_string(member.uploads) : "unknown",
                    alive ? percent_free(member) : "unknown", or_dash(member.version), or_dash(member.url)});
  }
  print_line(format_rows(rows));
  const answers::BucketStatus& bucket = *status.bucket;
  print_line();
  for (const auto& store : bucket.stores) {
    print_line(fmt::format("store {}: {}, {}", or_dash(store.name), store.location,
                           store.reachable ? "reachable" : "NOT reachable"));
  }
  print_line(
      fmt::format("cache: {} of {} on this node", format_size(bucket.cache_bytes), format_size(bucket.cache_limit)));
}

void print_storing_members(const answers::ClusterStatus& status) {
  Rows rows{{"MEMBER", "ID", "STATE", "ALIVE", "STORES BLOBS", "DISK FREE", "MISSING BLOBS", "VERSION", "URL"}};
  for (const auto& member : status.members) {
    const bool alive = member.alive;
    rows.push_back({member.name, member.id, member.state, yes_no(member.alive), yes_no(member.in_layout == true),
                    alive ? percent_free(member) : "unknown", alive ? missing_text(member) : "unknown",
                    or_dash(member.version), or_dash(member.url)});
  }
  print_line(format_rows(rows));
  const auto shares = placement_rows(status);
  if (shares.empty()) return;
  print_line();
  for (const std::string& line : placement_lines(status)) print_line(line);
  print_line(format_rows(shares));
}

// Prints how far an upgrade has come.
void print_format(const answers::ClusterStatus& status) {
  const auto& members = status.members;
  if (members.empty()) return;
  std::vector<std::uint64_t> supported;
  for (const auto& member : members) supported.push_back(member.format);
  const auto [lowest, highest] = std::ranges::minmax(supported);
  const std::uint64_t format = status.format;
  std::string line = fmt::format("format: {}", format);
  if (lowest > format) {
    line += fmt::format("; all members support {}, see hansa cluster raise-format --help", lowest);
  } else if (highest > format) {
    line +=
        fmt::format("; {} of {} members support {}", std::ranges::count(supported, highest), supported.size(), highest);
  }
  print_line(line);
}

// Lists the members that have downloads, a full link or too little CPU time.
void print_downloads(const answers::ClusterStatus& status) {
  Rows rows{{"MEMBER", "DOWNLOADS RUNNING", "WAITING", "CUT", "TO SEND", "LINK FULL", "SHORT OF CPU"}};
  for (const auto& member : status.members) {
    const answers::MemberDownloads& now = member.downloads;
    if (now.running + now.waiting == 0 && !now.link_full && !now.short_of_cpu) continue;
    rows.push_back({or_dash(member.name), std::to_string(now.running), std::to_string(now.waiting),
                    std::to_string(now.cut), format_size(now.pending_bytes), yes_no(now.link_full),
                    yes_no(now.short_of_cpu)});
  }
  if (rows.size() == 1) return;
  print_line();
  print_line(format_rows(rows));
}

void print_unready_members(const answers::ClusterStatus& status) {
  for (const auto& member : status.members) {
    if (member.unready_reason.empty()) continue;
    print_line(fmt::format("not ready: member {} {}", member.name, member.unready_reason));
  }
}

void print_avoided_peers(const answers::ClusterStatus& status) {
  constexpr std::size_t max_named = 3;
  for (const answers::AvoidedPeer& one : status.avoided_peers) {
    const std::string by =
        one.by.size() > max_named ? fmt::format("{} nodes", one.by.size()) : strings::join(one.by, ", ");
    print_line(fmt::format("avoided: {}, by {}, for {}: {}", one.peer, by, one.work == "any" ? "all work" : one.work,
                           one.reason));
  }
}

void print_metadata_store(const answers::MetadataStatus& metadata) {
  if (!metadata.reachable.has_value()) return;  // A single node.
  const bool log = metadata.kind == "log";
  const std::string store = log ? "commit log at " + or_dash(metadata.location) : "etcd " + or_dash(metadata.version);
  print_line(fmt::format("metadata: {}, {}; this node has applied revision {} of {}", store,
                         *metadata.reachable ? "reachable" : "NOT reachable", metadata.applied.value_or(0),
                         metadata.target.value_or(0)));
  if (log) {
    print_line(fmt::format("log: entry {}, format {}; newest checkpoint: {}", metadata.entry.value_or(0),
                           metadata.format.value_or(0), or_dash(metadata.checkpoint)));
  }
  if (metadata.alarm && !metadata.alarm->empty()) print_line("ALARM: " + *metadata.alarm);
}

void print_status(const Commands& commands, const answers::ClusterStatus& status) {
  print_line(headline(status));
  print_line();
  if (status.bucket) {
    print_stateless_members(status);
  } else {
    print_storing_members(status);
  }
  print_downloads(status);
  print_line();
  print_format(status);
  print_metadata_store(status.metadata);
  if (status.voters && status.voters->members) {
    Rows rows{{"MEMBER", "ETCD ID", "RESPONDS", "ROLE"}};
    for (const auto& voter : *status.voters->members)
      rows.push_back({member_name(status, voter.node), voter.member, yes_no(voter.responds), voter_role(voter)});
    print_line();
    print_line(format_rows(rows));
  }
  if (status.read_only) print_line("read-only: " + *status.read_only);
  for (const auto print : commands.status_printers) print(status);
  if (status.health != "healthy") print_line();
  for (const auto& line : status.degraded) {
    print_line(fmt::format("degraded: {}", line));
  }
  print_unready_members(status);
  print_avoided_peers(status);
  print_failed_jobs(status);
  for (const auto& rule : status.drift) {
    print_line(fmt::format("drift: {} differs between members: {}", rule.rule, drift_groups(status, rule)));
  }
  for (const std::string& line : status.retention_waits) print_line(line);
  for (const auto& line : status.balancing.value_or(std::vector<std::string>())) {
    print_line(fmt::format("balancing: {}", line));
  }
}

Result<void> show_status(const Commands& commands, Call& call) {
  auto answer = call.send(request_for(operations::cluster_status));
  if (!answer && is_starting(answer.error())) {
    const std::string& reason = answer.error().message;
    call.print({{json_name(&answers::ClusterStatus::health), "down"},
                {json_name(&answers::ClusterStatus::degraded), Json::array({reason})},
                {json_name(&answers::ClusterStatus::members), Json::array()}},
               "down: " + reason);
    call.set_exit_code(status_down);
    return {};
  }
  HANSA_TRY(const Json document, std::move(answer));
  HANSA_TRY(const auto status, checked_answer<answers::ClusterStatus>(document));
  call.print(document, [&](const Json&) { call.has("--jobs") ? print_jobs(status) : print_status(commands, status); });
  const std::string& health = status.health;
  if (health != "healthy") call.set_exit_code(health == "degraded" ? status_degraded : status_down);
  return {};
}

// Returns the handler of a command that prints the message of the operation `name`.
Handler cluster_operation(const char* name) {
  return [name](Call& call) -> Result<void> {
    HANSA_TRY(auto request, call.request<requests::ClusterOperation>());
    request.operation = name;
    return call.perform(operations::run_cluster_operation, request,
                        [](const answers::OperationMessage& answer) { print_line(answer.message); });
  };
}

// Needs --discard-blobs while only members that are down have some blobs, which would be lost with the last of them.
Result<void> forget_member(Call& call) {
  HANSA_TRY(const auto status, call.ask(operations::cluster_status));
  const std::uint64_t unavailable = status.unavailable_blobs.value_or(0);
  const bool loses_nothing = unavailable == 0 && !status.counting_blobs.value_or(false);
  if (loses_nothing || call.has("--discard-blobs")) return cluster_operation("forget")(call);
  if (unavailable == 0) {
    return make_error(ErrorCode::unavailable,
                      "nothing was changed, because the blobs that only members which are down have are still "
                      "being counted; try again in a minute");
  }
  return make_error(ErrorCode::precondition,
                    "nothing was changed, because only members that are down have " +
                        format_count(unavailable, "blob", "blobs") +
                        ", which could be lost.\nStart these members again, or join their disks as new members. "
                        "If the disks are destroyed, add --discard-blobs, and push the affected images again");
}

Result<void> show_may_stop(Call& call) {
  HANSA_TRY(Client* const client, call.client());
  // Behind a load balancer, the member that answers is a random one.
  if (!call.has("MEMBER") && !client->registry().empty()) {
    return make_error(ErrorCode::invalid, "name the MEMBER, or the configuration file of the node on this machine");
  }
  HANSA_TRY(const auto request, call.request<requests::MemberToStop>());
  HANSA_TRY(const Json document, client->send(request_for(operations::may_stop, request)));
  HANSA_TRY(const auto answer, checked_answer<answers::MayStop>(document));
  const std::string yes = answer.warning.empty() ? "yes" : "yes, but " + answer.warning;
  call.print(document, answer.may_stop ? yes : "no: " + answer.reason);
  if (!answer.may_stop) call.set_exit_code(command_failed);
  return {};
}

Result<void> show_join_url(Call& call) {
  return call.perform(operations::create_join_url, [](const answers::JoinUrl& answer) { print_line(answer.join); });
}

Result<void> check_update(Call& call) {
  HANSA_TRY(const config::Config config, call.config());
  if (!config.cluster.discovery) return make_error(ErrorCode::invalid, "check-update needs cluster.discovery");
  HANSA_TRY(const std::string note, bootstrap::check_cluster_update(config));
  call.print({{"message", note}}, note);
  return {};
}

Result<void> run_init(Call& call) {
  HANSA_TRY(const config::Config config, call.config());
  if (config.storage.bucket) {
    return make_error(ErrorCode::unsupported,
                      "a cluster on a bucket needs no init; run hansa serve with this file on each machine");
  }
  HANSA_TRY(const InitResult created, init_cluster(config));
  call.print({{"join", created.join_url}, {"records", created.records}}, created.join_url);
  if (call.json()) return {};
  print_note(lines_of(fmt::format(
      "Created the cluster{}. Start this member with: hansa serve CONFIG\nAdd other machines with: hansa serve --join "
      "URL CONFIG\nThe join URL (hansa://...) is valid for one day; hansa cluster token prints a new one.",
      created.records > 0
          ? fmt::format(" with {} from this node", format_count(created.records, "metadata record", "metadata records"))
          : "")));
  return {};
}

Result<void> run_recover(Call& call) {
  HANSA_TRY(const config::Config config, call.config());
  if (config.storage.bucket) {
    return make_error(ErrorCode::unsupported,
                      "a cluster on a bucket has no quorum to lose; start new nodes with this file. If its "
                      "commit log is damaged, run hansa metadata restore-log latest CONFIG");
  }
  Consent consent{.discard_newer = call.has("--discard-newer")};
  if (call.has("--credentials")) consent.suspend_credentials = call.text("--credentials") == "suspend";
  HANSA_TRY(const auto notes, recover_cluster(config, consent));
  call.print({{"notes", notes}}, lines_of(strings::join(notes, "\n")));
  return {};
}

Result<std::vector<std::string>> registry_addresses(Call& call) {
  if (call.has("--server")) {
    HANSA_TRY(std::string server, parse_mirror_url("--server", call.text("--server")));
    return std::vector{std::move(server)};
  }
  HANSA_TRY(const auto status, call.ask(operations::cluster_status));
  return mirror_addresses(status, call.text("--client"));
}

Result<void> show_client_config(Call& call) {
  HANSA_TRY(const MirrorFormat format, parse_mirror_format(call.text("FORMAT")));
  std::string cache_node;
  if (call.has("--cache-node")) {
    HANSA_TRY(cache_node, parse_mirror_url("--cache-node", call.text("--cache-node")));
  }
  HANSA_TRY(const auto addresses, registry_addresses(call));
  HANSA_TRY(const std::string file, mirror_file(format, addresses, call.text("--name"), cache_node));
  call.print({{"addresses", addresses}, {"file", file}}, lines_of(strings::trim_end(file)));
  return {};
}

void add_cluster_operations(Command& cluster) {
  const Option member = argument("MEMBER", "Name or id of the member, as in `hansa cluster status`")
                            .field(&requests::ClusterOperation::member);
  const auto add = [&cluster](const char* name, const char* summary, const char* details, Options options = {}) {
    cluster.verb(name, summary, std::move(options)).details(details).anywhere(cluster_operation(name));
  };
  add("drain", "Remove a live member once the others have all its blobs", drain_help, {member});
  add("undrain", "Cancel a drain, or allow a drained member to start again", undrain_help, {member});
  cluster
      .verb("forget", "Remove a member that is permanently lost",
            {member, flag("--discard-blobs", "Accept the loss of blobs that no live member has")})
      .details(forget_help)
      .anywhere(forget_member);
  cluster
      .verb("may-stop", "Check whether a member can be stopped safely now",
            {argument("MEMBER", "Name or id of the member (default on a node: that node)")
                 .optional()
                 .field(&requests::MemberToStop::member)})
      .details(may_stop_help)
      .anywhere(show_may_stop);
  add("replicas", "Change how many members store each blob", replicas_help,
      {argument("COUNT", "A number from 2 to 16, or \"all\"").field(&requests::ClusterOperation::count)});
  add("clear-alarm", "Clear the metadata alarm and resume garbage collection", clear_alarm_help);
  add("checkpoint", "Write a checkpoint of the commit log to the bucket now", checkpoint_help);
  add("raise-format", "End an upgrade by switching to this version's newest format", raise_format_help);
}

}  // namespace

void add_cluster_commands(Commands& commands) {
  Command& cluster =
      commands.add(Topic::server, "cluster", "Create, inspect and administer a cluster").details(cluster_help);
  const char* const offline = "it rewrites the data directory of a stopped server";
  cluster.verb("init", "Create a cluster with this machine as its first member")
      .details(init_help)
      .local(offline, run_init);
  cluster.verb("token", "Print a join URL that is valid for one day")
      .details(token_help)
      .local("the URL gives a machine all data and secrets", show_join_url);
  cluster
      .verb("status", "Show the members, the etcd voters and any problems",
            {flag("--jobs", "Show the background jobs of the node instead")})
      .details(status_help)
      .anywhere(std::bind_front(show_status, std::cref(commands)));
  add_cluster_operations(cluster);
  cluster
      .verb("check-update", "Ask the members whether a configuration may be applied",
            {argument("CONFIG", "The new configuration"), flag("--json", "Print JSON")})
      .details(check_update_help)
      .standalone(check_update);
  cluster
      .verb("recover", "Continue from this voter after the etcd quorum is permanently lost",
            {flag("--discard-newer", "Accept the loss of changes that only other voters had"),
             text_option("--credentials", "CHOICE", "Keep or suspend users, roles, robots and keys")
                 .choices({"keep", "suspend"})})
      .details(recover_help)
      .local(offline, run_recover);
  commands
      .add(Topic::server, "client-config", "Print a configuration for containerd or podman that lists all members",
           {argument("FORMAT", "containerd (hosts.toml) or podman (registries.conf)"),
            text_option("--name", "NAME", "Registry name in image references (default: the first member's address)"),
            text_option("--client", "NAME", "Name of the client machine; each name gets its own order of members"),
            text_option("--server", "URL", "List this URL of the registry or its load balancer instead of the members"),
            text_option("--cache-node", "URL", "Cache node on the client machine, which containerd asks first")})
      .details(client_config_help)
      .anywhere(show_client_config);
}

}  // namespace hansa::cli
