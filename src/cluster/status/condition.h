// Condition says what a node can do at present. It is the one input from which readiness, the cluster status, may-stop
// and the metrics derive a node's health. Members send it in their heartbeats. See docs/design/health.md.
#pragma once

#include <cstdint>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/io/problems.h"

namespace hansa::cluster {

enum class Ability : std::uint8_t {
  write_view,       // Write the metadata on its own disk.
  store_blobs,      // Store a blob on its disk or in the main bucket.
  store_sub_paths,  // Store a blob in the buckets of storage.subPaths.
  read_metadata,    // Pass a barrier.
  commit,
  vote,        // Participate in a managed etcd that has a quorum, if the node is a voter.
  call_peers,  // Reach a live member, without which it cannot replicate.
  be_called,   // Be reached by most of the members that reach any other.
  use_disk,  // On a bucket, find free space on its disk. Pushes work without it while the view's changes fit in memory.
};

// Returns the name that the peer protocol, the status and the metrics use.
std::string_view to_string(Ability ability);
// Returns a phrase such as "cannot store blobs".
std::string_view fault_text(Ability ability);

struct AbilityState {
  std::string error = {};  // Not empty if the node lacks the ability, which is called a fault.
  bool in_doubt = false;   // There is no fault, but the last probe failed or there has been none.
  // The time since the fault began, or else since the last successful probe began.
  io::Duration age{};
};

struct Condition {
  bool ready = false;
  std::string reason = {};  // Why it is not ready. Anyone may read it, so it has no addresses, paths or errors.
  std::map<Ability, AbilityState> abilities = {};  // Only those that apply to the deployment.
  // A node's share consists of the blobs that the layout assigns to it. This is the number of the layout whose share
  // the node has completely, apart from blobs that no live member has. It is 0 while the node is still fetching.
  std::uint64_t share_layout = 0;
  std::uint64_t unobtainable_blobs = 0;          // Blobs of its share that no live member has.
  std::vector<problems::Problem> problems = {};  // Those of Scope::node. They are not faults, so it stays ready.

  bool lacks(Ability ability) const;
  // Returns true if it is not ready and has a fault, unlike a node that is only starting.
  bool is_faulty() const;
  // Returns true if it can keep a replica for another member.
  bool can_store() const { return !lacks(Ability::write_view) && !lacks(Ability::store_blobs); }
  // Returns true unless its own faults make pushes through it fail.
  bool can_push() const { return can_store() && !lacks(Ability::read_metadata) && !lacks(Ability::commit); }
};

nlohmann::json encode_condition(const Condition& condition);
// Ignores unknown abilities and malformed fields. `json` must be an object.
Condition decode_condition(const nlohmann::json& json);

}  // namespace hansa::cluster
