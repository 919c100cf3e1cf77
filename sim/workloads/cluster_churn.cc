// Membership churn (members that join, are drained, stay down, lose their disk or have it rolled back), blob
// corruption, and the simulated operator.
#include "sim/workloads/cluster_push_pull.h"
#include "store/blob/disk/blob_paths.h"

namespace hansa::sim {
namespace {

constexpr io::Duration operator_interval = std::chrono::milliseconds(300);  // Between the operator's rounds.
constexpr std::uint64_t scrub_one_in = 30;                                  // One round in this many runs a scrub.

}  // namespace

// Keeps the absent member down until the tombstones have expired and etcd has compacted the history that it missed.
void ClusterPushPull::extend_absence() {
  constexpr int graces = 3;
  if (churn_ != Churn::away || !churned_) return;
  world_.run_for(graces * grace_);
  cluster_.etcd().compact(cluster_.etcd().state().revision);
  world_.run_for(std::chrono::seconds(1));
}

// At most one member per run loses data, because only two replicas are guaranteed (P5).
void ClusterPushPull::inject_churn() {
  if (churn_ == Churn::none || cluster_.size() < 2) return;
  if (churn_ == Churn::drained) {
    if (!churned_ && cluster_.size() > 2 && churn_random_.one_in(3)) {
      churned_ = churn_random_.below(cluster_.size());
      to_drain_ = cluster_.id(*churned_).value();
    }
    replace_drained();
    return;
  }
  if (churn_ == Churn::joining) {
    if (joined_ || !churned_ || !churn_random_.one_in(3)) return;
    joined_ = true;
    cluster_.start(*churned_);
    return;
  }
  if (churn_ == Churn::away) {
    if (churned_ || !churn_random_.one_in(3)) return;
    churned_ = churn_random_.below(cluster_.size());
    if (!cluster_.running(*churned_)) return;
    ++crashes_;
    cluster_.kill(*churned_, Loss::unsynced);
    return;
  }
  if (losses_ > 0 || !churn_random_.one_in(3)) return;
  if (churn_ == Churn::lost) {
    lose_machine(churn_random_.below(cluster_.size()));
  } else if (!churned_) {
    churned_ = churn_random_.below(cluster_.size());
    image_ = cluster_.disk(*churned_).image();
  } else {
    roll_back_member(*churned_);
  }
}

// Stops a member whose data is about to be lost.
void ClusterPushPull::switch_off(std::size_t member) {
  ++losses_;
  loss_at_ = world_.now();
  ++crashes_;
  if (cluster_.running(member)) cluster_.kill(member, Loss::unsynced);
}

void ClusterPushPull::lose_machine(std::size_t member) {
  switch_off(member);
  to_forget_.push_back(cluster_.id(member).value());
  cluster_.replace(member);
  cluster_.start(member);
}

void ClusterPushPull::roll_back_member(std::size_t member) {
  switch_off(member);
  cluster_.log(member).info("rolling back the disk");
  cluster_.roll_back_disk(member, std::move(image_));
  cluster_.start(member);
}

bool ClusterPushPull::was_rolled_back(std::size_t member) const {
  return churn_ == Churn::rolled_back && losses_ > 0 && churned_ == member;
}

// Corrupts one replica of a blob while its member is down. Skipped in runs whose churn could destroy the other replica.
void ClusterPushPull::corrupt_blob(std::size_t member) {
  if (!options_.corruption || (churn_ != Churn::none && churn_ != Churn::drained) || !churn_random_.one_in(2)) return;
  for (const auto& [id, image] : images_) {
    for (const auto& [digest, content] : image.blobs) {
      if (cluster_.replica_count(digest) < 2 || !cluster_.has_file(member, digest) || corrupted_.contains(digest) ||
          !churn_random_.one_in(3))
        continue;
      corrupted_.insert(digest);
      cluster_.disk(member).flip(SimCluster::file_of(digest), churn_random_.below(content.size()));
      cluster_.log(member).info("corrupted a blob", {{"digest", digest.text()}});
      return;
    }
  }
}

// ---- the operator -------------------------------------------------------------------------------------------------

io::Task<void> ClusterPushPull::operate(Client& client) {
  while (working_ || !to_forget_.empty() || !to_drain_.empty()) {
    auto slept = co_await io::sleep_for(operator_interval);
    if (!slept) co_return;
    if (blob_random_.one_in(scrub_one_in)) {
      std::function<io::Task<Result<blob::ScrubReport>>(node::Node&)> scrub = [](node::Node& node) {
        return node.scrub(nullptr, 0);
      };
      co_await cluster_.call_node<Result<blob::ScrubReport>>(draw_member(client), std::move(scrub));
    }
    co_await change_settings(client);
    if (!to_forget_.empty()) {
      const bool done = co_await run_operator_command(client, "forget", to_forget_.front());
      if (done) to_forget_.pop_front();
    }
    if (!to_drain_.empty()) {
      const bool done = co_await run_operator_command(client, "drain", to_drain_);
      if (done) to_drain_.clear();
    }
  }
}

io::Task<bool> ClusterPushPull::run_operator_command(Client& client, std::string verb, std::string id) {
  const std::size_t member = draw_member(client);
  std::function<io::Task<Result<std::string>>(node::Node&)> action = [verb, id](node::Node& node) {
    return node.cluster_operation(node::parse_operation(verb, id).value());
  };
  const auto answer = co_await cluster_.call_node<Result<std::string>>(member, std::move(action));
  if (!answer) co_return false;
  cluster_.log(member).info(verb, {{"node", id}, {"result", *answer ? **answer : describe(answer->error())}});
  // not_found means that an earlier attempt succeeded but its response was lost, or that the member never registered.
  co_return answer->has_value() || answer->error().code == ErrorCode::not_found;
}

// Returns true once the acknowledged drain has ended. A restored etcd may have no record of it.
bool ClusterPushPull::has_left(const std::string& id) {
  if (!to_drain_.empty()) return false;
  const auto& keys = cluster_.etcd().state().keys;
  const auto found = keys.find(std::string(etcd_prefix) + catalog::keys::node(id));
  if (found == keys.end()) return true;
  const auto node = catalog::decode<catalog::NodeRecord>(found->second.value);
  return !node || node->state != catalog::NodeState::draining;
}

// Replaces the drained member with a new machine once it has left. Returns true if there is nothing left to do.
bool ClusterPushPull::replace_drained() {
  if (churn_ != Churn::drained || !churned_ || losses_ > 0) return true;
  if (!has_left(cluster_.id(*churned_).value())) return false;
  check_replicas_without(*churned_);
  lose_machine(*churned_);
  return true;
}

}  // namespace hansa::sim
