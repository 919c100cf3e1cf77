#include "extensions/history/manager.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "base/mutant.h"
#include "extensions/history/surplus.h"

namespace hansa::history {

using catalog::EntryKind;
using catalog::EntryRow;
using catalog::Snapshot;

namespace {

// Returns the oldest entries with holds of a group that have reached the age `time`, up to about this weight.
Result<std::vector<std::string>> entries_older_than(Snapshot& view, std::string_view group, io::Duration time,
                                                    std::uint64_t weight) {
  HANSA_TRY(auto oldest, catalog::Holds(view).oldest(group, catalog::after_all_revisions, weight));
  std::vector<std::string> keys;
  for (std::string& key : oldest.keys) {
    HANSA_TRY(const auto entry, view.get(key));
    if (!entry) return make_error(ErrorCode::corrupt, "the view lists the entry " + key + ", which has no record");
    HANSA_TRY(const std::int64_t age_ms, view.measured_age(entry->create));
    if (age_ms < io::milliseconds_in(time)) break;
    keys.push_back(std::move(key));
  }
  return keys;
}

// Returns a repository of the namespace with unpurged tombstones, or empty text if there is none. The search begins at
// `current`, so that finished repositories are not read again for each commit, and then wraps around.
Result<std::string> next_to_purge(Snapshot& view, std::string_view name_space, const std::string& current) {
  catalog::History history(view);
  if (!current.empty()) {
    HANSA_TRY(const auto name, oci::RepositoryName::parse(current));
    HANSA_TRY(const auto left, history.unpurged_tombstones(name, 1));
    if (!left.empty()) return current;
    HANSA_TRY(std::string next, history.unpurged_repository(name_space, current));
    if (!next.empty()) return next;
  }
  return history.unpurged_repository(name_space);
}

}  // namespace

Manager::Manager(catalog::Catalog& catalog, const Settings& settings)
    : catalog_(catalog),
      settings_(settings),
      rules_{.keeps_content = [this](Snapshot& view, const oci::RepositoryName& name) -> Result<bool> {
               HANSA_TRY(const io::Duration time, keep_time(view, name));
               return time > io::Duration::zero();
             },
             .admit = std::bind_front(&Manager::admit, this),
             .on_commit = std::bind_front(&Manager::audit, this)} {
  catalog_.set_history(&rules_);
}

Result<Terms> Manager::terms_of(Snapshot& view, std::string_view scope) const {
  const Terms configured{.keep_for = settings_.keep_content_for};
  const Owners* const owners = owners_;
  if (owners == nullptr) return configured;
  HANSA_TRY(const auto terms, owners->terms_of(view, catalog::history_group_of(scope)));
  return terms.value_or(configured);
}

Result<io::Duration> Manager::keep_time(Snapshot& view, const oci::RepositoryName& repository) const {
  HANSA_TRY(const Terms terms, terms_of(view, repository.text()));
  return terms.keep_for;
}

Result<void> Manager::admit(Snapshot& view, const oci::RepositoryName& repository, bool adds_manifest) const {
  HANSA_TRY(const std::uint64_t kept, catalog::History(view).kept_weight(catalog::history_group_of(repository.text())));
  if (kept == 0) return {};
  HANSA_TRY(const Terms terms, terms_of(view, repository.text()));
  if (settings_.minimum_of(terms.keep_for) <= io::Duration::zero()) return {};
  HANSA_RETURN_IF_ERROR(admission_.check_changes(view, repository, terms));
  return adds_manifest ? admission_.check_bytes(view, repository, terms) : Result<void>();
}

Result<std::vector<std::string>> Manager::warnings_of(Snapshot& view, const std::string& name_space) const {
  HANSA_TRY(const Terms terms, terms_of(view, name_space));
  HANSA_TRY(const auto near, near_limits_of(view, name_space, terms, settings_));
  std::vector<std::string> warnings;
  for (const LimitUse& use : near) {
    warnings.push_back(use.describe() +
                       "; at the limit, the oldest images can no longer be restored, and pushes are refused if all are "
                       "within the minimum time");
  }
  return warnings;
}

Result<bool> Manager::is_owner(Snapshot& view, const auth::Access& who, std::string_view scope) const {
  const Owners* const owners = owners_;
  if (owners == nullptr || scope.empty()) return false;
  return owners->manages(view, who, scope);
}

Result<void> Manager::check_restore_limit(Snapshot& view, const oci::RepositoryName& repository, bool is_owner) const {
  if (!is_owner) return admit(view, repository, false);
  HANSA_TRY(const Terms terms, terms_of(view, repository.text()));
  return admission_.check_owner_changes(view, repository, terms);
}

void Manager::audit(const catalog::ActivityRecord& entry) const {
  Logger* const log = audit_;
  if (log == nullptr) return;
  for (const catalog::TagChange& change : entry.changes) {
    const auto write = [&](std::string_view tag) {
      log->info("tag audit", {{"action", entry.action},
                              {"subject", entry.author.user},
                              {"method", entry.author.method},
                              {"credential", entry.author.credential},
                              {"repository", entry.scope},
                              {"tag", tag},
                              {"from", change.from ? change.from->text() : ""},
                              {"to", change.to ? change.to->text() : ""}});
    };
    for (const oci::Tag& tag : change.tags) write(tag.text());
    if (change.tags.empty()) write("");
  }
}

// Commits `plan_for` for the keys that `select` returns, until it returns none. The first selection may be stale and
// only decides whether there is work. An idle registry therefore passes no barrier, which costs a request on a bucket.
io::Task<Result<void>> Manager::commit_until_none_selected(Select select, PlanFor plan_for) {
  for (bool current = false;; current = true) {
    HANSA_CO_TRY(const auto keys, co_await catalog_.read(catalog::Freshness::local, io::Pool::metadata, select));
    if (keys.empty()) co_return {};
    if ((co_await io::current_context()).cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
    for (std::size_t at = 0; current && at < keys.size(); at += catalog::max_entries_per_commit) {
      const auto some = std::span(keys).subspan(at, std::min(catalog::max_entries_per_commit, keys.size() - at));
      catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_for(planning, some); };
      HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner), catalog::Weight::heavy));
    }
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  }
}

