#include "extensions/namespaces/removal.h"

#include <utility>

#include "base/io/wait.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/plan/plan_parts.h"
#include "extensions/accounts/stored.h"
#include "extensions/namespaces/repositories.h"
#include "extensions/policy/quotas.h"

namespace hansa::namespaces {
namespace {

constexpr std::size_t leftovers_per_commit = 100;

Result<void> require_no_manifest(catalog::Snapshot& view, const oci::RepositoryName& repository) {
  HANSA_TRY(const auto state, view.repository_state(repository));
  if (!state || state->manifests == 0) return {};
  return make_error(ErrorCode::exists, Subject::request,
                    "the namespace is not empty; first delete all manifests of " + repository.text() +
                        " and of its other repositories, also the untagged ones");
}

Result<void> require_no_manifests(catalog::Snapshot& view, const std::string& name) {
  std::string after;
  while (true) {
    HANSA_TRY(const auto page, repositories_in(view, name, after, leftovers_per_commit));
    for (const oci::RepositoryName& repository : page) HANSA_CHECK(require_no_manifest(view, repository));
    if (page.size() < leftovers_per_commit) return {};
    after = page.back().text();
  }
}

Result<catalog::Plan> plan_close(const catalog::Planning& planning, const Removal& removal) {
  HANSA_CHECK(require_namespace(planning.view, removal.name, removal.version));
  HANSA_CHECK(require_no_manifests(planning.view, removal.name));
  meta::Commit commit = accounts::empty_commit(planning);
  // If an earlier attempt has closed it, the commit still brings the view up to date.
  if (catalog::require_open(planning.view, removal.name, commit))
    commit.deletes.push_back(catalog::open_marker_key(removal.name));
  HANSA_CHECK(note_change(planning, removal.name, 0, commit));
  return accounts::plan_of(std::move(commit));
}

// Deletes some blobs of a repository without manifests, as a client's DELETE would.
Result<void> draft_blob_deletions(const catalog::Planning& planning, const oci::RepositoryName& repository,
                                  catalog::Draft& draft) {
  HANSA_CHECK(require_no_manifest(planning.view, repository));
  HANSA_CHECK(catalog::add_delete_guards(planning, repository, draft));
  const std::string prefix = "link/" + repository.text() + "@";
  std::string after;
  while (true) {
    HANSA_TRY(const auto page, planning.view.range(prefix, after, leftovers_per_commit));
    for (const meta::KeyValue& stored : page) {
      HANSA_TRY(catalog::LinkRecord link, catalog::decode_link(stored.value));
      if (link.gone) continue;
      link.operation = planning.operation;
      link.gone = true;
      link.on.clear();
      draft.same(stored.key, stored.mod).put(stored.key, catalog::encode(link));
      if (draft.writes() >= leftovers_per_commit) return {};
    }
    if (page.size() < leftovers_per_commit) return {};
    after = page.back().key;
  }
}

Result<void> draft_removal(catalog::Snapshot& view, const std::string& key, catalog::Draft& draft) {
  HANSA_TRY(const meta::Revision mod, view.mod_of(key));
  draft.same(key, mod).remove(key);
  return {};
}

// Plans the next commit of a closed namespace. Sets `is_last` for the one that deletes it.
Result<catalog::Plan> plan_removal_step(const catalog::Planning& planning, const Removal& removal, bool& is_last) {
  is_last = false;
  catalog::Snapshot& view = planning.view;
  HANSA_CHECK(require_namespace(view, removal.name, removal.version));
  HANSA_TRY(const meta::Revision open, view.mod_of(catalog::open_marker_key(removal.name)));
  if (open != 0)
    return make_error(ErrorCode::exists, Subject::request, "the namespace was changed during its deletion");
  catalog::Draft draft(planning.operation);
  draft.same(catalog::open_marker_key(removal.name), 0);
  HANSA_TRY(const auto populated, repositories_in(view, removal.name, "", 1));
  if (!populated.empty()) {
    HANSA_CHECK(draft_blob_deletions(planning, populated[0], draft));
    return std::move(draft).plan();
  }
  HANSA_TRY(const auto described, described_in(view, removal.name, "", leftovers_per_commit));
  for (const auto& repository : described)
    HANSA_CHECK(draft_removal(view, keys::description(repository.text()), draft));
  if (!described.empty()) return std::move(draft).plan();
  HANSA_TRY(const auto robots, view.range(keys::robots_of(removal.name), "", max_robots));
  for (const meta::KeyValue& robot : robots) draft.same(robot.key, robot.mod).remove(robot.key);
  HANSA_CHECK(draft_removal(view, policy::namespace_quota_guard(removal.name), draft));
  HANSA_CHECK(draft_removal(view, keys::name_space(removal.name), draft));
  catalog::Plan plan = std::move(draft).plan();
  HANSA_CHECK(note_change(planning, removal.name, -1, *plan.commit));
  // The owners of a later namespace of this name have no business with the entry.
  catalog::add_activity(planning, {removal.author, "namespace_deleted", "", "namespace " + removal.name}, plan);
  is_last = true;
  return plan;
}

io::Task<Result<void>> remove_closed(catalog::Catalog& catalog, history::Service* history, const Removal& removal) {
  // A push may have been committed just before the marker went, and must not lose its history.
  catalog::Planner check = [&removal](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_CHECK(require_no_manifests(planning.view, removal.name));
    return catalog::Plan{};
  };
  HANSA_CO_CHECK(co_await catalog.barrier());
  HANSA_CO_CHECK(co_await catalog.submit(std::move(check), catalog::Weight::heavy));
  if (history != nullptr) HANSA_CO_CHECK(co_await history->forget(removal.name));
  bool is_last = false;
  const catalog::Planner step = [&](const catalog::Planning& planning) {
    return plan_removal_step(planning, removal, is_last);
  };
  while (!is_last) HANSA_CO_CHECK(co_await catalog.submit(step, catalog::Weight::heavy));
  co_return Result<void>{};
}

}  // namespace

io::Task<Result<void>> remove_namespace(catalog::Catalog& catalog, history::Service* history, Removal removal) {
  catalog::Planner close = [&removal](const catalog::Planning& planning) { return plan_close(planning, removal); };
  HANSA_CO_CHECK(co_await catalog.submit(std::move(close), catalog::Weight::heavy));
  const Result<void> removed = co_await remove_closed(catalog, history, removal);
  if (removed) co_return removed;
  Outcome outcome;
  catalog::Planner reopen = [&](const catalog::Planning& planning) {
    return plan_edit(planning, {.name = removal.name}, {}, outcome);
  };
  // If this fails too, the refusal of a push says what to do.
  static_cast<void>(co_await io::uncancelled(catalog.submit(std::move(reopen))));
  co_return removed;
}

}  // namespace hansa::namespaces
