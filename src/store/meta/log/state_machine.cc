#include "store/meta/log/state_machine.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/mutant.h"
#include "store/meta/log/frame.h"

namespace hansa::meta::log {
namespace {

// Applies operations to a state and collects their effects.
class Machine {
 public:
  using Status = OperationResult::Status;
  Machine(State& state, const sqlite::VersionLookup& lookup) : state_(state), lookup_(lookup) {}

  Result<void> apply_batch(const Batch& batch) {
    if (state_.sealed || status_of(state_, batch.id) != BatchStatus::fresh) return {};
    sender_ = batch.id;
    if (sender_.lease != 0) {
      std::uint64_t& applied = state_.node_leases.at(sender_.lease).sequence;
      applied = std::max(applied, sender_.sequence);
    }
    BatchResult result{.id = batch.id, .operations = {}};
    for (const Operation& operation : batch.operations) {
      Status status = Status::rejected;
      if (is_permitted(operation)) {
        HANSA_TRY(status, std::visit([this](const auto& one) { return apply(one); }, operation));
      }
      result.operations.push_back({.status = status, .revision = state_.revision});
    }
    effects_.batches.push_back(std::move(result));
    return {};
  }

  Result<Status> end_node_lease(NodeLeaseId lease) {
    state_.node_leases.erase(lease);
    return delete_leased_keys([lease](LeaseId id) { return id >> node_lease_shift == lease; });
  }

  Effects take() { return std::move(effects_); }

 private:
  bool is_permitted(const Operation& operation) const {
    const bool needs_no_lease =
        std::holds_alternative<op::OpenNodeLease>(operation) || std::holds_alternative<op::Seal>(operation);
    return needs_no_lease ? sender_.lease == 0 : state_.node_leases.contains(sender_.lease);
  }

  Result<Status> apply(const Commit& commit) {
    std::size_t leased = 0;
    for (const Put& put : commit.puts) {
      if (put.lease == 0) continue;
      if (put.lease >> node_lease_shift != sender_.lease) return Status::rejected;
      if (!state_.leased_keys.contains(put.key)) ++leased;
    }
    if (state_.leased_keys.size() + leased > max_leased_keys) return Status::rejected;
    for (const Compare& compare : commit.compares) {
      HANSA_TRY(const KeyValue record, current(compare.key));
      const Revision actual = compare.field == Compare::Field::create ? record.create : record.mod;
      if (actual != compare.equals) return Status::conflict;
    }
    return write(commit);
  }
  Result<Status> apply(const op::OpenNodeLease& open) {
    state_.node_leases[state_.next_node_lease++] = {sender_.nonce, sender_.sequence, open.ttl_ms, open.format};
    return Status::applied;
  }
  Result<Status> apply(op::CloseNodeLease) { return end_node_lease(sender_.lease); }
  Result<Status> apply(const op::ExpireNodeLease& expire) {
    const auto found = state_.node_leases.find(expire.lease);
    if (found == state_.node_leases.end() || found->second.sequence != expire.sequence) return Status::conflict;
    return end_node_lease(expire.lease);
  }
  Result<Status> apply(const op::ReleaseLease& release) {
    return delete_leased_keys([&release](LeaseId id) { return id == release.lease; });
  }
  Result<Status> apply(const op::RaiseFormat& raise) {
    if (raise.format > common_format(state_)) return Status::conflict;
    state_.format = std::max(state_.format, raise.format);
    return Status::applied;
  }
  Result<Status> apply(op::ClearAlarm) {
    state_.alarm = false;
    return Status::applied;
  }
  Result<Status> apply(const op::RecordDeletion& deletion) {
    state_.deleted_trim_point = std::max(state_.deleted_trim_point, deletion.trim_point);
    return Status::applied;
  }
  Result<Status> apply(op::Seal) {
    state_.sealed = true;
    return Status::applied;
  }
  Result<Status> apply(op::Renew) { return Status::applied; }

  template <class Predicate>
  Result<Status> delete_leased_keys(Predicate has_ended) {
    Commit commit{.operation = "lease", .compares = {}, .puts = {}, .deletes = {}};
    for (const auto& [key, lease] : state_.leased_keys) {
      if (has_ended(lease)) commit.deletes.push_back(key);
    }
    if (commit.deletes.empty()) return Status::applied;
    return write(commit);
  }

  // Creates one revision. A sender checks the limits of a commit, but the result is defined even if it did not.
  Result<Status> write(const Commit& commit) {
    const Revision revision = ++state_.revision;
    std::map<std::string, Change> changes;
    for (const Put& put : commit.puts) {
      if (put.key == head_key || put.key.empty()) continue;
      HANSA_TRY(changes[put.key], put_change(put.key, put.value));
      state_.leased_keys.erase(put.key);
      if (put.lease != 0) state_.leased_keys[put.key] = put.lease;
    }
    for (const std::string& key : commit.deletes) {
      state_.leased_keys.erase(key);
      HANSA_TRY(const KeyValue record, current(key));
      if (key == head_key || record.version == 0) continue;
      changes[key] = {.now = {.key = key, .value = {}, .mod = revision}, .deleted = true};
    }
    HANSA_TRY(Change head, put_change(std::string(head_key), head_value(commit.operation, changes.size())));
    changes[std::string(head_key)] = std::move(head);
    ChangeSet set{.revision = revision, .changes = {}};
    for (auto& [key, change] : changes) {
      const KeyValue& now = change.now;
      written_[key] = change.deleted ? KeyValue{} : KeyValue{{}, {}, now.create, now.mod, now.version};
      set.changes.push_back(std::move(change));
    }
    effects_.changes.push_back(std::move(set));
    return Status::applied;
  }

