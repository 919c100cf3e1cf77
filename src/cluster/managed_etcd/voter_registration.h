// A voter registration records that a node wants to be a voter of the managed etcd, and how far it has got. Each node
// has one record, voter/<node id>.
//
// A voter that has lost its data registers again and receives a new member id. It never starts etcd under the old id
// (H3). This file contains only values and pure planners, which run through Catalog::submit().
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "catalog/plan/plan.h"

namespace hansa::managed_etcd {

enum class RegistrationState : std::uint8_t {
  unknown,    // A state that this version does not recognize. It is never written.
  requested,  // The node wants a voter on this disk. Any earlier member of the node must be removed first.
  granted,    // etcd has a new learner for the node, which may now start etcd without data as that member.
  started,    // The node has started the learner, and compares the learner's data with the leader's.
  verified,   // The data was equal. Only now may the learner be promoted.
  diverged,   // The data differed. The learner stays as it is until the operator removes its data.
};

struct VoterRegistration : catalog::RecordBase {
  static const catalog::Codec<VoterRegistration> codec;
  RegistrationState state = RegistrationState::unknown;
  std::string disk;      // The nonce of the node's disk.
  std::string peer_url;  // The URLs of the node's etcd.
  std::string client_url;
  std::string member;   // etcd's member id in hexadecimal; set once the registration is granted.
  std::string initial;  // The value of --initial-cluster for the first start.
};

// A registration as read from the store.
struct RegistrationEntry {
  std::string node;
  VoterRegistration record;
  catalog::Revision mod = 0;  // The revision of its last modification.
};

// Formats an etcd member id in hexadecimal, as etcd's own tools do.
std::string member_text(std::uint64_t id);

// Returns the key under which the registration of `node` is stored.
std::string registration_key(const std::string& node);

Result<std::vector<RegistrationEntry>> read_registrations(catalog::Snapshot& view);
Result<std::optional<RegistrationEntry>> read_registration(catalog::Snapshot& view, const std::string& node);

// Plans writing the registration of `node`. Fails with ErrorCode::conflict unless the record's modification revision is
// still `mod`, where 0 means that it does not exist.
Result<catalog::Plan> plan_registration(const catalog::Planning& planning, const std::string& node,
                                        VoterRegistration record, catalog::Revision mod);

}  // namespace hansa::managed_etcd
