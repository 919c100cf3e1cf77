#include "host/bootstrap/roster.h"

#include <algorithm>

#include "cluster/managed_etcd/voter_registration.h"

namespace hansa::bootstrap {
namespace {

// Each attempt opens a new channel, so the deadline includes name resolution and the TLS handshake. It starts short, so
// that a dead endpoint delays a start only briefly, and grows, so that a slow name server cannot prevent it.
constexpr io::Duration first_roster_deadline = std::chrono::seconds(1);
constexpr int max_roster_deadline_doublings = 4;

io::Task<Result<meta::etcd::RangeReply>> read_keys_under(meta::etcd::Channel& channel, std::string prefix,
                                                         io::Duration deadline) {
  std::string end = prefix;
  ++end.back();
  co_return co_await channel.range({.key = std::move(prefix), .end = std::move(end)}, deadline);
}

// A voter's addresses are in etcd's member list. Those of any other member are in its voter registration.
io::Task<Result<bool>> has_known_etcd_addresses(const RosterQuery& query, meta::etcd::Channel& channel,
                                                meta::etcd::ChannelSettings endpoint, io::Duration deadline) {
  const std::string peer = managed_etcd::peer_url(*query.etcd);
  const std::string client = managed_etcd::client_url(*query.etcd);
  HANSA_CO_TRY(const auto maintenance, query.maintenance(endpoint));
  HANSA_CO_TRY(const auto list, co_await maintenance->member_list(deadline));
  for (const auto& member : list.members) {
    if (member.name != query.node) continue;
    co_return member.peer_urls == std::vector<std::string>{peer} &&
        member.client_urls == std::vector<std::string>{client};
  }
  meta::etcd::RangeRequest request{.key = query.prefix + managed_etcd::registration_key(query.node), .end = {}};
  HANSA_CO_TRY(const auto found, co_await channel.range(std::move(request), deadline));
  if (found.values.empty()) co_return false;
  HANSA_CO_TRY(const auto registration, catalog::decode<managed_etcd::VoterRegistration>(found.values.front().value));
  co_return registration.peer_url == peer&& registration.client_url == client;
}

io::Task<Result<Roster>> read_roster_at(const RosterQuery& query, meta::etcd::ChannelSettings endpoint,
                                        io::Duration deadline) {
  HANSA_CO_TRY(const auto channel, query.channels(endpoint));
  const std::string node_prefix = query.prefix + catalog::keys::node("");
  HANSA_CO_TRY(const auto nodes, co_await read_keys_under(*channel, node_prefix, deadline));
  HANSA_CO_TRY(const auto leases,
               co_await read_keys_under(*channel, query.prefix + catalog::keys::alive(""), deadline));
  Roster roster;
  for (const auto& entry : nodes.values) {
    HANSA_CO_TRY(const auto record, catalog::decode<catalog::NodeRecord>(entry.value));
    if (record.state == catalog::NodeState::gone) continue;
    const std::string id = entry.key.substr(node_prefix.size());
    if (id == query.node) {
      roster.unchanged = record.addresses == query.addresses;
      continue;
    }
    const auto lease = std::ranges::find(leases.values, query.prefix + catalog::keys::alive(id), &meta::KeyValue::key);
    roster.others.push_back({.id = id, .addresses = record.addresses, .alive = lease != leases.values.end()});
    if (lease == leases.values.end()) continue;
    const auto alive = catalog::decode<catalog::AliveRecord>(lease->value);
    if (alive) roster.added_ttl = std::max(roster.added_ttl, alive->added_ttl());
  }
  if (roster.unchanged && query.etcd) {
    HANSA_CO_TRY(roster.unchanged, co_await has_known_etcd_addresses(query, *channel, endpoint, deadline));
  }
  co_return roster;
}

}  // namespace

io::Task<Result<Roster>> read_roster(const RosterQuery& query, int earlier_failures) {
  const io::Duration deadline =
      first_roster_deadline * (1 << std::min(earlier_failures, max_roster_deadline_doublings));
  Result<Roster> roster = make_error(ErrorCode::unavailable, "no etcd endpoint is known");
  for (const auto& endpoint : query.endpoints) {
    roster = co_await read_roster_at(query, endpoint, deadline);
    if (roster || roster.error().code == ErrorCode::cancelled) break;
  }
  co_return roster;
}

}  // namespace hansa::bootstrap
