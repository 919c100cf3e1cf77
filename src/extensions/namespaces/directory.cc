#include "extensions/namespaces/directory.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/io/wait.h"
#include "extensions/accounts/stored.h"
#include "extensions/namespaces/pending_members.h"
#include "registry/auth/audited_change.h"

namespace hansa::namespaces {
namespace {

using TableEntries = auth::NamespaceTable::Entries;

// A namespace that cannot be read stays closed to all but administrators.
std::shared_ptr<const auth::NamespaceRules> rules_in(const meta::KeyValue& stored, Logger& log) {
  const auto record = catalog::decode<Namespace>(stored.value);
  if (record) return compile(*record);
  log.error("failed to read a namespace", {{"key", stored.key}, {"error", record.error().message}});
  return std::make_shared<const auth::NamespaceRules>("", auth::Visibility::members);
}

Result<TableEntries> read_all_rules(catalog::Snapshot& view, CompiledNamespaces& compiled, Logger& log) {
  CompiledNamespaces earlier = std::exchange(compiled, {});
  TableEntries all;
  for (catalog::RecordScan pages(keys::namespace_prefix); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(view));
    for (const meta::KeyValue& stored : page) {
      const std::size_t hash = std::hash<std::string>{}(stored.value);
      CompiledNamespace& one = compiled[stored.key] = std::move(earlier[stored.key]);
      if (one.rules == nullptr || one.hash != hash) one = {hash, rules_in(stored, log)};
      all[stored.key.substr(keys::namespace_prefix.size())] = one.rules;
    }
  }
  return all;
}

Result<auth::TablePtr> table_of_view(catalog::Snapshot& view, const Index& index, const auth::TablePtr& old,
                                     CompiledNamespaces& compiled, Logger& log) {
  const auto first = old ? std::ranges::find(index.recent, old->version(), &Index::Change::after) : index.recent.end();
  if (first == index.recent.end()) {
    HANSA_TRY(const TableEntries all, read_all_rules(view, compiled, log));
    return auth::NamespaceTable().with(all, index.operation, index.serial);
  }
  TableEntries changes;
  for (const Index::Change& change : std::ranges::subrange(first, index.recent.end())) {
    HANSA_TRY(const auto stored, view.get(keys::name_space(change.name)));
    changes[change.name] = stored != nullptr ? rules_in(*stored, log) : nullptr;
  }
  return old->with(changes, index.operation, index.serial);
}

}  // namespace

auth::TablePtr Directory::known() const {
  const MutexLock lock(mutex_);
  return table_;
}

void Directory::publish(auth::TablePtr table) {
  const MutexLock lock(mutex_);
  table_.swap(table);
}

io::Task<Result<auth::TablePtr>> Directory::load(bool only_forward, std::string wanted) {
  HANSA_CO_TRY(const io::Semaphore::Permit permit, co_await loading_.take(max_wait_for_load));
  if (auth::TablePtr table = known(); table != nullptr && table->version() == wanted) co_return table;
  co_return co_await io::blocking(io::Pool::disk, [this, only_forward] { return load_now(only_forward); });
}

Result<auth::TablePtr> Directory::load_now(bool only_forward) {
  auth::TablePtr old = known();
  return catalog_.read([&](catalog::Snapshot& view) -> Result<auth::TablePtr> {
    HANSA_TRY(const auto index, catalog::find_record<Index>(view, index_key_));
    if (old && only_forward && (!index || index->serial <= old->serial())) return old;
    if (old && index && index->operation == old->version()) return old;
    auth::TablePtr table;
    if (index) {
      HANSA_TRY(table, table_of_view(view, *index, old, compiled_, log_));
    }
    publish(table);
    return table;
  });
}

io::Task<Result<auth::Namespaces::Current>> Directory::current(std::optional<auth::PassedBarrier> passed) {
  const io::Duration began = catalog_.boot_time().since_boot;
  registry::ReadPoint point{.barrier = passed.value_or(auth::PassedBarrier())};
  if (!passed) {
    HANSA_CO_TRY(point, co_await reader_.begin_unlimited(index_key_));
  }
  if (point.outage) {
    HANSA_CO_TRY(auth::TablePtr table, co_await during_outage(point));
    co_return Current{.table = std::move(table)};
  }
  HANSA_CO_TRY(const auto index, co_await reader_.read<Index>(point, index_key_));
  // Only a barrier of this call can start the time without checks. The request's own barrier began at an unknown time.
  if (index == nullptr && !passed) unused_until_ = began + unused_for;
  auth::TablePtr table = known();
  if (index != nullptr ? table == nullptr || table->version() != index->operation : table != nullptr) {
    auto loading = load(false, index != nullptr ? index->operation : "");  // The table may be newer than `index`.
    HANSA_CO_TRY(table, co_await catalog_.read(catalog::Freshness::monotonic, std::move(loading), index_key_));
  }
  co_return Current{.table = std::move(table), .barrier = point.passed()};
}

