#include "cluster/managed_etcd/leadership.h"

#include <algorithm>

namespace hansa::managed_etcd {
namespace {

bool is_slow_voter(const Voter& voter, const io::PeerRecords::Map& records) {
  const auto record = records.find(io::NodeId(voter.name));
  return record != records.end() && record->second.is_slow();
}

}  // namespace

void drop_outdated_leaders(std::vector<Voter>& voters) {
  std::uint64_t term = 0;
  // A voter without a leader may have raised its term in an election that the others have not heard of.
  for (const Voter& voter : voters) term = std::max(term, voter.has_leader ? voter.term : 0);
  for (Voter& voter : voters) voter.leader = voter.leader && voter.term == term;
}

const Voter* successor_of_slow_leader(const ClusterState& cluster, const io::PeerRecords::Map& records) {
  const auto leader = std::ranges::find(cluster.voters, true, &Voter::leader);
  if (leader == cluster.voters.end() || !is_slow_voter(*leader, records)) return nullptr;
  const Voter* best = nullptr;
  for (const Voter& voter : cluster.voters) {
    // etcd refuses writes while the successor catches up.
    if (voter.learner || !voter.responding || voter.applied + promote_lag < leader->applied) continue;
    if (!voter.has_leader || !records.contains(io::NodeId(voter.name)) || is_slow_voter(voter, records)) continue;
    if (best == nullptr || voter.id < best->id) best = &voter;
  }
  return best;
}

std::vector<std::string> slow_endpoints(const ClusterState& cluster, const io::PeerRecords::Map& records) {
  std::vector<std::string> urls;
  bool has_alternative = false;
  for (const Voter& voter : cluster.voters) {
    if (is_slow_voter(voter, records)) {
      urls.push_back(voter.client_url);
    } else if (voter.responding && voter.has_leader && !voter.learner) {
      has_alternative = true;
    }
  }
  return has_alternative ? urls : std::vector<std::string>();
}

std::optional<LeaderMove> LeaderMover::next(const ClusterState& cluster, const io::PeerRecords::Map& records,
                                            const std::string& self, io::MonotonicTime now) {
  const auto leader = std::ranges::find(cluster.voters, true, &Voter::leader);
  if (leader == cluster.voters.end()) return std::nullopt;
  const bool was_moved = leader_ && leader_->id != leader->id && is_slow_voter(*leader_, records);
  if (was_moved) not_before_ = now + min_leader_move_interval;
  leader_ = *leader;
  const Voter* successor = successor_of_slow_leader(cluster, records);
  if (successor == nullptr || successor->name != self || now < not_before_) return std::nullopt;
  not_before_ = now + leader_move_retry_delay;
  return LeaderMove{.from = *leader, .to = successor->id};
}

}  // namespace hansa::managed_etcd
