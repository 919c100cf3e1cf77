// Reads the cluster's members and their addresses directly from etcd. A starting node needs them before it has a view,
// and before it changes its local etcd.
#pragma once

#include <string>
#include <vector>

#include "catalog/records/records.h"
#include "cluster/managed_etcd/process.h"
#include "store/meta/etcd/channel.h"

namespace hansa::bootstrap {

struct RosterMember {
  std::string id;
  catalog::NodeAddresses addresses;
  bool alive = false;
};

struct Roster {
  std::vector<RosterMember> others;  // The other members that have not left.
  io::Duration added_ttl{};          // The longest AliveRecord::added_ttl() among them.
  // Whether this node is a member already and the cluster knows it by its configured addresses, including etcd's.
  bool unchanged = false;
};

// Describes the starting node and how it reaches etcd.
struct RosterQuery {
  std::string node;
  catalog::NodeAddresses addresses;
  std::optional<managed_etcd::EtcdSettings> etcd;  // Absent with an external etcd.
  std::string prefix;
  std::vector<meta::etcd::ChannelSettings> endpoints;
  meta::etcd::ChannelFactory channels;
  meta::etcd::MaintenanceFactory maintenance;
};

// Tries each endpoint once, and fails with the last error if none has a quorum. The deadline of a request grows with
// `earlier_failures`. `query` must outlive the task.
io::Task<Result<Roster>> read_roster(const RosterQuery& query, int earlier_failures);

}  // namespace hansa::bootstrap
