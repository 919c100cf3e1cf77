#include "extensions/history/manager.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "extensions/history/surplus.h"

namespace hansa::history {

using catalog::EntryKind;
using catalog::EntryRow;
using catalog::Snapshot;

Manager::Manager(catalog::Catalog& catalog, const Settings& settings)
    : catalog_(catalog),
      settings_(settings),
      rules_{.keeps_content = [this](Snapshot& view, const oci::RepositoryName& name) -> Result<bool> {
               HANSA_TRY(const io::Duration time, keep_time(view, name));
               return time > io::Duration::zero();
             },
             .max_kept = settings.max_kept_changes,
             .on_commit = std::bind_front(&Manager::audit, this)} {
  catalog_.set_history(&rules_);
}

Result<io::Duration> Manager::keep_time(Snapshot& view, const oci::RepositoryName& repository) const {
  const Owners* const owners = owners_;
  if (owners == nullptr) return settings_.keep_content_for;
  HANSA_TRY(const auto time, owners->keep_content_for(view, repository));
  return time.value_or(settings_.keep_content_for);
}

Result<bool> Manager::is_owner(Snapshot& view, const auth::Access& who, std::string_view scope) const {
  const Owners* const owners = owners_;
  if (owners == nullptr || scope.empty()) return false;
  return owners->manages(view, who, scope);
}

Result<void> Manager::check_restore_limit(Snapshot& view, const oci::RepositoryName& repository, bool is_owner) const {
  HANSA_TRY(const bool keeps, rules_.keeps_content(view, repository));
  if (!keeps) return {};
  return check_kept_limit(view, repository, rules_.max_kept * (is_owner ? owner_restore_factor : 1), !is_owner);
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

// A registry with nothing to do passes no barrier, which on a bucket would be a request.
io::Task<Result<void>> Manager::until_none(Select select, PlanFor plan_for) {
  for (bool current = false;; current = true) {
    auto query = [&]() -> Result<std::vector<std::string>> {
      HANSA_TRY(auto view, catalog_.snapshot());
      return select(view);
    };
    HANSA_CO_TRY(const auto keys, co_await io::blocking(io::Pool::metadata, std::move(query)));
    if (keys.empty()) co_return Result<void>{};
    if ((co_await io::current_context()).cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
    for (std::size_t at = 0; current && at < keys.size(); at += catalog::max_entries_per_commit) {
      const auto some = std::span(keys).subspan(at, std::min(catalog::max_entries_per_commit, keys.size() - at));
      catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_for(planning, some); };
      HANSA_CO_CHECK(co_await catalog_.submit(std::move(planner), catalog::Weight::heavy));
    }
    HANSA_CO_CHECK(co_await catalog_.barrier());
  }
}

// Advances `after` past the repositories that have no such hold.
Result<std::vector<std::string>> Manager::expired_holds(Snapshot& view, std::string& after) const {
  std::vector<std::string> keys;
  while (true) {
    HANSA_TRY(std::string repository, catalog::History(view).next_keeping_repository(after));
    if (repository.empty()) return keys;
    HANSA_TRY(const auto name, oci::RepositoryName::parse(repository));
    HANSA_TRY(const io::Duration time, keep_time(view, name));
    HANSA_TRY(auto rows, catalog::History(view).oldest_keeping(repository, catalog::max_entries_per_commit));
    for (EntryRow& row : rows) {
      HANSA_TRY(const std::int64_t age_ms, view.measured_age(row.create));
      if (age_ms < io::milliseconds_in(time)) break;
      keys.push_back(std::move(row.key));
    }
    if (!keys.empty()) return keys;
    after = std::move(repository);
  }
}

io::Task<Result<void>> Manager::trim() {
  std::string after;
  Select holds = [this, &after](Snapshot& view) { return expired_holds(view, after); };
  HANSA_CO_CHECK(co_await until_none(std::move(holds), catalog::plan_release_entries));
  // Each kind has its own limit, so that pushes cannot flush the record of who changed a member or a rule.
  for (const EntryKind kind : {EntryKind::tags, EntryKind::administrative}) {
    Select surplus = [this, kind](Snapshot& view) {
      return surplus_entries(view, kind, settings_, [&](const auto& name) { return keep_time(view, name); });
    };
    PlanFor drop = [](const catalog::Planning& planning, std::span<const std::string> keys) {
      return plan_drop_entries(planning, keys, catalog::Dropping::old_entries);
    };
    HANSA_CO_CHECK(co_await until_none(std::move(surplus), std::move(drop)));
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Manager::forget(std::string name_space) {
  if (name_space.empty()) co_return make_error(ErrorCode::invalid, "the name of the namespace is empty");
  HANSA_CO_CHECK(co_await catalog_.barrier());
  Select all = [&name_space](Snapshot& view) -> Result<std::vector<std::string>> {
    HANSA_TRY(auto rows, catalog::History(view).entries({.name_space = name_space}, catalog::max_entries_per_commit));
    std::vector<std::string> keys;
    for (EntryRow& row : rows) keys.push_back(std::move(row.key));
    return keys;
  };
  PlanFor drop = [](const catalog::Planning& planning, std::span<const std::string> keys) {
    return plan_drop_entries(planning, keys, catalog::Dropping::whole_history);
  };
  HANSA_CO_CHECK(co_await until_none(std::move(all), std::move(drop)));
  // The members of a later namespace of this name must not be able to bring the content back.
  Select unpurged = [&name_space](Snapshot& view) -> Result<std::vector<std::string>> {
    HANSA_TRY(const std::string repository, catalog::History(view).unpurged_repository(name_space));
    return std::vector<std::string>(repository.empty() ? 0 : 1, repository);
  };
  PlanFor purge = [](const catalog::Planning& planning, std::span<const std::string> names) -> Result<catalog::Plan> {
    HANSA_TRY(const auto name, oci::RepositoryName::parse(names.front()));
    return plan_purge(planning, name, nullptr);
  };
  co_return co_await until_none(std::move(unpurged), std::move(purge));
}

}  // namespace hansa::history