// Returns the entries with expired holds of the first group after `after` that has any. Advances `after` past the
// groups that have none. All repositories of a group keep content for the same time, so its oldest entry decides.
Result<std::vector<std::string>> Manager::expired_holds(Snapshot& view, std::string& after) const {
  while (true) {
    HANSA_TRY(std::string group, catalog::Holds(view).next_group(after));
    if (group.empty()) return std::vector<std::string>();
    HANSA_TRY(const Terms terms, terms_of(view, group));
    HANSA_TRY(const auto oldest, entries_older_than(view, group, terms.keep_for, 1));
    if (!oldest.empty()) return entries_older_than(view, group, terms.keep_for, catalog::max_entries_per_commit);
    after = std::move(group);
  }
}

Result<std::vector<LimitUse>> Manager::near_limits(Snapshot& view, const Shortage& shortage) const {
  HANSA_TRY(const auto groups, catalog::Holds(view).groups());
  std::vector<LimitUse> all;
  for (const auto& [group, weight] : groups) {
    HANSA_TRY(const Terms terms, terms_of(view, group));
    HANSA_TRY(const auto near, near_limits_of(view, group, terms, settings_));
    all.insert(all.end(), near.begin(), near.end());
  }
  // These come last, so that a group above its own limit loses holds before the others do.
  HANSA_TRY(const auto shared, near_shared_limits(view, settings_, shortage));
  all.insert(all.end(), shared.begin(), shared.end());
  return all;
}

void Manager::warn_once(const std::vector<LimitUse>& near) {
  Logger* const log = log_;
  const MutexLock lock(mutex_);
  const auto before = std::exchange(warned_, {});
  for (const LimitUse& use : near) {
    warned_.emplace(use.group, use.kind);
    if (log != nullptr && !before.contains({use.group, use.kind})) {
      log->warn("the history is near a limit, at which its oldest images are removed", {{"reason", use.describe()}});
    }
  }
}

io::Task<Result<void>> Manager::shorten(const LimitUse& reached) {
  for (bool first = true;; first = false) {
    std::uint64_t count = 0;
    catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(const auto keys, entries_to_end(planning.view, reached, settings_));
      count = keys.size();
      return plan_shortening(planning, reached, keys, first);
    };
    HANSA_CO_TRY(const catalog::Submitted done, co_await catalog_.submit(std::move(planner), catalog::Weight::heavy));
    if (!done.changed) co_return {};
    ended_early_ += count;
    if (Logger* const log = log_; log != nullptr && first) {
      log->warn("removed the oldest images from the history before their time", {{"reason", reached.describe()}});
    }
    if ((co_await io::current_context()).cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  }
}

