// Placement computes which members of a layout store a blob. See docs/design/placement.md.
//
// With `replicas: all`, that is every member. With a number R, weighted rendezvous hashing ranks the members for each
// digest (Thaler and Ravishankar, 1998; the weights follow Schindelhauer and Schomaker, 2005). The placement takes the
// best member of each zone, then the second best of each zone, and so on, until it has R. A member that joins therefore
// takes at most one replica of a blob, and no replica moves between the other members.
//
// All members must compute the same result, so the arithmetic uses only integers. It is part of the registry's format.
//
// Thread safety: a Placement is immutable. PlacementCache is thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "catalog/query/snapshot.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

inline bool lists_member(const std::vector<std::string>& members, std::string_view id) {
  return std::ranges::find(members, id) != members.end();
}

// How much is known about a member's replica of a blob, in ascending order.
enum class Holding : std::uint8_t {
  unlikely,  // The layout does not assign the blob to the member, or the member reports that it lacks the blob.
  assigned,  // The member has the blob or is about to fetch it.
  likely,    // The member's watermark has not caught up with a new layout, but the previous layout assigned it too.
  certain,   // The member's watermark covers the blob. Only this value may justify a decision about durability.
};

class Placement {
 public:
  explicit Placement(ClusterLayout layout);

  const ClusterLayout& layout() const { return layout_; }
  // Returns true if the layout has a number of replicas, so that a member may lack a blob by design.
  bool is_partial() const { return layout_.replicas != all_replicas; }
  // Returns the number of members that store each blob. It is less than R if the layout has fewer members.
  std::size_t replicas() const { return current_.count(); }

  // Returns the members that store the blob, best first. The ranking passes over the members in `skipped`. Takes time
  // proportional to the number of members times R.
  std::vector<std::string> members_of(const oci::Digest& digest, const std::set<std::string>& skipped = {}) const {
    return current_.choose(digest, skipped);
  }
  // Returns the members that stored the blob under the previous layout.
  std::vector<std::string> previous_members_of(const oci::Digest& digest) const { return previous_.choose(digest, {}); }
  // Returns true if the member must store the blob. With `replicas: all`, that includes a node that has yet to join.
  bool assigns(std::string_view id, const oci::Digest& digest) const;

  // Judges one member's replica. `watermark` is null if the member has none. `since` is the result of
  // Snapshot::referenced_since(). To judge all members, call this only for those of members_of().
  Holding holding(std::string_view id, const NodeRecord& node, const ReplicationWatermark* watermark,
                  const oci::Digest& digest, Revision since) const;

 private:
  // The members of one layout, prepared for ranking.
  class Ranking {
   public:
    Ranking(const std::vector<std::string>& members, const AttributesByMember& attributes, std::uint64_t replicas);
    std::size_t count() const { return count_; }
    std::vector<std::string> choose(const oci::Digest& digest, const std::set<std::string>& skipped) const;

   private:
    struct Candidate {
      std::string id;
      std::uint64_t seed = 0;
      std::uint32_t weight = default_weight;
      std::size_t zone = 0;  // The index of the first candidate in the same zone.
    };
    std::vector<Candidate> candidates_;
    bool ranked_;  // False with `replicas: all`.
    std::size_t count_;
  };

  ClusterLayout layout_;
  Ranking current_;
  Ranking previous_;
};

// Returns true if the two members can be lost together. A member without a zone is a zone of its own.
bool share_zone(const ClusterLayout& layout, std::string_view a, std::string_view b);

// Returns why the members or zones of the layout cannot satisfy its number of replicas, as sentences for the operator.
// The result is empty if they can.
std::vector<std::string> placement_problems(const ClusterLayout& layout);

// Keeps the Placement of the newest layout, because preparing one costs more than using it.
class PlacementCache {
 public:
  // Fails with ErrorCode::unavailable if `view` has no layout.
  Result<std::shared_ptr<const Placement>> of(Snapshot& view);

 private:
  Mutex mutex_;
  std::string text_ HANSA_GUARDED_BY(mutex_);  // The stored record. Unlike a revision, it is unique after a restore.
  std::shared_ptr<const Placement> placement_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::catalog
