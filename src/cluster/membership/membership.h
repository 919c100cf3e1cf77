// Membership lists the members of the cluster according to this node's view. Liveness is only a hint for choosing a
// peer. Safety never depends on it, because the commit that uses a receipt checks the receipt's validity itself (H1,
// H4).
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/peer_network.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace hansa::cluster {

// The figures that a member last published in liveness/<id> or, if it is stateless, in a heartbeat.
struct MemberLoad {
  std::uint64_t requests = 0;        // Requests in progress.
  std::uint64_t uploads = 0;         // Open upload sessions.
  std::uint64_t disk_total = 0;      // In bytes.
  std::uint64_t disk_available = 0;  // In bytes.
  std::uint64_t applied = 0;         // The revision of the member's view.
  // The progress of the member's backfill. See catalog::AliveRecord.
  std::uint64_t missing = 0;
  std::uint64_t missing_bytes = 0;
  std::uint64_t backfilled_bytes = 0;
  std::optional<std::uint64_t> seconds_left;
  std::uint64_t sent = 0;      // Payload bytes sent since the member started.
  std::uint64_t received = 0;  // Payload bytes received since the member started.
  // See catalog::AliveRecord.
  bool full = false;
  std::uint64_t surplus = 0;
  std::uint64_t surplus_bytes = 0;
};

struct MemberState {
  io::NodeId id;
  catalog::NodeRecord record;
  bool alive = false;      // The member's liveness lease has not expired, or is only late (see Members).
  bool in_layout = false;  // The member is in the newest layout, so its receipts count.
  MemberLoad load;
  std::shared_ptr<const catalog::ReplicationWatermark> watermark;  // Null if the member has not published one yet.
};

// An immutable list of members, sorted by id. Copies share the elements, which are valid as long as one copy exists.
class MemberList {
 public:
  explicit MemberList(std::vector<MemberState> sorted = {})
      : members_(std::make_shared<const std::vector<MemberState>>(std::move(sorted))) {}

  const MemberState* begin() const { return members_->data(); }
  const MemberState* end() const { return begin() + size(); }
  std::size_t size() const { return members_->size(); }
  bool empty() const { return members_->empty(); }
  const MemberState& operator[](std::size_t index) const { return (*members_)[index]; }
  // Returns null if there is no such member.
  const MemberState* find(const io::NodeId& id) const {
    const MemberState* found = std::ranges::lower_bound(begin(), end(), id, {}, &MemberState::id);
    return found != end() && found->id == id ? found : nullptr;
  }

 private:
  std::shared_ptr<const std::vector<MemberState>> members_;
};

class Membership {
 public:
  virtual ~Membership() = default;
  virtual const io::NodeId& self() const = 0;
  // Returns all members that have not left the cluster. It is cheap and thread-safe.
  virtual MemberList members() const = 0;
  // Returns true if the member should get only the work that no other can do (io::PeerRecord::is_avoided()).
  virtual bool avoids(const io::NodeId& /*id*/) const { return false; }
};

}  // namespace hansa::cluster