  Result<Change> put_change(const std::string& key, std::string value) {
    HANSA_TRY(const KeyValue old, current(key));
    const Revision create = old.version == 0 ? state_.revision : old.create;
    return Change{.now = {key, std::move(value), create, state_.revision, old.version + 1}, .deleted = false};
  }

  Result<KeyValue> current(const std::string& key) const {
    const auto found = written_.find(key);
    if (found != written_.end()) return found->second;
    return lookup_(key);
  }

  State& state_;
  const sqlite::VersionLookup& lookup_;
  BatchId sender_;
  std::map<std::string, KeyValue> written_;  // The revisions and versions that `lookup_` does not show yet.
  Effects effects_;
};

}  // namespace

std::string encode_state(std::string_view cluster_id, const State& state) {
  Encoder out;
  out.u64(state.position.entry).text(state.position.hash).u64(state.revision).u64(state.next_node_lease);
  out.u64(state.deleted_trim_point).u8(state.alarm ? 1 : 0).u8(state.sealed ? 1 : 0);
  out.count(state.node_leases.size());
  for (const auto& [id, lease] : state.node_leases) {
    out.u64(id).u64(lease.nonce).u64(lease.sequence).u64(lease.ttl_ms).u32(lease.format);
  }
  out.count(state.leased_keys.size());
  for (const auto& [key, lease] : state.leased_keys) out.text(key).u64(lease);
  return encode_frame(FrameKind::state, state.format, cluster_id, out.take());
}

Result<State> decode_state(std::string_view bytes, std::string_view cluster_id) {
  HANSA_TRY(const Frame frame, decode_frame(bytes, FrameKind::state, cluster_id));
  Decoder in(frame.payload);
  State state;
  state.format = frame.format;
  state.position = {in.u64(), in.text()};
  state.revision = in.u64();
  state.next_node_lease = in.u64();
  state.deleted_trim_point = in.u64();
  state.alarm = in.u8() != 0;
  state.sealed = in.u8() != 0;
  in.repeat([&] {
    const NodeLeaseId id = in.u64();
    state.node_leases[id] = {in.u64(), in.u64(), in.u64(), in.u32()};
  });
  in.repeat([&] {
    const std::string key = in.text();
    state.leased_keys[key] = in.u64();
  });
  if (!in.finished()) return malformed_error();
  return state;
}

NodeLeaseId find_node_lease(const State& state, std::uint64_t nonce) {
  for (const auto& [id, lease] : state.node_leases) {
    if (lease.nonce == nonce) return id;
  }
  return 0;
}

std::uint32_t common_format(const State& state) {
  std::uint32_t lowest = state.node_leases.empty() ? state.format : state.node_leases.begin()->second.format;
  for (const auto& [id, lease] : state.node_leases) lowest = std::min(lowest, lease.format);
  return lowest;
}

BatchStatus status_of(const State& state, const BatchId& batch) {
  if (batch.lease == 0) return find_node_lease(state, batch.nonce) != 0 ? BatchStatus::duplicate : BatchStatus::fresh;
  if (batch.lease >= state.next_node_lease) return BatchStatus::lease_unknown;
  const auto found = state.node_leases.find(batch.lease);
  if (found == state.node_leases.end() || found->second.nonce != batch.nonce) return BatchStatus::lease_ended;
  if (mutant(Mutant::duplicate_batch_applied)) return BatchStatus::fresh;
  return batch.sequence <= found->second.sequence ? BatchStatus::duplicate : BatchStatus::fresh;
}

Result<Effects> apply_entries(State& state, std::span<const Entry> entries, const sqlite::VersionLookup& lookup) {
  Machine machine(state, lookup);
  for (const Entry& entry : entries) {
    for (const std::string_view bytes : entry.batches) {
      if (const auto batch = decode_batch(bytes)) HANSA_RETURN_IF_ERROR(machine.apply_batch(*batch));
    }
    state.position = entry.position;
  }
  return machine.take();
}

Result<Effects> begin_epoch(State& state, Position first_entry, const sqlite::VersionLookup& lookup) {
  Machine machine(state, lookup);
  while (!state.node_leases.empty()) HANSA_RETURN_IF_ERROR(machine.end_node_lease(state.node_leases.begin()->first));
  state.position = std::move(first_entry);
  state.sealed = false;
  state.alarm = true;
  return machine.take();
}

}  // namespace hansa::meta::log