io::Task<Result<auth::TablePtr>> Directory::recent() {
  auth::TablePtr table = known();
  if (table != nullptr) {
    HANSA_CO_TRY(const auto index, co_await reader_.read_recent<Index>(index_key_));
    if (index == nullptr || index->serial <= table->serial()) co_return table;
  } else {
    const io::Duration began = catalog_.boot_time().since_boot;
    HANSA_CO_TRY(const bool in_use, catalog_.read(catalog::has_record, index_key_));
    if (!in_use) unused_in_view_until_ = began + unused_for;
    if (!in_use) co_return table;
  }
  co_return co_await load(true);
}

io::Task<Result<auth::TablePtr>> Directory::during_outage(const registry::ReadPoint& point) {
  const auto index = co_await reader_.read<Index>(point, index_key_);
  auth::TablePtr table = known();
  if (table == nullptr || (index && *index != nullptr && (*index)->serial > table->serial())) {
    HANSA_CO_TRY(table, co_await load(true));
  }
  if (table == nullptr && (!index || *index == nullptr)) {
    // If no namespace is known, the request goes on without any. Its own lookups limit how stale its answer may be, and
    // it should not wait for the store twice.
    unused_until_ = catalog_.boot_time().since_boot + unused_for;
    co_return table;
  }
  if (!index) co_return index.error();
  if (table == nullptr) table = std::make_shared<const auth::NamespaceTable>();
  if (*index == nullptr || (*index)->serial <= table->serial()) co_return table;
  // A peer has reported changes that the view lacks, so the changed records are read through the peers too.
  const Index& newest = **index;
  const std::uint64_t missing = newest.serial - table->serial();
  if (missing > newest.recent.size()) co_return *point.outage;
  TableEntries changes;
  for (std::size_t i = newest.recent.size() - missing; i < newest.recent.size(); ++i) {
    const std::string& name = newest.recent[i].name;
    HANSA_CO_TRY(const auto record, co_await reader_.read<Namespace>(point, keys::name_space(name)));
    changes[name] = record != nullptr ? compile(*record) : nullptr;
  }
  // The table gets a version that no Index has, so that the next barrier replaces all of it. Its records are not from
  // one revision.
  table = table->with(changes, "near " + newest.operation, newest.serial);
  publish(table);
  co_return table;
}

io::Task<Result<void>> Directory::bind_each(const auth::Login& login, const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    std::optional<Change> bound;
    catalog::Planner planner = [&](const catalog::Planning& planning) {
      return plan_bind_member(planning, name, login, bound);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await auth::audited_change(catalog_.submit(std::move(planner))));
    if (!bound) continue;
    audit_.record({.action = bound->action,
                   .user = login.identity.user,
                   .method = login.identity.method,
                   .object = name,
                   .detail = bound->line()});
  }
  co_return {};
}

io::Task<bool> Directory::bind_pending(const auth::Login& login, std::vector<std::string> names) {
  if (catalog_.boot_time().since_boot < binds_from_.load()) co_return false;
  const Result<void> done = co_await io::with_deadline(max_wait_for_pending_roles, bind_each(login, names));
  if (done || done.error().code == ErrorCode::cancelled) co_return done.has_value();
  binds_from_ = catalog_.boot_time().since_boot + pending_roles_backoff;
  log_.info("failed to give a pending member its role",
            {{"user", login.identity.user}, {"error", done.error().message}});
  co_return false;
}

io::Task<Result<void>> Directory::announce() {
  bool is_first = false;
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    meta::Commit commit = catalog::empty_commit(planning);
    HANSA_TRY(const auto index, catalog::find_for_update<Index>(planning.view, index_key_, commit));
    is_first = !index || index->serial == 0;
    if (!index) catalog::put_record(commit, index_key_, Index{});
    return catalog::plan_of(std::move(commit));
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(planner)));
  if (is_first) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(wait_for_first_namespace));
  co_return {};
}

}  // namespace hansa::namespaces
