// Submission carries out one call of Catalog::submit(): it plans, queues and commits until there is a result. Only the
// catalog uses it.
//
// Thread safety: it belongs to one task. The arguments of the constructor must outlive it.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/write_queue.h"

namespace hansa::catalog {

class Submission {
 public:
  Submission(Catalog& catalog, const Change& change)
      : catalog_(catalog), change_(change), place_(*catalog.queue_, change) {}

  io::Task<Result<Submitted>> run();

 private:
  struct Attempt {
    Result<Plan> plan = Plan{};  // Its commit includes the followers.
    CommitShare own;
    CommitShares followers;
  };

  io::Task<Result<Attempt>> plan();
  Result<void> plan_on_view(std::span<const Change* const> followers, Attempt& attempt);
  Result<Plan> plan_one(const Change& change, Planning planning, CommitShare& share) const;
  // Returns nullopt if the operation has waited and must be planned again.
  io::Task<Result<std::optional<CommitShare>>> queue_or_commit(Attempt attempt);
  io::Task<Result<std::optional<CommitShare>>> follow();
  io::Task<CommitShare> commit(Attempt attempt);
  io::Task<Result<Submitted>> acknowledge(CommitShare share);
  io::Task<Result<void>> catch_up(Revision planned_at);
  io::Duration pause_for_other_nodes();
  bool is_cluster() const { return catalog_.changes_ == nullptr; }

  Catalog& catalog_;
  const Change& change_;
  const HistoryRules* const history_ = catalog_.history_;
  WriteQueue::Place place_;
  std::vector<std::string> contested_;  // Of this operation's latest plan, if that queues.
  int conflicts_ = 0;
  bool has_waited_ = false;
  bool barrier_passed_ = false;  // True once a barrier that started after the request arrived has succeeded.
};

}  // namespace hansa::catalog
