#include "host/bootstrap/address_check.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/io/scope.h"
#include "base/io/wait.h"
#include "base/json_fields.h"
#include "catalog/plan/member_plan.h"

namespace hansa::bootstrap {
namespace {

constexpr io::Duration echo_timeout = std::chrono::seconds(4);
constexpr io::Duration probe_timeout = 2 * echo_timeout;
constexpr io::Duration address_retry_delay = std::chrono::seconds(1);
// How long the check waits for the liveness leases of dead members to expire.
constexpr io::Duration address_check_timeout = std::chrono::seconds(12);
constexpr io::Duration cached_name_lifetime = std::chrono::seconds(60);  // Twice that of CoreDNS in Kubernetes.
constexpr io::Duration roster_log_interval = std::chrono::seconds(5);
constexpr int max_failed_probes = 3;
constexpr std::size_t max_probed_addresses = 3;  // The peer address and the two ports of etcd.

// Returns the strings in the array `name` of a JSON object, or nothing if it is malformed.
std::vector<std::string> strings_in(const std::string& text, const char* name) {
  std::vector<std::string> out;
  if (!read_json(json_member(parse_json(text), name), out, Strictness::typed)) out.clear();
  return out;
}

// Sets `error` to the reason why `node` does not answer at `address`, if it does not.
io::Task<void> echo_at(peer::HttpPeers& peers, std::string address, io::NodeId node, std::string* error) {
  io::PeerRequest request{.verb = "address.echo", .arguments = "{}", .body = nullptr};
  const auto answer =
      co_await io::with_deadline(echo_timeout, peers.call_at(std::move(address), std::move(node), std::move(request)));
  if (answer) co_return;
  *error = answer.error().code == ErrorCode::timeout ? "no response in time" : answer.error().message;
}

io::Task<Result<io::PeerResponse>> on_address_probe(peer::HttpPeers& peers, io::NodeId from, io::PeerRequest request) {
  const auto addresses = strings_in(request.arguments, "addresses");
  if (addresses.empty() || addresses.size() > max_probed_addresses) {
    co_return make_error(ErrorCode::invalid, Subject::request, "malformed address.probe request");
  }
  std::vector<std::string> errors(addresses.size());
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    scope.spawn("probe an address", echo_at(peers, addresses[i], from, &errors[i]));
  }
  co_await scope.join();
  co_return io::PeerResponse{.result = format_json(Json::object({{"errors", errors}})), .body = nullptr};
}

std::string member_and_address(const RosterMember& member) {
  return "member " + member.id + " (" + member.addresses.peer + ")";
}

void log_replaced_members(Logger& log, const Roster& roster, const catalog::NodeAddresses& own) {
  for (const auto& member : roster.others) {
    if (!catalog::is_same_address(own.peer, member.addresses.peer)) continue;
    log.warn("this node has the address of a dead member; run `hansa cluster forget` on that member if it is lost",
             {{"peer", member.id}, {"address", member.addresses.peer}});
  }
}

}  // namespace

void serve_address_checks(peer::HttpPeers& peers) {
  peers.serve_always("address.echo", [](io::NodeId, io::PeerRequest) -> io::Task<Result<io::PeerResponse>> {
    co_return io::PeerResponse{.result = "{}", .body = nullptr};
  });
  peers.serve_always("address.probe", [&peers](io::NodeId from, io::PeerRequest request) {
    return on_address_probe(peers, std::move(from), std::move(request));
  });
}

struct AddressCheck::Answers {
  bool confirmed = false;  // A member has reached every target.
  std::string failure;     // The first failed probe.
  std::string unanswered;  // Why a live member did not answer.
};

io::Task<Result<bool>> AddressCheck::run() {
  auto decided = co_await examine_until_decided();
  auto close = [this] { listeners_.clear(); };
  co_await io::blocking(io::Pool::programs, std::move(close));
  targets_.clear();
  co_return decided;
}

io::Task<Result<void>> AddressCheck::run_to_end() {
  std::optional<io::MonotonicTime> logged;
  while (true) {
    HANSA_CO_TRY(const bool decided, co_await run());
    if (decided) co_return {};
    if (!logged || ports_.clock.monotonic() - *logged >= roster_log_interval) {
      ports_.log.warn("waiting for the metadata store to list the members", {{"error", etcd_error_}});
      logged = ports_.clock.monotonic();
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(address_retry_delay));
  }
}

io::Task<Result<bool>> AddressCheck::examine_until_decided() {
  io::TaskContext& context = co_await io::current_context();
  const io::MonotonicTime began = ports_.clock.monotonic();
  int failed_probes = 0;
  while (true) {
    const auto roster = co_await read_roster(query_, roster_failures_);
    if (!roster && roster.error().code == ErrorCode::cancelled) co_return roster.error();
    if (!roster) {
      etcd_error_ = roster.error().message;
      ++roster_failures_;
      co_return false;
    }
    auto objection = co_await find_duplicate(*roster);
    if (!objection && !roster->unchanged) objection = co_await find_unreachable(*roster);
    if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "the check of the addresses was cancelled");
    if (!objection) {
      log_replaced_members(ports_.log, *roster, query_.addresses);
      co_return true;
    }
    if (objection->kind == Objection::Kind::failed_probe) ++failed_probes;
    const io::Duration waited = ports_.clock.monotonic() - began;
    const bool exhausted =
        unattended_ ? waited > cached_name_lifetime
                    : failed_probes == max_failed_probes || waited > address_check_timeout + roster->added_ttl;
    if (objection->kind == Objection::Kind::certain || exhausted) {
      co_return make_error(ErrorCode::conflict, Subject::config,
                           "the cluster refuses this node's addresses: " + objection->reason);
    }
    ports_.log.warn("failed to confirm this node's addresses; retrying", {{"error", objection->reason}});
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(address_retry_delay));
  }
}

