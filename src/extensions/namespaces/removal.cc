#include "extensions/namespaces/removal.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/io/wait.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/query/history.h"
#include "catalog/records/key_names.h"
#include "extensions/namespaces/repositories.h"
#include "extensions/policy/quotas.h"
#include "registry/auth/audited_change.h"

namespace hansa::namespaces {
namespace {

constexpr std::size_t leftovers_per_commit = 100;

Result<void> require_no_manifest(catalog::Snapshot& view, const oci::RepositoryName& repository) {
  HANSA_TRY(const auto state, view.repository_state(repository));
  if (!state || state->manifests == 0) return {};
  return make_error(ErrorCode::wrong_state, Subject::request,
                    "the namespace is not empty; " + repository.text() +
                        " has images, which `hansa namespaces delete " + std::string(auth::namespace_of(repository)) +
                        " --with-repositories` deletes too");
}

Result<void> require_no_manifests(catalog::Snapshot& view, const std::string& name) {
  std::string after;
  while (true) {
    HANSA_TRY(const auto page, repositories_in(view, name, after, leftovers_per_commit));
    for (const oci::RepositoryName& repository : page) HANSA_RETURN_IF_ERROR(require_no_manifest(view, repository));
    if (page.size() < leftovers_per_commit) return {};
    after = page.back().text();
  }
}

Result<catalog::Plan> plan_close(const catalog::Planning& planning, const Removal& removal) {
  HANSA_RETURN_IF_ERROR(require_namespace(planning.view, removal.name, removal.version));
  HANSA_RETURN_IF_ERROR(require_no_manifests(planning.view, removal.name));
  meta::Commit commit = catalog::empty_commit(planning);
  // The plan has a commit even if an earlier attempt has removed the marker, because that brings the view up to date.
  if (catalog::require_open(planning.view, removal.name, commit))
    commit.deletes.push_back(catalog::open_marker_key(removal.name));
  HANSA_RETURN_IF_ERROR(note_change(planning, removal.name, 0, commit));
  return catalog::plan_of(std::move(commit));
}

// Leaves `deleted_ms` at 0 if the namespace is to be removed at once.
Result<catalog::Plan> plan_mark_deleted(const catalog::Planning& planning, const Removal& removal,
                                        std::int64_t& deleted_ms) {
  HANSA_TRY(Namespace record, require_namespace(planning.view, removal.name, removal.version));
  deleted_ms = record.deleted_ms;
  if (record.is_deleted() || record.keep_content_ms == 0) return catalog::Plan{};
  HANSA_TRY(catalog::Plan plan, plan_close(planning, removal));
  meta::Commit& commit = *plan.commit;
  HANSA_RETURN_IF_ERROR(catalog::find_for_update<Namespace>(planning.view, keys::name_space(removal.name), commit));
  HANSA_TRY(auto pending, catalog::find_for_update<Pending>(planning.view, keys::pending(removal.name), commit));
  deleted_ms = record.deleted_ms = std::max<std::int64_t>(io::unix_ms(planning.wall), 1);
  catalog::put_record(commit, keys::name_space(removal.name), std::move(record));
  catalog::put_record(commit, keys::pending(removal.name), std::move(pending).value_or(Pending{}));
  catalog::add_activity(planning, {removal.author, "namespace_deleted", "", "namespace " + removal.name}, plan);
  return plan;
}

// Makes `commit` apply only while this version of the namespace is closed.
Result<void> require_closed(const Removal& removal, catalog::Snapshot& view, meta::Commit& commit) {
  HANSA_RETURN_IF_ERROR(require_namespace(view, removal.name, removal.version));
  HANSA_TRY(const meta::Revision open, view.mod_of(catalog::open_marker_key(removal.name)));
  if (open != 0)
    return make_error(ErrorCode::wrong_state, Subject::request, "the namespace was changed during its deletion");
  commit.compares.push_back({.key = catalog::open_marker_key(removal.name), .equals = 0});
  HANSA_RETURN_IF_ERROR(catalog::find_for_update<Namespace>(view, keys::name_space(removal.name), commit));
  return {};
}

// Deletes some blobs of a repository without manifests, as a client's DELETE would.
Result<void> draft_blob_deletions(const catalog::Planning& planning, const oci::RepositoryName& repository,
                                  catalog::Draft& draft) {
  HANSA_RETURN_IF_ERROR(require_no_manifest(planning.view, repository));
  HANSA_RETURN_IF_ERROR(catalog::add_delete_guards(planning, repository, draft));
  for (catalog::RecordScan pages(catalog::key_name::link + repository.text() + "@"); !pages.done();) {
    HANSA_TRY(const auto page, pages.next(planning.view));
    for (const meta::KeyValue& stored : page) {
      HANSA_TRY(catalog::LinkRecord link, catalog::decode<catalog::LinkRecord>(stored.value));
      if (link.gone) continue;
      link.gone = true;
      link.on.clear();
      draft.replace(stored.key, stored.mod, link);
      if (draft.writes() >= leftovers_per_commit) return {};
    }
  }
  return {};
}

Result<void> draft_removal(catalog::Snapshot& view, const std::string& key, catalog::Draft& draft) {
  HANSA_TRY(const meta::Revision mod, view.mod_of(key));
  draft.erase(key, mod);
  return {};
}

// Plans the next commit of a closed namespace. Sets `is_last` for the one that deletes it.
Result<catalog::Plan> plan_removal_step(const catalog::Planning& planning, const Removal& removal, bool& is_last) {
  is_last = false;
  catalog::Snapshot& view = planning.view;
  meta::Commit closed = catalog::empty_commit(planning);
  HANSA_RETURN_IF_ERROR(require_closed(removal, view, closed));
  catalog::Draft draft(planning.operation);
  for (const meta::Compare& compare : closed.compares) draft.same(compare.key, compare.equals);
  HANSA_TRY(const auto populated, repositories_in(view, removal.name, "", 1));
  if (!populated.empty()) {
    HANSA_RETURN_IF_ERROR(draft_blob_deletions(planning, populated[0], draft));
    return std::move(draft).plan();
  }
  HANSA_TRY(const auto described, described_in(view, removal.name, "", leftovers_per_commit));
  for (const auto& repository : described)
    HANSA_RETURN_IF_ERROR(draft_removal(view, keys::description(repository.text()), draft));
  if (!described.empty()) return std::move(draft).plan();
  HANSA_TRY(const auto robots, view.range(keys::robots_of(removal.name), "", max_robots));
  for (const meta::KeyValue& robot : robots) draft.erase(robot.key, robot.mod);
  HANSA_RETURN_IF_ERROR(draft_removal(view, policy::namespace_quota_guard(removal.name), draft));
  HANSA_RETURN_IF_ERROR(draft_removal(view, keys::pending(removal.name), draft));
  HANSA_RETURN_IF_ERROR(draft_removal(view, keys::robot_uses(removal.name), draft));
  draft.remove(keys::name_space(removal.name));
  catalog::Plan plan = std::move(draft).plan();
  HANSA_RETURN_IF_ERROR(note_change(planning, removal.name, -1, *plan.commit));
  // The entry belongs to no namespace, so that the owners of a later namespace of this name cannot read it.
  catalog::add_activity(planning, {removal.author, "namespace_deleted", "", "namespace " + removal.name, "permanently"},
                        plan);
  is_last = true;
  return plan;
}

io::Task<Result<void>> remove_closed(catalog::Catalog& catalog, history::Service* history, const Removal& removal) {
  // The namespace must be empty once more before its history is dropped, because a push may have been committed just
  // before the open marker was removed.
  catalog::Planner check = [&removal](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_RETURN_IF_ERROR(require_no_manifests(planning.view, removal.name));
    return catalog::Plan{};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(check), catalog::Weight::heavy));
  const history::Service::Fence fence = std::bind_front(require_closed, std::cref(removal));
  if (history != nullptr) HANSA_CO_RETURN_IF_ERROR(co_await history->forget(removal.name, fence));
  bool is_last = false;
  const catalog::Planner step = [&](const catalog::Planning& planning) {
    return plan_removal_step(planning, removal, is_last);
  };
  while (!is_last) {
    if ((co_await io::current_context()).cancelled()) co_return make_error(ErrorCode::cancelled, "cancelled");
    HANSA_CO_RETURN_IF_ERROR(co_await auth::audited_change(catalog.submit(step, catalog::Weight::heavy)));
  }
  co_return {};
}

}  // namespace

