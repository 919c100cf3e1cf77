#include "extensions/history/admission.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "catalog/query/history.h"
#include "catalog/query/holds.h"
#include "catalog/query/usage.h"
#include "extensions/history/limits.h"
#include "registry/hooks.h"

namespace hansa::history {
namespace {

// Returns the changes that a group keeps within `minimum`. A result below `limit` may be too high.
Result<std::uint64_t> recent_changes(catalog::Snapshot& view, std::string_view group, io::Duration minimum,
                                     std::uint64_t limit) {
  HANSA_TRY(const std::uint64_t all, catalog::History(view).kept_weight(group));
  if (all < limit) return all;
  HANSA_TRY(const catalog::Revision since, catalog::Holds(view).first_within(minimum));
  HANSA_TRY(const auto older, catalog::Holds(view).oldest(group, since, all - limit + 1));
  return all - older.weight;
}

std::string explain_refusal(const oci::RepositoryName& name, Refused refused, const char* what, const char* setting) {
  return fmt::format(
      "the history of namespace {0} keeps too many {1} within its minimum time, {2}; wait until some are older, or ask "
      "an administrator to run `hansa history purge --namespace {0}` or to raise {3}",
      catalog::history_group_of(name.text()), what,
      refused == Refused::group ? "so all its repositories are refused"
                                : "and repository " + name.text() + " keeps the most",
      setting);
}

Error too_many_changes(const oci::RepositoryName& name, Refused refused, std::uint64_t changes, std::uint64_t limit) {
  return make_error(
      ErrorCode::too_many, Subject::repository,
      fmt::format("{} (current {}, limit {})",
                  explain_refusal(name, refused, "changes", "extensions.history.maxKeptChanges"), changes, limit));
}

}  // namespace

Result<void> Admission::check_changes(catalog::Snapshot& view, const oci::RepositoryName& name,
                                      const Terms& terms) const {
  const std::string_view group = catalog::history_group_of(name.text());
  const std::uint64_t shared_limit = percent_of(settings_.max_kept_changes, 100 * groups_at_kept_limit);
  HANSA_TRY(const std::uint64_t shared, recent_changes(view, "", settings_.minimum_time, shared_limit));
  // A full registry lowers the limit but not to 0, so that other groups cannot stop one that keeps little.
  const std::uint64_t limit = shared < shared_limit
                                  ? settings_.max_kept_changes
                                  : std::max<std::uint64_t>(settings_.max_kept_changes / full_registry_divisor, 1);
  HANSA_TRY(const std::uint64_t own, recent_changes(view, group, settings_.minimum_of(terms.keep_for), limit));
  if (own < limit) return {};
  HANSA_TRY(const auto shares, catalog::Holds(view).repositories_of(group));
  const Refused refused = refusal_of(name.text(), own, limit, shares);
  if (refused == Refused::nothing) return {};
  Error error = too_many_changes(name, refused, own, limit);
  if (shared >= shared_limit)
    error.message += "; the limit is reduced because the history of the whole registry is full";
  return error;
}

Result<void> Admission::check_owner_changes(catalog::Snapshot& view, const oci::RepositoryName& name,
                                            const Terms& terms) const {
  const std::uint64_t limit = percent_of(settings_.max_kept_changes, 100 * owner_restore_factor);
  HANSA_TRY(const std::uint64_t own,
            recent_changes(view, catalog::history_group_of(name.text()), settings_.minimum_of(terms.keep_for), limit));
  if (own < limit) return {};
  return make_error(ErrorCode::too_many, Subject::repository,
                    fmt::format("the history keeps {} recent changes, and an owner may restore only below {}; ask an "
                                "administrator to run this restore",
                                own, limit));
}

Result<void> Admission::check_bytes(catalog::Snapshot& view, const oci::RepositoryName& name,
                                    const Terms& terms) const {
  if (terms.quota == 0) return {};
  const std::string group(catalog::history_group_of(name.text()));
  HANSA_TRY(const std::uint64_t kept, catalog::Usage(view).kept_by(group));
  const std::uint64_t limit = kept_bytes_limit(terms.quota);
  const auto counted = [&](std::uint64_t bytes) { return bytes - std::min(bytes, terms.exempt_bytes); };
  if (counted(kept) < limit) {
    // The measurement is dropped, because the group may return to the same size with different shares.
    measured_.drop(group);
    return {};
  }
  HANSA_TRY(const catalog::Revision since, catalog::Holds(view).first_within(settings_.minimum_of(terms.keep_for)));
  HANSA_TRY(const auto recent, recent_bytes(view, group, since, kept));
  HANSA_TRY(const auto older, catalog::Holds(view).oldest(group, since, 1));
  const bool all_recent = older.keys.empty() || mutant(Mutant::history_never_gives_way);
  const std::uint64_t bytes = counted(all_recent ? kept : std::min(kept, recent->total));
  const Refused refused = refusal_of(name.text(), bytes, limit, recent->by_repository);
  if (refused == Refused::nothing) return {};
  return registry::quota_refusal(explain_refusal(name, refused, "bytes", "the quota"),
                                 {.current = bytes, .projected = bytes, .limit = limit});
}

// Reuses the last measurement until the history shrinks, ages or grows noticeably. A measurement reads every hold, and
// clients repeat a refused push.
Result<std::shared_ptr<const Admission::RecentBytes>> Admission::recent_bytes(catalog::Snapshot& view,
                                                                              const std::string& group,
                                                                              catalog::Revision since,
                                                                              std::uint64_t kept) const {
  auto known = measured_.find(group);
  if (known && known->since == since && kept >= known->kept && kept - known->kept <= kept / remeasure_divisor)
    return known;
  catalog::Holds holds(view);
  RecentBytes recent{.since = since, .kept = kept};
  HANSA_TRY(recent.by_repository, holds.repositories_of(group));
  catalog::CountedContent counted;
  for (auto& [repository, share] : recent.by_repository) {
    HANSA_TRY(const auto name, oci::RepositoryName::parse(repository));
    const auto count = [&](const catalog::Hold& hold) {
      return hold.create >= since ? holds.count_image(name, hold.digest, counted) : Result<void>();
    };
    HANSA_RETURN_IF_ERROR(holds.visit(name, count));
    share = counted.bytes - std::exchange(recent.total, counted.bytes);
  }
  known = std::make_shared<const RecentBytes>(std::move(recent));
  measured_.put(group, known, 1 + known->by_repository.size());
  return known;
}

}  // namespace hansa::history
