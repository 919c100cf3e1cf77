#include "base/per_client_quota.h"

#include <algorithm>

#include "base/assert.h"

namespace hansa {

bool PerClientQuota::take(std::string_view client, std::size_t count) {
  if (!is_tracked(client)) return true;
  const std::size_t held = usage(client);
  const std::size_t quota = quota_for(held);
  if (held >= quota || count > quota - held) return false;
  add(client, count);
  return true;
}

std::size_t PerClientQuota::quota_for(std::size_t held) const {
  if (total_ == 0) return limit_;
  const std::size_t others = taken_ - held;
  if (others >= total_) return 0;
  // A limit that was deliberately set above the default lets the client use all that is free.
  const std::size_t rest = total_ - others;
  return std::min(limit_, limit_ > default_client_quota(total_) ? rest : default_client_quota(rest));
}

void PerClientQuota::add(std::string_view client, std::size_t count) {
  if (!is_tracked(client) || count == 0) return;
  taken_ += count;
  const auto entry = held_.find(client);
  if (entry == held_.end()) {
    held_.emplace(client, count);
  } else {
    entry->second += count;
  }
}

void PerClientQuota::release(std::string_view client, std::size_t count) {
  if (!is_tracked(client) || count == 0) return;
  const auto entry = held_.find(client);
  HANSA_ASSERT(entry != held_.end() && entry->second >= count, "a client cannot release more than it acquired");
  entry->second -= count;
  taken_ -= count;
  if (entry->second == 0) held_.erase(entry);
}

std::size_t PerClientQuota::usage(std::string_view client) const {
  const auto entry = held_.find(client);
  return entry == held_.end() ? 0 : entry->second;
}

}  // namespace hansa
