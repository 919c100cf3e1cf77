#include "host/node/observed_store.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "store/meta/etcd/space.h"

namespace hansa::node {
namespace {

constexpr io::Duration barrier_retry_delay = std::chrono::milliseconds(100);

// Returns true for errors that depend on the caller and not on the store.
bool is_callers_error(ErrorCode code) {
  return code == ErrorCode::cancelled || code == ErrorCode::too_many || code == ErrorCode::invalid;
}

}  // namespace

bool ObservedStore::note_attempt(const Result<meta::BarrierResult>& result) {
  if (result) {
    barriers_.succeed();
    if (failing_.load(std::memory_order_relaxed)) failing_ = false;
    return false;
  }
  const ErrorCode code = result.error().code;
  is_callers_error(code) ? barriers_.ignore() : barriers_.fail();
  if (code != ErrorCode::unavailable && code != ErrorCode::timeout) return false;
  const MutexLock guard(mutex_);
  const io::MonotonicTime now = clock_.monotonic();
  const io::Duration gap = std::min(now - std::exchange(last_failure_, now), max_counted_gap);
  failed_for_ = failing_.exchange(true) ? failed_for_ + gap : io::Duration::zero();
  if (failed_for_ < outage_after && store_.health().frozen) failed_for_ = outage_after;
  return failed_for_ < outage_after;
}

io::Task<Result<meta::BarrierResult>> ObservedStore::barrier() {
  while (true) {
    barriers_.begin();
    auto passed = co_await store_.barrier();
    if (!note_attempt(passed)) co_return passed;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(barrier_retry_delay));
  }
}

io::Task<Result<void>> ObservedStore::probe_barrier() {
  barriers_.begin();
  const auto passed = co_await store_.barrier();
  note_attempt(passed);
  // A full queue shows a busy store, and a store that has stopped answering fails the next probe.
  if (passed || passed.error().code == ErrorCode::too_many) co_return {};
  co_return passed.error();
}

io::Task<Result<meta::CommitOutcome>> ObservedStore::commit(meta::Commit commit) {
  if (held_) {
    if (disk_full_) co_return make_error(ErrorCode::out_of_space, Subject::file, "the disk of this member is full");
    if (auto health = store_.health(); health.refuses_all_writes)
      co_return meta::etcd::space_refusal(std::move(health.space_problem));
    co_return make_error(ErrorCode::unavailable,
                         "this node started without the metadata store and has not registered yet; try again later");
  }
  commits_.begin();
  auto outcome = co_await store_.commit(std::move(commit));
  if (outcome && outcome->status != meta::CommitStatus::unknown) {
    commits_.succeed();
  } else {
    !outcome&& is_callers_error(outcome.error().code) ? commits_.ignore() : commits_.fail();
  }
  co_return outcome;
}

}  // namespace hansa::node