io::Task<Result<void>> Manager::shorten_at_limits(Shortage shortage) {
  const auto find = [&](Snapshot& view) { return near_limits(view, shortage); };
  HANSA_CO_TRY(auto near, co_await catalog_.read(catalog::Freshness::local, io::Pool::metadata, find));
  warn_once(near);
  if (std::ranges::none_of(near, &LimitUse::is_reached) || mutant(Mutant::history_never_gives_way)) co_return {};
  // The limits are read again from a current view, because another node may have raised the quota.
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  HANSA_CO_TRY(near, co_await catalog_.read(catalog::Freshness::local, io::Pool::metadata, find));
  for (const LimitUse& use : near) {
    if (use.is_reached()) HANSA_CO_RETURN_IF_ERROR(co_await shorten(use));
  }
  co_return {};
}

io::Task<Result<void>> Manager::trim(Shortage shortage) {
  std::string after;
  Select holds = [this, &after](Snapshot& view) { return expired_holds(view, after); };
  HANSA_CO_RETURN_IF_ERROR(co_await commit_until_none_selected(std::move(holds), catalog::plan_release_entries));
  HANSA_CO_RETURN_IF_ERROR(co_await shorten_at_limits(shortage));
  // Each kind has its own limit, so that pushes cannot flush the record of who changed a member or a rule.
  for (const EntryKind kind : {EntryKind::tags, EntryKind::administrative}) {
    // The search for surplus entries reads all of them, so it runs less often the more there are.
    auto& pause = trims_until_search_.at(std::to_underlying(kind));
    if (pause-- > 0 && !shortage.metadata) continue;
    Select surplus = [this, kind](Snapshot& view) {
      return surplus_entries(view, kind, settings_, [&](const auto& name) { return keep_time(view, name); });
    };
    PlanFor drop = [](const catalog::Planning& planning, std::span<const std::string> keys) {
      return plan_drop_entries(planning, keys, catalog::Dropping::old_entries);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await commit_until_none_selected(std::move(surplus), std::move(drop)));
    const auto weigh = [kind](Snapshot& view) { return catalog::History(view).total_weight(kind); };
    HANSA_CO_TRY(const std::uint64_t weight,
                 co_await catalog_.read(catalog::Freshness::local, io::Pool::metadata, weigh));
    pause = static_cast<std::int64_t>(weight / settings_.searched_changes_per_trim);
  }
  co_return {};
}

io::Task<Result<void>> Manager::forget(std::string name_space, Fence fence) {
  if (name_space.empty()) co_return make_error(ErrorCode::invalid, "the name of the namespace is empty");
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
  const auto fenced = [&fence](const catalog::Planning& planning, Result<catalog::Plan> plan) -> Result<catalog::Plan> {
    if (plan && plan->commit) HANSA_RETURN_IF_ERROR(fence(planning.view, *plan->commit));
    return plan;
  };
  // Each selection begins where the last one found its first entry, so that the entries of other namespaces are not
  // read again for each commit. A last search from the start finds what was added meanwhile.
  catalog::ActivityFilter filter{.name_space = name_space};
  Select all = [&filter](Snapshot& view) -> Result<std::vector<std::string>> {
    HANSA_TRY(auto rows, catalog::History(view).entries(filter, catalog::max_entries_per_commit));
    if (rows.empty() && !std::exchange(filter.before_key, {}).empty()) {
      HANSA_TRY(rows, catalog::History(view).entries(filter, catalog::max_entries_per_commit));
    }
    if (!rows.empty()) filter.before_key = rows.front().key + "0";  // The bound is exclusive.
    std::vector<std::string> keys;
    for (EntryRow& row : rows) keys.push_back(std::move(row.key));
    return keys;
  };
  PlanFor drop = [&](const catalog::Planning& planning, std::span<const std::string> keys) {
    return fenced(planning, plan_drop_entries(planning, keys, catalog::Dropping::whole_history));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await commit_until_none_selected(std::move(all), std::move(drop)));
  // All tombstones are marked as purged too, so that a later namespace of this name cannot restore the content.
  std::string repository;
  Select unpurged = [&name_space, &repository](Snapshot& view) -> Result<std::vector<std::string>> {
    HANSA_TRY(repository, next_to_purge(view, name_space, repository));
    return std::vector<std::string>(repository.empty() ? 0 : 1, repository);
  };
  PlanFor purge = [&](const catalog::Planning& planning, std::span<const std::string> names) -> Result<catalog::Plan> {
    HANSA_TRY(const auto name, oci::RepositoryName::parse(names.front()));
    return fenced(planning, plan_purge(planning, name, nullptr));
  };
  co_return co_await commit_until_none_selected(std::move(unpurged), std::move(purge));
}

}  // namespace hansa::history
