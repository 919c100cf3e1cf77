#include "base/per_client_quota.h"

#include <algorithm>

#include "base/assert.h"

namespace hansa {

bool PerClientQuota::take(std::string_view holder, std::size_t count) {
  if (!counts(holder)) return true;
  const std::size_t held = held_by(holder);
  const std::size_t most = may_have(held);
  if (held >= most || count > most - held) return false;
  add(holder, count);
  return true;
}

std::size_t PerClientQuota::may_have(std::size_t held) const {
  if (total_ == 0) return most_;
  const std::size_t others = taken_ - held;
  if (others >= total_) return 0;
  // Who is given more than the usual share on purpose may have all that is left.
  const std::size_t rest = total_ - others;
  return std::min(most_, most_ > share_of_one(total_) ? rest : share_of_one(rest));
}

void PerClientQuota::add(std::string_view holder, std::size_t count) {
  if (!counts(holder) || count == 0) return;
  taken_ += count;
  const auto known = held_.find(holder);
  if (known == held_.end()) {
    held_.emplace(holder, count);
  } else {
    known->second += count;
  }
}

void PerClientQuota::give_back(std::string_view holder, std::size_t count) {
  if (!counts(holder) || count == 0) return;
  const auto known = held_.find(holder);
  HANSA_ASSERT(known != held_.end() && known->second >= count, "only what was taken is given back");
  known->second -= count;
  taken_ -= count;
  if (known->second == 0) held_.erase(known);
}

std::size_t PerClientQuota::held_by(std::string_view holder) const {
  const auto known = held_.find(holder);
  return known == held_.end() ? 0 : known->second;
}

}  // namespace hansa
