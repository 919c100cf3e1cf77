#include "registry/maintenance/gc/record_remover.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/io/wait.h"

namespace hansa::maintenance {
namespace {

// Pausing four times as long as a commit took limits collection to a fifth of the metadata writer's time.
constexpr int pause_per_work = 4;
constexpr io::Duration longest_pause = std::chrono::milliseconds(100);

}  // namespace

// The name differs between runs, because the record of the previous run may not have expired yet.
void RecordRemover::begin_extra_run() {
  extra_.emplace(catalog_, fmt::format("collect-{}", clock_.wall().time_since_epoch().count()));
}

io::Task<Result<std::size_t>> RecordRemover::remove(catalog::Planner plan) {
  std::size_t removed = 0;  // Set by the last planning attempt, which omits records that were pushed in the meantime.
  catalog::Planner counted = [&plan, &removed](const catalog::Planning& planning) {
    auto made = plan(planning);
    removed = made && made->commit ? made->commit->deletes.size() : 0;
    return made;
  };
  const io::MonotonicTime began = clock_.monotonic();
  auto done = co_await catalog_.submit(std::move(counted), catalog::Weight::heavy);
  // A commit with an unknown outcome may still be applied. It compares the leadership, so releasing the leadership
  // prevents it from being applied long after it was planned.
  const bool unknown = !done && done.error().code == ErrorCode::ambiguous;
  if (unknown) leader().release();
  // In a busy repository, pushes may win every race. The next cycle removes what remains.
  if (!done && !unknown && done.error().code != ErrorCode::unavailable) co_return done.error();
  const io::Duration worked = clock_.monotonic() - began;
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(std::min(worked * pause_per_work, longest_pause)));
  co_return done && done->changed ? removed : 0;
}

}  // namespace hansa::maintenance
