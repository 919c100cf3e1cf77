#include "host/admin/sync_verbs.h"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "base/io/scope.h"
#include "base/io/wait.h"

namespace hansa::admin {
namespace {

using mirror::periodic::RunProgress;
using mirror::periodic::Tally;

constexpr io::Duration sync_progress_interval = std::chrono::milliseconds(200);
constexpr std::size_t max_unsent_bytes = 4 * MiB;  // Further lines are dropped while the client does not read.

std::string progress_line(const RunProgress& progress) {
  return "syncing " + std::to_string(static_cast<int>(progress.fraction * 1000)) + " " + std::to_string(progress.tags) +
         " " + std::to_string(progress.fetched_bytes) + " " + progress.current + "\n";
}

std::string last_sync_line(const Result<Tally>& tally) {
  if (!tally) return "error " + tally.error().message + "\n";
  std::string line = "synced";
  for (const std::uint64_t count :
       {tally->repositories, tally->copied, tally->unchanged, tally->skipped, tally->failed, tally->fetched_bytes}) {
    line += " " + std::to_string(count);
  }
  return line + "\n";
}

io::Task<void> keep_sync_result(io::Task<Result<Tally>> run, std::optional<Result<Tally>>* out) {
  out->emplace(co_await std::move(run));
}

}  // namespace

io::Task<std::string> answer_sync_status(mirror::periodic::Periodic& periodic) {
  const auto status = co_await periodic.status();
  if (!status) co_return "error " + status.error().message + "\n";
  co_return "answer " + mirror::periodic::to_json(*status) + "\n";
}

io::Task<std::string> answer_sync_run(mirror::periodic::Periodic& periodic, std::string target, SendLines send) {
  RunProgress progress;
  std::string unsent;
  mirror::periodic::RunObserver observer;
  observer.on_progress = [&progress](const RunProgress& now) { progress = now; };
  observer.on_event = [&unsent](const std::string& line) {
    if (unsent.size() < max_unsent_bytes) unsent += "told " + line + "\n";
  };
  std::optional<Result<Tally>> result;
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  scope.spawn("sync run", keep_sync_result(periodic.run(std::move(target), std::move(observer)), &result));
  bool wanted = true;
  while (wanted && !result) {
    const auto slept = co_await io::sleep_for(sync_progress_interval);
    wanted = slept.has_value();
    if (wanted && !result) wanted = co_await send(std::exchange(unsent, {}) + progress_line(progress));
  }
  co_await scope.close();
  co_return unsent + last_sync_line(*result);
}

}  // namespace hansa::admin
