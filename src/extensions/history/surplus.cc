#include "extensions/history/surplus.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

namespace hansa::history {
namespace {

using catalog::EntryRow;
using GroupWeights = std::map<std::string, std::uint64_t>;

std::uint64_t weight_up_to(const GroupWeights& groups, std::uint64_t cap) {
  std::uint64_t total = 0;
  for (const auto& [group, weight] : groups) total += std::min(weight, cap);
  return total;
}

// Cuts the largest groups to a common size at which the total fits `limit`. Replaces each weight with the amount that
// its group must drop, and returns the unused part of `limit`. With the limit 10, {2, 9, 20} becomes {0, 5, 16}.
std::uint64_t cut_largest_groups(GroupWeights& groups, std::uint64_t limit) {
  std::uint64_t cap = 0;
  for (std::uint64_t highest = limit; cap < highest;) {
    const std::uint64_t middle = highest - (highest - cap) / 2;
    if (weight_up_to(groups, middle) <= limit) {
      cap = middle;
    } else {
      highest = middle - 1;
    }
  }
  std::uint64_t left = limit - weight_up_to(groups, cap);
  for (auto& [group, weight] : groups) {
    const std::uint64_t extra = weight > cap && left > 0 ? 1 : 0;
    left -= extra;
    weight -= std::min(weight, cap + extra);
  }
  return left;
}

class SurplusFinder {
 public:
  SurplusFinder(catalog::Snapshot& view, catalog::EntryKind kind, const Settings& settings, const KeepTime& keep_time)
      : view_(view), kind_(kind), settings_(settings), keep_time_(keep_time) {}

  Result<std::vector<std::string>> find() {
    catalog::History history(view_);
    HANSA_TRY(const std::uint64_t total, history.total_weight(kind_));
    may_be_too_many_ = total > settings_.max_changes;
    HANSA_RETURN_IF_ERROR(history.visit_oldest(kind_, std::bind_front(&SurplusFinder::count, this)));
    if (!keys_.empty() || !may_be_too_many_) return std::move(keys_);
    std::uint64_t left = settings_.max_changes;
    for (GroupWeights& groups : weights_) {
      left = cut_largest_groups(groups, left);
      surplus_ += weight_up_to(groups, total);
    }
    if (surplus_ > 0) HANSA_RETURN_IF_ERROR(history.visit_oldest(kind_, std::bind_front(&SurplusFinder::take, this)));
    return std::move(keys_);
  }

 private:
  std::uint64_t& weight_of(const EntryRow& row) {
    const bool goes_first = row.action == description_action || row.action == shortening_action;
    return weights_[goes_first ? 1 : 0][std::string(catalog::history_group_of(row.scope))];
  }

  Result<bool> is_needed(const EntryRow& row) {
    const auto first = first_needed_.find(row.scope);
    if (first != first_needed_.end()) return row.create >= first->second;
    const auto name = oci::RepositoryName::parse(row.scope);
    if (kind_ != catalog::EntryKind::tags || !name) return false;
    if (!keep_times_.contains(row.scope)) {
      HANSA_TRY(keep_times_[row.scope], keep_time_(*name));
    }
    if (keep_times_[row.scope] <= io::Duration::zero()) return false;
    HANSA_TRY(const std::int64_t age_ms, view_.measured_age(row.create));
    if (age_ms >= io::milliseconds_in(keep_times_[row.scope])) return false;
    // Beyond the minimum time, an entry that is older than all holds of its repository may be dropped. Otherwise the
    // entries whose holds have ended early would have no limit.
    if (may_be_too_many_ && age_ms >= io::milliseconds_in(settings_.minimum_time)) {
      HANSA_TRY(const auto oldest, catalog::History(view_).oldest_keeping(row.scope, 1));
      if (oldest.empty() || row.create < oldest.front().create) return false;
    }
    first_needed_[row.scope] = row.create;
    return true;
  }

  // Takes the entries that are too old. Only if there is none, it adds up the others.
  Result<bool> count(const EntryRow& row) {
    if (is_old_) {
      HANSA_TRY(const std::int64_t age_ms, view_.measured_age(row.create));
      is_old_ = age_ms >= io::milliseconds_in(settings_.keep_entries_for);
    }
    if (!is_old_ && (!may_be_too_many_ || !keys_.empty())) return false;
    HANSA_TRY(const bool needed, is_needed(row));
    if (!needed && is_old_) keys_.push_back(row.key);
    if (!needed && !is_old_) weight_of(row) += row.weight;
    return keys_.size() < max_surplus_entries;
  }

  Result<bool> take(const EntryRow& row) {
    if (weight_of(row) == 0) return true;
    HANSA_TRY(const bool needed, is_needed(row));
    if (needed) return true;
    const std::uint64_t taken = std::min(weight_of(row), row.weight);
    weight_of(row) -= taken;
    surplus_ -= taken;
    keys_.push_back(row.key);
    return surplus_ > 0 && keys_.size() < max_surplus_entries;
  }

  catalog::Snapshot& view_;
  const catalog::EntryKind kind_;
  const Settings& settings_;
  const KeepTime& keep_time_;
  bool may_be_too_many_ = false;
  bool is_old_ = true;
  std::array<GroupWeights, 2> weights_;  // The descriptions are last, and get what the others leave of the limit.
  std::uint64_t surplus_ = 0;
  std::map<std::string, io::Duration> keep_times_;
  std::map<std::string, catalog::Revision> first_needed_;
  std::vector<std::string> keys_;
};

}  // namespace

Result<std::vector<std::string>> surplus_entries(catalog::Snapshot& view, catalog::EntryKind kind,
                                                 const Settings& settings, const KeepTime& keep_time) {
  return SurplusFinder(view, kind, settings, keep_time).find();
}

}  // namespace hansa::history