io::Task<Result<std::int64_t>> close_namespace(catalog::Catalog& catalog, history::Service* history, Removal removal) {
  std::int64_t deleted_ms = 0;
  if (!removal.purge && history != nullptr && history->settings().minimum_time > io::Duration::zero()) {
    catalog::Planner mark = [&](const catalog::Planning& planning) {
      return plan_mark_deleted(planning, removal, deleted_ms);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await auth::audited_change(catalog.submit(std::move(mark), catalog::Weight::heavy)));
  }
  if (deleted_ms == 0) HANSA_CO_RETURN_IF_ERROR(co_await remove_namespace(catalog, history, std::move(removal)));
  co_return deleted_ms;
}

io::Task<Result<void>> remove_namespace(catalog::Catalog& catalog, history::Service* history, Removal removal) {
  catalog::Planner close = [&removal](const catalog::Planning& planning) { return plan_close(planning, removal); };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.submit(std::move(close), catalog::Weight::heavy));
  const Result<void> removed = co_await remove_closed(catalog, history, removal);
  if (removed) co_return removed;
  Outcome outcome;
  catalog::Planner reopen = [&](const catalog::Planning& planning) {
    return plan_edit(planning, {.name = removal.name}, {}, outcome);
  };
  // A failure to reopen is ignored: the next edit reopens the namespace, and the refusal of a push says what to do.
  static_cast<void>(co_await auth::audited_change(catalog.submit(std::move(reopen))));
  co_return removed;
}

}  // namespace hansa::namespaces
