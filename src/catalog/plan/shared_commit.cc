#include "catalog/plan/shared_commit.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "catalog/query/history.h"
#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

const meta::Put* put_with_key(const meta::Commit& commit, std::string_view key) {
  const auto found = std::ranges::find(commit.puts, key, &meta::Put::key);
  return found != commit.puts.end() ? &*found : nullptr;
}

bool is_shown_while_pending(std::string_view key) {
  const KeyKind kind = split_key(key).kind;
  return kind == KeyKind::tag || kind == KeyKind::manifest || key.starts_with(key_name::quota);
}

// Returns true if `plan` writes the same as `earlier`, or is an upload or a mount that writes the same link. Such a
// link does not depend on the one that it replaces.
bool repeats_write(const Plan& plan, const meta::Put& earlier) {
  const meta::Put* const own = put_with_key(*plan.commit, earlier.key);
  if (own == nullptr) return false;
  return own->value == earlier.value || (plan.cause.empty() && split_key(earlier.key).kind == KeyKind::link);
}

bool may_follow_write(const Plan& plan, const meta::Put& earlier, Revision pending) {
  if (repeats_write(plan, earlier) || mutant(Mutant::shared_commit_ignores_compares)) return true;
  const bool missed = std::ranges::any_of(plan.commit->compares, [&](const meta::Compare& compare) {
    return compare.key == earlier.key && compare.equals != pending;
  });
  if (missed) return false;
  return put_with_key(*plan.commit, earlier.key) == nullptr || is_shown_while_pending(earlier.key) ||
         split_key(earlier.key).kind == KeyKind::push_guard;
}

// A compare with a pending write is dropped, because the operation that writes the key has compared it.
meta::Commit followed_by(meta::Commit commit, const meta::Commit& next, Revision pending) {
  if (commit.operation.empty()) commit.operation = next.operation;
  for (const meta::Compare& compare : next.compares) {
    if (compare.equals == pending && put_with_key(commit, compare.key) != nullptr) continue;
    const auto same = [&compare](const meta::Compare& other) {
      return other.key == compare.key && other.field == compare.field && other.equals == compare.equals;
    };
    if (std::ranges::none_of(commit.compares, same)) commit.compares.push_back(compare);
  }
  std::erase_if(commit.puts, [&next](const meta::Put& put) { return put_with_key(next, put.key) != nullptr; });
  commit.puts.insert(commit.puts.end(), next.puts.begin(), next.puts.end());
  return commit;
}

}  // namespace

std::vector<std::string> contested_keys(const meta::Commit& commit) {
  std::vector<std::string> contested;
  for (const meta::Put& put : commit.puts) {
    if (std::ranges::count(commit.compares, put.key, &meta::Compare::key) > 0) contested.push_back(put.key);
  }
  return contested;
}

std::string operation_at(std::string id, std::size_t position) {
  id.replace(id.size() - 2, 2, fmt::format("{:02x}", position));
  return id;
}

bool written_in_commit(std::string_view value, std::string_view operation) {
  if (written_by(value, operation)) return true;
  if (!operation.ends_with("00")) return false;
  const std::size_t found = value.find(operation.substr(0, operation.size() - 2));
  return found != std::string_view::npos && written_by(value, value.substr(found, operation.size()));
}

Result<bool> SharedCommit::add(const Plan& plan, const std::optional<ActivityRecord>& entry) {
  if (!plan.queues || !plan.commit || plan.supply || !plan.commit->deletes.empty()) return false;
  const Revision pending = view_.revision() + 1;
  for (const meta::Put& earlier : commit_.puts) {
    if (!may_follow_write(plan, earlier, pending)) return false;
  }
  meta::Commit combined = followed_by(commit_, *plan.commit, pending);
  if (!meta::check_limits(combined)) return false;
  commit_ = std::move(combined);
  HANSA_RETURN_IF_ERROR(show(plan, entry));
  return true;
}

Result<void> SharedCommit::show(const Plan& plan, const std::optional<ActivityRecord>& entry) {
  PendingWrites& pending = view_.pending();
  if (!plan.cause.empty()) ++pending.pushes;
  if (!mutant(Mutant::shared_growth_uncounted)) pending.growth += plan.growth;
  const Revision revision = view_.revision() + 1;
  for (const meta::Put& put : plan.commit->puts) {
    if (!is_shown_while_pending(put.key)) continue;
    HANSA_TRY(const auto before, view_.get(put.key));
    pending.records[put.key] = {put.key, put.value, before ? before->create : revision, revision,
                                before ? before->version + 1 : 1};
  }
  if (!entry) return {};
  ChangeRow row;
  row.key = plan.commit->puts.back().key;  // add_tag_history() is the last step of planning.
  for (const TagChange& change : entry->changes) {
    for (const oci::Tag& tag : change.tags) {
      pending.last_changes[{entry->scope, tag.text()}] = {.order_ms = row.order_ms(), .time_ms = entry->time_ms};
    }
  }
  return {};
}

}  // namespace hansa::catalog
