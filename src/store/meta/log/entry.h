// The items of the log. An entry holds batches, and a batch holds the operations of one node. The order of the
// alternatives of Operation and of all fields is part of the stored format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/io/clock.h"
#include "store/meta/log/commit_log.h"
#include "store/meta/store.h"

namespace hansa::meta::log {

using NodeLeaseId = std::uint64_t;  // The state machine numbers node leases from 1.

// The upper half of a LeaseId is the node lease on which it depends.
inline constexpr int node_lease_shift = 32;

// Each restore continues the log at the next multiple of 2^40, which starts a new epoch.
inline constexpr int epoch_shift = 40;
constexpr std::uint64_t epoch_of(std::uint64_t entry) {
  return entry >> epoch_shift;
}

namespace op {
struct Renew {};  // Does nothing but what every batch does.
struct OpenNodeLease {
  std::uint64_t ttl_ms = 0;
  std::uint32_t format = 0;  // The newest format that the node supports.
};
struct CloseNodeLease {};
struct ExpireNodeLease {
  NodeLeaseId lease = 0;
  std::uint64_t sequence = 0;  // The operation has no effect if a later batch renewed the lease.
};
struct ReleaseLease {
  LeaseId lease = 0;
};
struct RaiseFormat {
  std::uint32_t format = 0;
};
struct ClearAlarm {};
struct RecordDeletion {
  std::uint64_t trim_point = 0;  // The entries below this trim point were deleted.
};
struct Seal {
};  // Ends the epoch. A restore appends it, so that no running node can commit what the restore would miss.
}  // namespace op

using Operation = std::variant<op::Renew, Commit, op::OpenNodeLease, op::CloseNodeLease, op::ExpireNodeLease,
                               op::ReleaseLease, op::RaiseFormat, op::ClearAlarm, op::RecordDeletion, op::Seal>;

struct BatchId {
  NodeLeaseId lease = 0;    // 0 for OpenNodeLease and Seal, which no other batch may contain.
  std::uint64_t nonce = 0;  // Chosen at random for each node lease.
  std::uint64_t sequence = 0;
  bool operator==(const BatchId&) const = default;
};

struct Batch {
  BatchId id;
  std::vector<Operation> operations;
};

// The encoded batches of an entry, or the encoded operations of a batch, may have this many bytes in total if each
// counts `length_bytes` more. The largest commit that check_limits() accepts fits.
inline constexpr std::size_t length_bytes = 4;
inline constexpr std::size_t max_entry_payload = max_item_bytes - KiB;
inline constexpr std::size_t max_batch_payload = max_entry_payload - KiB;

std::string encode_operation(const Operation& operation);
std::string encode_batch(const BatchId& id, std::span<const std::string_view> operations);
std::optional<Batch> decode_batch(std::string_view bytes);

// A position in the log. The hash covers all earlier entries too.
struct Position {
  std::uint64_t entry = 0;
  std::string hash;  // Empty before the first entry.
  bool operator==(const Position&) const = default;
};

struct Entry {
  Position position;
  std::string previous_hash;
  std::vector<std::string_view> batches;  // Refer to `bytes`.
  io::SharedBytes bytes;
};

Entry make_entry(std::string_view cluster_id, std::uint32_t format, const Position& previous,
                 std::span<const std::string_view> batches);
Result<Entry> decode_entry(io::SharedBytes bytes, std::string_view cluster_id);  // Fails like decode_frame().
bool is_seal(const Entry& entry);
// Returns the first hexadecimal digits of a position's hash, which are enough to tell two histories apart.
std::string short_hash(std::string_view hash);

struct CheckpointRef {
  std::string name;  // Empty if there is no checkpoint.
  std::uint64_t entry = 0;
  std::string hash;  // Of its manifest.
};

// Permits the deletion of the entries up to `through`, so a slot up to that number proves nothing. `through` is the
// entry of the previous checkpoint, which therefore stays usable.
struct TrimPoint {
  std::uint64_t number = 0;  // 0 if the log has no trim point.
  std::uint64_t from = 0;    // Earlier trim points cover the entries up to this one.
  std::uint64_t through = 0;
  io::WallTime written_at;
  CheckpointRef checkpoint;
  CheckpointRef previous;
};

std::string encode_trim_point(std::string_view cluster_id, std::uint32_t format, const TrimPoint& point);
Result<TrimPoint> decode_trim_point(std::string_view bytes, std::string_view cluster_id);

}  // namespace hansa::meta::log
