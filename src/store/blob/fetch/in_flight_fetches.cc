#include "store/blob/fetch/in_flight_fetches.h"

#include <utility>

namespace hansa::blob {

bool InFlightFetches::join(const FetchKey& key, bool background, WaitUntil until, const Waiter& waiter) {
  std::shared_ptr<PartialBlob> partial;
  bool is_new = false;
  {
    const MutexLock guard(mutex_);
    const auto [entry, inserted] = fetches_.try_emplace(key);
    is_new = inserted;
    InFlightFetch& fetch = entry->second;
    if (!background) fetch.urgent = true;
    if (until == WaitUntil::first_bytes && fetch.has_bytes) partial = fetch.partial;
    if (!partial) (until == WaitUntil::finished ? fetch.finish_waiters : fetch.first_bytes_waiters).push_back(waiter);
  }
  if (partial) waiter.complete(FetchResult{.partial = std::move(partial), .uncached = nullptr});
  return is_new;
}

bool InFlightFetches::add(const FetchKey& key) {
  const MutexLock guard(mutex_);
  return fetches_.try_emplace(key).second;
}

void InFlightFetches::set_partial(const FetchKey& key, std::shared_ptr<PartialBlob> partial) {
  const MutexLock guard(mutex_);
  const auto entry = fetches_.find(key);
  if (entry == fetches_.end()) return;
  entry->second.partial = std::move(partial);
  entry->second.has_bytes = false;
}

void InFlightFetches::note_bytes_written(const FetchKey& key) {
  std::vector<Waiter> waiters;
  std::shared_ptr<PartialBlob> partial;
  {
    const MutexLock guard(mutex_);
    const auto entry = fetches_.find(key);
    if (entry == fetches_.end() || std::exchange(entry->second.has_bytes, true)) return;
    partial = entry->second.partial;
    waiters.swap(entry->second.first_bytes_waiters);
  }
  for (const auto& waiter : waiters) waiter.complete(FetchResult{.partial = partial, .uncached = nullptr});
}

void InFlightFetches::finish(const FetchKey& key, const Result<FetchResult>& result) {
  InFlightFetch fetch;
  {
    const MutexLock guard(mutex_);
    const auto entry = fetches_.find(key);
    fetch = std::move(entry->second);
    fetches_.erase(entry);
  }
  if (fetch.partial) fetch.partial->end(result.has_value());
  for (const auto& waiter : fetch.finish_waiters) waiter.complete(result);
  for (const auto& waiter : fetch.first_bytes_waiters) waiter.complete(result);
}

bool InFlightFetches::is_urgent(const FetchKey& key) const {
  const MutexLock guard(mutex_);
  const auto entry = fetches_.find(key);
  return entry != fetches_.end() && entry->second.urgent;
}

bool InFlightFetches::has_waiting_client(const FetchKey& key) const {
  const MutexLock guard(mutex_);
  const auto entry = fetches_.find(key);
  if (entry == fetches_.end() || !entry->second.urgent) return false;
  return !entry->second.finish_waiters.empty() || !entry->second.first_bytes_waiters.empty();
}

std::shared_ptr<PartialBlob> InFlightFetches::find_partial(const FetchKey& key) const {
  const MutexLock guard(mutex_);
  const auto entry = fetches_.find(key);
  return entry == fetches_.end() ? nullptr : entry->second.partial;
}

bool InFlightFetches::will_soon_reach(const FetchKey& key, std::uint64_t offset) const {
  const MutexLock guard(mutex_);
  const auto entry = fetches_.find(key);
  if (entry == fetches_.end()) return false;
  return offset <= (entry->second.partial ? entry->second.partial->written() : 0) + max_lead_over_transfer;
}

}  // namespace hansa::blob
