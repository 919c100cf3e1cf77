// Decides, as pure functions, which commits a filling etcd still takes and what the operator is told (H15).
//
// At its quota etcd raises the alarm NOSPACE and refuses every put, also those of a removal. Each purpose of a commit
// therefore has a lower limit of its own. Pushes stop first, which leaves space for deletions, and deletions stop
// before the purges and the garbage collection that free the space. See docs/adr/0074-a-way-out-of-a-full-etcd.md.
#pragma once

#include <cstdint>
#include <string>

#include "store/meta/etcd/channel.h"

namespace hansa::meta::etcd {

// Percentages of etcd's quota.
inline constexpr std::uint64_t warning_percent = 60;
inline constexpr std::uint64_t external_pruning_percent = 70;
inline constexpr std::uint64_t push_percent = 80;
inline constexpr std::uint64_t resume_percent = 78;  // Pushes resume below this, so that the health does not flap.
inline constexpr std::uint64_t deletion_percent = 90;
inline constexpr std::uint64_t cleanup_percent = 95;

constexpr std::uint64_t percent_of(std::uint64_t quota, std::uint64_t percent) {
  return quota / 100 * percent;
}

enum class Purpose : std::uint8_t {
  addition,    // Pushes, and whatever else adds records. Up to push_percent.
  pruning,     // Removes covered links. Up to push_percent, or external_pruning_percent if Hansa may not compact.
  routine,     // Logins, events, load figures and watermarks. Up to deletion_percent.
  deletion,    // Removes a tag or a manifest, and adds an entry of the history. Up to deletion_percent.
  update,      // Records a pull, or changes a record, as a revocation does. Up to cleanup_percent.
  cleanup,     // Purges and garbage collection. Up to cleanup_percent.
  membership,  // What a node needs to start and to stay a member. Only etcd limits it.
};
Purpose purpose_of(const Commit& commit);

// The size of one member's database.
struct DatabaseSize {
  std::uint64_t file = 0;  // In bytes.
  std::uint64_t used = 0;  // The bytes that count against the limits.
  bool no_space = false;   // The alarm NOSPACE is raised.
  Revision revision = 0;
};
DatabaseSize database_size(const StatusReply& status, std::uint64_t quota);

struct SpaceState {
  std::uint64_t quota = 0;  // In bytes. It must not be 0.
  bool managed = false;     // Hansa compacts and defragments this etcd.
  DatabaseSize size = {};
  bool full = false;  // Pushes are refused.
};
SpaceState with_size(SpaceState state, const DatabaseSize& size);
bool has_space(const SpaceState& state, Purpose purpose);
// Returns how full etcd is and how to free space, or an empty string below warning_percent.
std::string space_problem(const SpaceState& state);
// Returns the ErrorCode::out_of_space for a text of space_problem().
Error space_refusal(std::string problem);

}  // namespace hansa::meta::etcd
