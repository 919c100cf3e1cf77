#include "extensions/sites/state/plans.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "base/mutant.h"
#include "extensions/sites/state/guard.h"
#include "extensions/sites/state/local_records.h"

namespace hansa::sites {
namespace {

Result<Pairing> require_pairing(AccessEdit& edit) {
  HANSA_TRY(auto pairing, edit.pairing());
  if (!pairing) return not_paired();
  return *std::move(pairing);
}

Result<void> take_revocations(AccessEdit& edit, const Entry& own, const std::vector<Revocation>& revocations) {
  const Entry merged = with_revocations(own, revocations);
  HANSA_RETURN_IF_ERROR(edit.put_entry(merged));
  if (merged.effective() == own.effective()) return {};
  if (merged.has_unfounded_grant()) HANSA_RETURN_IF_ERROR(edit.set_mark(discarded_prefix, own.key, true));
  return write_local_records(edit, own, merged);
}

// Returns true if more is lost with the value of `own` than a revocation, which lasts, or the time of a login.
bool loses_change(const Entry& own, const Entry& merged) {
  Json lost = own.effective();
  Json kept = merged.effective();
  if (descends_from(merged, own) || lost.is_null()) return false;
  if (own.kind() == Shared::identity || kept.is_null()) return !lost_grants(own.kind(), lost, kept).empty();
  lost.erase("loginStamp");
  kept.erase("loginStamp");
  return lost != kept;
}

Result<void> take_value(AccessEdit& edit, const Term& term, const Entry& own, const Entry& sent) {
  if (shows_roll_back(sent, own, term))
    return make_error(ErrorCode::wrong_state, "the primary sent an older state than it had sent before");
  if (mutant(Mutant::site_ignores_later_grant) && !own.versions.empty())
    return take_revocations(edit, own, sent.revocations);
  const Entry merged = with_revocations(sent, own.revocations);
  if (merged.versions != own.versions || merged.value != own.value)
    HANSA_RETURN_IF_ERROR(edit.set_mark(discarded_prefix, own.key, loses_change(own, merged)));
  HANSA_RETURN_IF_ERROR(edit.put_entry(merged));
  const Result<void> written = write_local_records(edit, own, merged);
  if (written || written.error().code != ErrorCode::wrong_state || own.kind() != Shared::name_space ||
      own.effective().is_null() || descends_from(merged, own)) {
    return written;
  }
  // Two primaries have each created this namespace, and the one here has content. It must close, because the robots of
  // the other arrive, and because a secondary can remove only a closed one. The next round reports the error.
  Entry closed = merged;
  closed.value = nullptr;
  closed.versions.clear();
  closed.grantors.clear();
  HANSA_RETURN_IF_ERROR(edit.put_entry(closed));
  return write_local_records(edit, own, closed);
}

// Stops before the commit is full, and sets `done` to the number of keys that it covers.
Result<catalog::Plan> plan_step(const catalog::Planning& planning, KeyStep step, std::span<const std::string> keys,
                                std::size_t& done) {
  for (done = std::min(keys.size(), entries_per_commit);; done /= 2) {
    AccessEdit edit(planning);
    HANSA_TRY(const Pairing pairing, require_pairing(edit));
    for (const std::string& key : keys.first(done)) HANSA_RETURN_IF_ERROR(step(edit, pairing, key));
    HANSA_TRY(catalog::Plan plan, edit.finish());
    if (done == 1 || !plan.commit || meta::check_limits(*plan.commit)) return plan;
  }
}

}  // namespace

Error not_paired() {
  return make_error(ErrorCode::wrong_state, Subject::request, "this site is not paired; see `hansa sites --help`");
}

io::Task<Result<void>> change_pairing(catalog::Catalog& catalog, std::function<Result<void>(Pairing&)> change) {
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    AccessEdit edit(planning);
    HANSA_TRY(Pairing pairing, require_pairing(edit));
    HANSA_RETURN_IF_ERROR(change(pairing));
    HANSA_RETURN_IF_ERROR(edit.put_pairing(pairing));
    return edit.finish();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(planner)));
  co_return {};
}

