// SpaceReclaimer compacts the managed etcd, defragments one voter at a time and clears the alarm NOSPACE, as
// space_plan.h decides.
//
// It runs on every node, and the leader of the task "etcd-space" acts. Under NOSPACE no node can become the leader, and
// a starting node has no catalog yet. The nodes then take turns in the order of their endpoints: each waits longer than
// the one before it for a sign that another is at work.
//
// Thread safety: use it on one executor. The objects in Ports must outlive it.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "base/log.h"
#include "catalog/jobs/task_leader.h"
#include "cluster/managed_etcd/space_plan.h"

namespace hansa::managed_etcd {

class SpaceReclaimer {
 public:
  // By endpoint.
  using Channels = std::map<std::string, std::shared_ptr<meta::etcd::MaintenanceChannel>>;
  struct Ports {
    io::Clock& clock;
    Logger& log;
    std::function<Channels()> voters;
    meta::MetadataStore* store = nullptr;  // Both are null while the node starts.
    catalog::Catalog* catalog = nullptr;
  };
  // Runs until it is cancelled. `quota` is in bytes.
  static io::Task<void> run(Ports ports, std::string own_endpoint, std::uint64_t quota);

 private:
  SpaceReclaimer(Ports ports, std::string own_endpoint, std::uint64_t quota);
  // Returns the time until the next round.
  io::Task<Result<io::Duration>> round();
  io::Task<void> poll();
  io::Task<Result<bool>> has_turn();
  Result<void> follow_removals();
  io::Task<Result<void>> compact();
  io::Task<Result<void>> defragment();
  io::Task<Result<void>> disarm();

  Ports ports_;
  const std::string own_endpoint_;
  const std::uint64_t quota_;
  std::optional<jobs::TaskLeader> task_;
  bool leading_ = false;

  Channels channels_;  // This and the next two are from the latest poll.
  std::vector<VoterSize> voters_;
  meta::etcd::DatabaseSize size_;
  io::MonotonicTime all_responded_at_;
  io::MonotonicTime unchanged_since_;  // Since then NOSPACE is raised, and no voter has changed its size or paused.

  std::optional<LastReclaim> last_;
  io::MonotonicTime last_ended_;
  std::vector<std::string> to_defragment_;
  std::atomic<bool> removals_ = false;
  std::unique_ptr<meta::Subscription> subscription_;
};

}  // namespace hansa::managed_etcd