// The registration repeats this comparison atomically. Here it protects the local etcd and gives a prompt answer.
io::Task<std::optional<AddressCheck::Objection>> AddressCheck::find_duplicate(const Roster& roster) {
  for (const auto& member : roster.others) {
    const auto distinct = catalog::check_distinct(query_.addresses, member.id, member.addresses);
    if (distinct || !member.alive) continue;
    std::string error;
    co_await echo_at(ports_.peers, member.addresses.peer, io::NodeId(member.id), &error);
    co_return Objection{.kind = error.empty() ? Objection::Kind::certain : Objection::Kind::unanswered,
                        .reason = distinct.error().message};
  }
  co_return std::nullopt;
}

io::Task<std::optional<AddressCheck::Objection>> AddressCheck::find_unreachable(const Roster& roster) {
  if (roster.others.empty()) co_return std::nullopt;
  auto open = [this] { return open_targets(); };
  const auto opened = co_await io::blocking(io::Pool::programs, std::move(open));
  if (!opened) co_return Objection{.kind = Objection::Kind::certain, .reason = opened.error().message};
  // If no member is alive, the others may be starting too, and then they already answer.
  const bool any_alive = std::ranges::any_of(roster.others, &RosterMember::alive);
  Answers answers;
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  for (const auto& member : roster.others) {
    if (member.alive || !any_alive) scope.spawn("ask for a probe", ask(member, &answers));
  }
  co_await scope.join();
  if (!answers.failure.empty()) co_return Objection{.kind = Objection::Kind::failed_probe, .reason = answers.failure};
  if (answers.unanswered.empty()) co_return std::nullopt;
  if (!answers.confirmed) co_return Objection{.kind = Objection::Kind::unanswered, .reason = answers.unanswered};
  // One faulty member must not prevent the join that may replace it.
  ports_.log.warn("failed to reach a member; continuing because another member confirmed this node's addresses",
                  {{"error", answers.unanswered}});
  co_return std::nullopt;
}

io::Task<void> AddressCheck::ask(RosterMember member, Answers* answers) {
  std::vector<std::string> addresses;
  for (const auto& target : targets_) addresses.push_back(target.address);
  io::PeerRequest request{
      .verb = "address.probe", .arguments = format_json(Json::object({{"addresses", addresses}})), .body = nullptr};
  auto call = ports_.peers.call_at(member.addresses.peer, io::NodeId(member.id), std::move(request));
  const auto answer = co_await io::with_deadline(probe_timeout, std::move(call));
  if (!answer) {
    if (!member.alive) co_return;
    answers->unanswered = "this node cannot reach " + member_and_address(member) + ": " + answer.error().message +
                          "; check that member's cluster.node.peer and the firewall";
    co_return;
  }
  const auto errors = strings_in(answer->result, "errors");
  for (std::size_t i = 0; i < std::min(errors.size(), targets_.size()); ++i) {
    if (errors[i].empty()) continue;
    answers->failure = member_and_address(member) + " cannot reach this node at " + targets_[i].address + " (" +
                       targets_[i].setting + "): " + errors[i] +
                       "; correct the address or open the port in the firewall, then start this node again";
    co_return;
  }
  answers->confirmed = true;
}

// etcd starts only after the node has registered, so peer listeners occupy its ports for the probes.
Result<void> AddressCheck::open_targets() {
  if (!targets_.empty()) return {};
  targets_.push_back({.setting = "cluster.node.peer", .address = query_.addresses.peer});
  if (!query_.etcd) return {};
  const std::pair<std::string, std::uint16_t> etcd_ports[] = {
      {"cluster.metadata.managed.clientPort", query_.etcd->client_port},
      {"cluster.metadata.managed.peerPort", query_.etcd->peer_port}};
  for (const auto& [setting, port] : etcd_ports) {
    http::ServerOptions options;
    options.address = listen_;
    options.port = port;
    options.tls = ports_.peers.server_tls();
    auto listener = http::listen(ports_.loops, std::move(options), ports_.peers.handler(nullptr), ports_.log);
    // This node's own etcd may have the port. It keeps running, because the start may yet be refused.
    if (!listener && managed_etcd::EtcdProcess(ports_.disk, ports_.clock, *query_.etcd).running()) continue;
    if (!listener) return std::move(listener).error().with_context(setting);
    listeners_.push_back(std::move(*listener));
    targets_.push_back({.setting = setting, .address = fmt::format("{}:{}", query_.etcd->host, port)});
  }
  return {};
}

}  // namespace hansa::bootstrap
