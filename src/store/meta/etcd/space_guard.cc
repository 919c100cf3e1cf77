#include "store/meta/etcd/space_guard.h"

namespace hansa::meta::etcd {
namespace {

constexpr std::uint64_t unmeasured_percent = 1;  // Of the quota, for all members together.
constexpr std::uint64_t bytes_per_change = 128;  // What etcd adds to a key and its value, rounded up.
constexpr io::Duration space_check_interval = std::chrono::milliseconds(250);

std::uint64_t growth_by(const Commit& commit) {
  std::uint64_t bytes = 2 * bytes_per_change;  // For `head` and the writer record.
  for (const Put& put : commit.puts) bytes += bytes_per_change + put.key.size() + put.value.size();
  for (const std::string& key : commit.deletes) bytes += bytes_per_change + key.size();
  return bytes;
}

}  // namespace

io::Task<Result<void>> SpaceGuard::admit(const Commit& commit, std::size_t members) {
  const Purpose purpose = purpose_of(commit);
  const io::MonotonicTime began = clock_.monotonic();
  for (bool measured = false;; measured = true) {
    const SpaceState now = state();
    io::Duration delay{};
    if (has_space(now, purpose)) {
      if (charge(growth_by(commit), members)) co_return {};
    } else if (is_removal(purpose) && now.managed && clock_.monotonic() - began < max_wait_for_space) {
      delay = space_check_interval;
    } else if (measured || !is_removal(purpose)) {  // A removal often follows the operator's compaction at once.
      co_return space_refusal(space_problem(now));
    }
    const auto call = [this, delay] { return measure(delay); };
    HANSA_CO_RETURN_IF_ERROR(co_await measurements_.run(delay, call));
  }
}

bool SpaceGuard::charge(std::uint64_t bytes, std::size_t members) {
  const MutexLock guard(mutex_);
  if (unmeasured_bytes_ * members > percent_of(state_.quota, unmeasured_percent)) return false;
  unmeasured_bytes_ += bytes;
  return true;
}

// If etcd does not respond, the last size stays in force, and the commit itself reports the outage.
io::Task<Result<void>> SpaceGuard::measure(io::Duration delay) {
  if (delay > io::Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(delay));
  const auto status = co_await read_status_();
  if (!status && status.error().code == ErrorCode::cancelled) co_return status.error();
  if (status) {
    record(*status);
  } else {
    set_size(state().size);
  }
  co_return {};
}

void SpaceGuard::record(const StatusReply& status) {
  set_size(database_size(status, state().quota));
}

Error SpaceGuard::record_refusal() {
  DatabaseSize size = state().size;
  size.no_space = true;
  return space_refusal(space_problem(set_size(size)));
}

SpaceState SpaceGuard::set_size(const DatabaseSize& size) {
  SpaceState before;
  SpaceState now;
  {
    const MutexLock guard(mutex_);
    before = state_;
    now = state_ = with_size(state_, size);
    unmeasured_bytes_ = 0;
  }
  const std::string problem = space_problem(now);
  if (before.full && !now.full) {
    log_.info("the metadata store has space for pushes again", {{"bytes", size.used}});
  } else if (!problem.empty() && (before.full != now.full || space_problem(before).empty())) {
    log_.warn("the metadata store is short of space", {{"error", problem}});
  }
  return now;
}

SpaceState SpaceGuard::state() const {
  const MutexLock guard(mutex_);
  return state_;
}

}  // namespace hansa::meta::etcd
