#include "extensions/accounts/housekeeping.h"

#include <set>
#include <string>
#include <utility>

#include "catalog/jobs/runner.h"
#include "extensions/accounts/account_edit.h"

namespace hansa::accounts {
namespace {

// A removal is final, so the GC clock must confirm the time that the wall clock claims to have passed (P10).
bool has_passed(catalog::Snapshot& view, const std::string& key, std::int64_t created_ms, std::int64_t end_ms,
                io::WallTime now) {
  if (io::unix_ms(now) < end_ms) return false;
  const auto stored = view.get(key);
  return stored && *stored != nullptr && view.measured_age((*stored)->create).value_or(0) >= end_ms - created_ms;
}

bool is_obsolete(catalog::Snapshot& view, const SessionRecord& session, io::WallTime now) {
  return has_passed(view, keys::session(session.id), session.created_ms, session.expires_ms, now);
}

bool is_obsolete(catalog::Snapshot& view, const ApiKeyRecord& key, io::WallTime now) {
  if (!key.expired_at(io::unix_ms(now))) return false;
  const std::int64_t end_ms = key.expires_ms + io::milliseconds_in(expired_key_retention);
  return has_passed(view, keys::api_key(key.id), key.created_ms, end_ms, now);
}

template <class Record>
io::Task<Result<void>> find_owners_of_obsolete(catalog::Catalog& catalog, std::set<std::string>& owners) {
  ListQuery query;
  do {
    HANSA_CO_TRY(const auto page, co_await list_records<Record>(catalog, query));
    const auto add_owners = [&](catalog::Snapshot& view) -> Result<void> {
      for (const Record& record : page.records) {
        if (is_obsolete(view, record, catalog.wall_time())) owners.insert(record.user);
      }
      return {};
    };
    HANSA_CO_RETURN_IF_ERROR(catalog.read(add_owners));
    query.after = page.next;
  } while (!query.after.empty());
  co_return {};
}

// The plan is safe without leadership, which only keeps the nodes from repeating each other's work.
Result<catalog::Plan> plan_remove_obsolete(const catalog::Planning& planning, const std::string& user) {
  HANSA_TRY(auto edit, AccountEdit::begin(planning, user));
  HANSA_TRY(const auto sessions, edit.sessions());
  HANSA_TRY(const auto api_keys, edit.api_keys());
  for (const SessionRecord& session : sessions) {
    if (is_obsolete(planning.view, session, planning.wall)) edit.remove(session);
  }
  std::size_t removed_keys = 0;
  for (const ApiKeyRecord& key : api_keys) {
    if (is_obsolete(planning.view, key, planning.wall) && ++removed_keys <= max_keys_per_edit) edit.remove(key);
  }
  return std::move(edit).finish();
}

}  // namespace

io::Task<void> Housekeeping::run() {
  return jobs::run(accounts_.catalog(), log_,
                   {.job = jobs::named("expire-credentials"),
                    .period = housekeeping_interval,
                    .failure = "failed to maintain sessions and keys"},
                   std::bind_front(&Housekeeping::run_once, this));
}

io::Task<Result<void>> Housekeeping::run_once(jobs::Round& round) {
  catalog::Catalog& catalog = accounts_.catalog();
  HANSA_CO_RETURN_IF_ERROR(co_await accounts_.key_usage().flush());
  std::set<std::string> owners;
  HANSA_CO_RETURN_IF_ERROR(co_await find_owners_of_obsolete<SessionRecord>(catalog, owners));
  HANSA_CO_RETURN_IF_ERROR(co_await find_owners_of_obsolete<ApiKeyRecord>(catalog, owners));
  HANSA_CO_TRY(const bool rotation_due, co_await accounts_.signing_keys().is_due());
  if (owners.empty() && !rotation_due) co_return {};

  round.resign_at_end();
  HANSA_CO_TRY(const auto leadership, co_await round.lead());
  if (!leadership) co_return {};
  HANSA_CO_TRY(const std::string new_key, co_await accounts_.signing_keys().rotate(Rotation::if_due));
  if (!new_key.empty()) audit_.record({.action = "signing_key_rotated", .object = new_key, .detail = "periodic"});
  for (const std::string& user : owners) {
    catalog::Planner planner = [&](const catalog::Planning& planning) { return plan_remove_obsolete(planning, user); };
    HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner), catalog::Weight::heavy));
  }
  co_return {};
}

}  // namespace hansa::accounts
