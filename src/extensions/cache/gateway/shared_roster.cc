#include "extensions/cache/gateway/shared_roster.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>

#include "base/io/byte_source.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "base/rendezvous.h"
#include "cluster/membership/heartbeat_monitor.h"
#include "extensions/cache/join_url.h"

namespace hansa::cache {
namespace {

constexpr std::size_t max_roster_attempts = 2;
constexpr io::Duration roster_timeout = std::chrono::seconds(1);
// JSON's escapes can double the text of a problem.
constexpr std::size_t max_roster_bytes =
    max_cache_nodes *
    (1024 + 2 * max_reported_problems * max_reported_problem_bytes + io::max_reported_avoidances * max_url_bytes);

bool serves_caches(const registry::ClusterDependencies& cluster, const cluster::MemberState& member) {
  const bool avoided = member.id != cluster.members.self() && cluster.members.avoids(member.id);
  return member.alive && !avoided && !cluster.heartbeats.leaving(member.id);
}

}  // namespace

SharedRoster::SharedRoster(io::Clock& clock, std::optional<registry::ClusterDependencies> cluster, std::string verb)
    : clock_(clock), cluster_(cluster), verb_(std::move(verb)) {}

io::Task<Result<std::string>> SharedRoster::ask(io::NodeId member, std::string arguments) {
  io::PeerRequest request{.verb = verb_, .arguments = std::move(arguments), .body = nullptr};
  HANSA_CO_TRY(auto response, co_await cluster_->peers.call(std::move(member), std::move(request)));
  if (!response.body) co_return make_error(ErrorCode::invalid, "the member sent no list of cache nodes");
  co_return co_await io::read_to_end(std::move(response.body), max_roster_bytes);
}

std::vector<io::NodeId> SharedRoster::candidates() const {
  std::vector<io::NodeId> order;
  for (const auto members = cluster_->members.members(); const cluster::MemberState& member : members) {
    if (serves_caches(*cluster_, member)) order.push_back(member.id);
  }
  order = rendezvous::ranked(std::move(order), verb_, [](const io::NodeId& id) { return id.value(); });
  order.resize(std::min(order.size(), max_roster_attempts));
  return order;
}

bool SharedRoster::has_roster() const {
  if (!cluster_) return true;
  const io::NodeId& self = cluster_->members.self();
  const std::vector<io::NodeId> order = candidates();
  return !order.empty() && order.front() == self && !cluster_->members.avoids(self);
}

io::Task<std::optional<std::string>> SharedRoster::ask_members(std::string arguments, bool& failed_over) {
  if (!cluster_) co_return std::nullopt;
  for (const auto order = candidates(); const io::NodeId& member : order) {
    if (member == cluster_->members.self()) break;
    auto answer = co_await io::with_deadline(roster_timeout, ask(member, arguments));
    if (answer) co_return *std::move(answer);
    failed_over = true;
  }
  co_return std::nullopt;
}

io::Task<SiteView> SharedRoster::record(Report report) {
  bool failed_over = false;
  const auto answer = co_await ask_members(format_json({{"report", encode(report)}}), failed_over);
  auto remote = decode_site_view(answer.value_or(""));
  SiteView view = remote ? *std::move(remote) : own_.record(report, clock_.monotonic());
  if (failed_over) view.complete = false;  // The other reports of the site may still reach the first member.
  if (!cluster_) co_return view;
  for (const auto members = cluster_->members.members(); const cluster::MemberState& member : members) {
    if (serves_caches(*cluster_, member)) view.stores.push_back(member.record.addresses.client);
  }
  co_return view;
}

io::Task<std::vector<Report>> SharedRoster::list() {
  bool failed_over = false;
  const auto answer = co_await ask_members(R"({"missing":true})", failed_over);
  auto remote = decode_reports(answer.value_or(""));
  co_return remote ? *std::move(remote) : own_.list(clock_.monotonic(), true);
}

io::Task<Result<io::PeerResponse>> SharedRoster::serve(io::PeerRequest request) {
  const Json arguments = parse_json(request.arguments);
  const std::string field = json_text(arguments, "report");
  std::string answer;
  if (field.empty()) {
    answer = reports_json(own_.list(clock_.monotonic(), json_flag(arguments, "missing")));
  } else {
    HANSA_CO_TRY(const Report report, decode_report(field));
    answer = encode(own_.record(report, clock_.monotonic()));
  }
  co_return io::PeerResponse{.result = "{}", .body = std::make_shared<io::BufferedSource>(std::move(answer))};
}

}  // namespace hansa::cache
