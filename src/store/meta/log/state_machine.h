// The state machine that every node runs on the entries of the log. It uses no clock, no randomness and no setting, so
// all nodes reach the same state. Any change of its behaviour needs a new format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "store/meta/log/entry.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::meta::log {

// Leased keys are part of State, which is stored with every entry. A commit that could exceed the limit is rejected.
inline constexpr std::size_t max_leased_keys = 10'000;

struct NodeLease {
  std::uint64_t nonce = 0;
  std::uint64_t sequence = 0;  // Of its last applied batch.
  std::uint64_t ttl_ms = 0;
  std::uint32_t format = 0;  // The newest format that the node supports.
  bool operator==(const NodeLease&) const = default;
};

// Everything but the records.
struct State {
  Position position;
  Revision revision = 0;
  std::uint32_t format = 1;
  NodeLeaseId next_node_lease = 1;
  std::map<NodeLeaseId, NodeLease> node_leases;
  std::map<std::string, LeaseId> leased_keys;
  std::uint64_t deleted_trim_point = 0;  // See op::RecordDeletion.
  bool alarm = false;                    // The log was restored, and the operator has not cleared the alarm.
  bool sealed = false;
  bool operator==(const State&) const = default;
};

std::string encode_state(std::string_view cluster_id, const State& state);
Result<State> decode_state(std::string_view bytes, std::string_view cluster_id);  // Fails like decode_frame().

// Returns the node lease with this nonce, or 0.
NodeLeaseId find_node_lease(const State& state, std::uint64_t nonce);
// Returns the newest format that all nodes with a lease support.
std::uint32_t common_format(const State& state);

// What would happen to a batch in the next entry. Only a fresh batch is applied.
enum class BatchStatus : std::uint8_t {
  fresh,
  duplicate,     // This batch or a later one of its sender was applied.
  lease_ended,   // It can never be applied any more.
  lease_unknown  // The sender has seen more entries than this state has.
};
BatchStatus status_of(const State& state, const BatchId& batch);

struct OperationResult {
  enum class Status : std::uint8_t {
    applied,
    conflict,  // A compare failed, or a node lacks the format.
    rejected,  // A commit uses a lease of another node lease, or too many keys have leases.
  };
  Status status = Status::applied;
  Revision revision = 0;  // The state's revision after the operation.
};

struct BatchResult {
  BatchId id;
  std::vector<OperationResult> operations;
};

struct Effects {
  std::vector<ChangeSet> changes;
  std::vector<BatchResult> batches;  // Skipped batches do not appear.
};

// Advances `state` by consecutive entries that follow it. `lookup` shows the records before the first of them. A batch
// that cannot be decoded is skipped. Fails only if `lookup` does, and `state` is then unusable.
Result<Effects> apply_entries(State& state, std::span<const Entry> entries, const sqlite::VersionLookup& lookup);

// Turns `state` into the first state of a new epoch, which has no leases and an active alarm.
Result<Effects> begin_epoch(State& state, Position first_entry, const sqlite::VersionLookup& lookup);

}  // namespace hansa::meta::log