Result<catalog::Plan> plan_merge(const catalog::Planning& planning, const Sender& sender,
                                 std::span<const Entry> entries) {
  AccessEdit edit(planning);
  HANSA_TRY(Pairing pairing, require_pairing(edit));
  const Group& group = pairing.group;
  const auto member = std::ranges::find(group.members, sender.public_key, &Member::public_key);
  if (member == group.members.end()) return not_paired();
  const bool takes_values =
      sender.is_primary && sender.term == group.term.id && member->name == group.term.primary && group.rivals.empty();
  for (const Entry& sent : entries) {
    HANSA_TRY(const Entry own, edit.entry(sent.key));
    if (pairing.is_primary() && shows_roll_back(own, sent, group.term)) {
      pairing.self.rolled_back = true;
      HANSA_RETURN_IF_ERROR(edit.put_pairing(pairing));
    }
    if (takes_values) {
      HANSA_RETURN_IF_ERROR(take_value(edit, group.term, own, sent));
    } else if (pairing.is_primary() || !sent.revocations.empty()) {
      // For a record that the primary lacks, this stores an entry without a value, which removes it at the secondaries.
      HANSA_RETURN_IF_ERROR(take_revocations(edit, own, sent.revocations));
    }
  }
  return edit.finish();
}

Result<void> adopt_record(AccessEdit& edit, const Pairing& pairing, const std::string& key) {
  HANSA_TRY(const bool has_entry, edit.has_mark(entry_prefix, key));
  if (has_entry || !pairing.is_primary()) return {};
  HANSA_TRY(Entry entry, edit.entry(key));
  HANSA_TRY(const Json stored, edit.get(key));
  entry.value = shared_part(entry.kind(), stored);
  if (entry.value.is_null()) return {};
  HANSA_RETURN_IF_ERROR(check_shared_size(key, entry.value));
  return edit.put_entry(with_change(entry, entry.value, pairing.group.term, edit.now_ms()));
}

Result<void> rewrite_record(AccessEdit& edit, const Pairing& pairing, const std::string& key) {
  if (pairing.has_copy() || shared_kind_of(key) == Shared::identity) return {};
  HANSA_TRY(const Entry entry, edit.entry(key));
  if (entry.versions.empty()) HANSA_RETURN_IF_ERROR(edit.set_mark(discarded_prefix, key, true));
  return write_local_records(edit, entry, entry);
}

Result<void> revoke_unfounded(AccessEdit& edit, const Pairing& /*pairing*/, const std::string& key) {
  HANSA_TRY(const Entry entry, edit.entry(key));
  Entry revoked = entry;
  for (const std::string& authority_key : entry.authorities()) {
    HANSA_TRY(const Entry authority, read_entry(edit.planning().view, authority_key));
    revoked = with_revocations(std::move(revoked), consequences(entry, authority));
  }
  if (revoked.revocations == entry.revocations) return {};
  return take_revocations(edit, entry, revoked.revocations);
}

io::Task<Result<bool>> run_step(catalog::Catalog& catalog, KeyStep step, std::span<const std::string> keys) {
  bool changed = false;
  std::size_t done = 0;
  const catalog::Planner planner = [&](const catalog::Planning& planning) {
    return plan_step(planning, step, keys, done);
  };
  for (; !keys.empty(); keys = keys.subspan(done)) {
    if ((co_await io::current_context()).cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
    HANSA_CO_TRY(const auto submitted, co_await catalog.submit(planner, catalog::Weight::heavy));
    changed = changed || submitted.changed;
  }
  co_return changed;
}

io::Task<Result<bool>> run_step_on_all(catalog::Catalog& catalog, KeyStep step) {
  bool changed = false;
  for (const std::string_view prefix : catalog::shared_prefixes()) {
    for (catalog::RecordScan scan(prefix); !scan.done();) {
      auto read = [&scan](catalog::Snapshot& view) { return scan.next(view); };
      HANSA_CO_TRY(const auto page, co_await catalog.read_view(io::Pool::metadata, std::move(read)));
      std::vector<std::string> keys;
      for (const meta::KeyValue& stored : page) keys.push_back(stored.key);
      HANSA_CO_TRY(const bool changes_page, co_await run_step(catalog, step, keys));
      changed = changed || changes_page;
    }
  }
  co_return changed;
}

Result<catalog::Plan> plan_local_disable(const catalog::Planning& planning, const std::string& key, bool disabled,
                                         bool is_external) {
  AccessEdit edit(planning);
  HANSA_RETURN_IF_ERROR(require_pairing(edit));
  HANSA_TRY(const Entry entry, edit.entry(key));
  HANSA_TRY(const bool is_disabled, edit.has_mark(disabled_prefix, key));
  if (!is_disabled && !is_external && entry.effective().is_null())
    return make_error(ErrorCode::not_found, Subject::request, "there is no " + label_of(key));
  if (is_disabled == disabled) return catalog::Plan{};
  HANSA_RETURN_IF_ERROR(edit.set_mark(disabled_prefix, key, disabled));
  HANSA_RETURN_IF_ERROR(write_local_records(edit, entry, entry));
  return edit.finish();
}

}  // namespace hansa::sites
