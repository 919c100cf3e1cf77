#include "extensions/scan/schedule.h"

#include <algorithm>
#include <chrono>

namespace hansa::scan {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds first_scan_retry = std::chrono::seconds(5);
constexpr int scan_retry_factor = 6;
constexpr milliseconds max_scan_retry = std::chrono::hours(1);
// An idle registry on a bucket should make only a few writes per minute, and each check makes three.
constexpr milliseconds first_check_retry = std::chrono::minutes(2);
constexpr int check_retry_factor = 2;
constexpr milliseconds first_fault_pause = std::chrono::seconds(10);
constexpr int fault_pause_factor = 2;
constexpr milliseconds max_fault_pause = std::chrono::minutes(30);

std::int64_t retry_delay_ms(std::uint32_t failures, milliseconds first, int factor, milliseconds most) {
  milliseconds delay = first;
  for (std::uint32_t i = 1; i < failures && delay < most; ++i) delay *= factor;
  return std::min(delay, most).count();
}

template <class Outcome>
bool has_basis(const Outcome& outcome, const Basis& basis) {
  return outcome.databases == basis.databases && (outcome.options == basis.options || !basis.options_prevail);
}

}  // namespace

std::uint32_t failed_attempts(const catalog::Stored<ResultRecord>& result, const Basis& basis) {
  const auto& failure = result.record.failure;
  return failure && has_basis(*failure, basis) && result.mod > basis.retry ? failure->attempts : 0;
}

std::uint32_t count_failure(const catalog::Stored<ResultRecord>& result, const Basis& basis) {
  const auto& failure = result.record.failure;
  return failure && result.mod > basis.retry ? failure->attempts + 1 : 1;
}

std::optional<std::int64_t> next_scan(const catalog::Stored<ResultRecord>& result, const Basis& basis,
                                      std::uint32_t max_attempts) {
  const auto& [summary, failure] = result.record;
  if (!failure) return summary && has_basis(*summary, basis) ? std::nullopt : std::optional<std::int64_t>(0);
  const std::uint32_t attempts = failed_attempts(result, basis);
  if (failure->not_scannable || attempts >= max_attempts) return std::nullopt;
  if (attempts == 0) return 0;
  return failure->failed_ms + retry_delay_ms(attempts, first_scan_retry, scan_retry_factor, max_scan_retry);
}

io::Duration pause_after_faults(std::uint32_t faults) {
  return milliseconds(retry_delay_ms(faults, first_fault_pause, fault_pause_factor, max_fault_pause));
}

bool is_check_due(const catalog::Stored<DatabaseRecord>& database, const SourceFacts& facts, std::int64_t now_ms) {
  const DatabaseRecord& record = database.record;
  const bool same_source = record.source == facts.source;
  if ((!same_source && !facts.adopted) || facts.requested > database.mod) return true;
  if (same_source && facts.offered) {
    if (*facts.offered != record.offered) return true;
    if (facts.offered->empty() || record.failures == 0) return false;
  }
  const auto interval = std::chrono::duration_cast<milliseconds>(facts.interval);
  const std::int64_t delay = record.failures == 0
                                 ? interval.count()
                                 : retry_delay_ms(record.failures, first_check_retry, check_retry_factor, interval);
  // A time far in the future comes from a wrong clock, and must not stop the updates.
  return now_ms >= record.checked_ms + delay || record.checked_ms > now_ms + interval.count();
}

}  // namespace hansa::scan
