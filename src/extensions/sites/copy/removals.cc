#include "extensions/sites/copy/removals.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "base/mutant.h"
#include "catalog/plan/plan_activity.h"
#include "catalog/plan/plan_history.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/plan/plan_retention.h"
#include "catalog/query/history.h"
#include "catalog/query/purges.h"
#include "catalog/query/reachability.h"
#include "catalog/query/repository_kind.h"
#include "catalog/records/key_names.h"
#include "extensions/history/traced_content.h"
#include "extensions/sites/copy/access.h"
#include "extensions/sites/state/grants.h"

namespace hansa::sites {
namespace {

// Unlike plan_delete_manifest(), also removes a manifest that an index references, because the primary may have deleted
// the index and later stored it again without that child.
Result<catalog::Plan> plan_manifest_removal(const catalog::Planning& planning, const ImageKey& image,
                                            const Change& change) {
  const Item& item = *change.item;
  const bool swept = item.cause == catalog::cause::retention;
  if (change.has_predecessor && (swept || item.cause.empty())) {
    // A tag keeps its old image until the new one has arrived. Only a client's delete does not wait for that.
    HANSA_TRY(const bool is_tagged,
              catalog::Reachability(planning.view).tag_keeps_manifest(image.repository, image.digest));
    if (is_tagged) return waits();
  }
  if (mutant(Mutant::standby_keeps_deleted)) return catalog::Plan{};
  HANSA_TRY(auto stored, catalog::find_or_default<catalog::ManifestRecord>(planning.view, item.key));
  catalog::Draft draft(planning.operation);
  HANSA_RETURN_IF_ERROR(catalog::add_delete_guards(planning, image.repository, draft));
  HANSA_RETURN_IF_ERROR(
      catalog::draft_tombstone(planning, image.repository, image.digest, std::move(stored), swept, draft));
  return std::move(draft).plan(swept ? catalog::cause::retention : catalog::cause::deletion);
}

Result<catalog::Plan> plan_removal(const Change& change, const catalog::Planning& planning) {
  const Item& item = *change.item;
  if (item.kind() != Shared::tag && item.kind() != Shared::manifest)
    return plan_records(planning, {&change, 1}, Extent::everything);
  HANSA_TRY(const Json own, read_value(planning.view, item.key));
  if (own.is_null()) return catalog::Plan{};
  HANSA_TRY(const ImageKey image, parse_image_key(item.key));
  if (item.kind() == Shared::manifest) return plan_manifest_removal(planning, image, change);
  if (item.cause != catalog::cause::retention) return catalog::plan_delete_tag(planning, image.repository, image.tag);
  HANSA_TRY(const meta::Revision mod, planning.view.mod_of(item.key));
  return catalog::plan_expire(planning, image.repository, {{image.tag, mod}});
}

Result<catalog::Plan> plan_log_entry(const catalog::Activity& activity, const catalog::Planning& planning) {
  catalog::Plan plan = catalog::Draft(planning.operation).plan();
  add_activity(planning, activity, plan);
  return plan;
}

// Returns the hosted blobs that clients can read although no manifest has them.
Result<std::set<oci::Digest>> unreferenced_blobs(const oci::RepositoryName& name, catalog::Snapshot& view) {
  std::set<oci::Digest> blobs;
  HANSA_TRY(const bool is_cache, catalog::is_cache(view, name));
  if (is_cache) return blobs;
  const auto examine = [&](const oci::Digest& digest) -> Result<void> {
    HANSA_TRY(const auto blob, view.blob(name, digest));
    if (!blob || blob->referenced || blob->manifest) return {};
    blobs.insert(digest);
    return {};
  };
  const auto examine_record = [&](const meta::KeyValue& stored) -> Result<void> {
    const catalog::KeyParts parts = catalog::split_key(stored.key);
    HANSA_TRY(const auto digest, oci::Digest::parse(parts.rest));
    if (parts.kind == catalog::KeyKind::link) return examine(digest);
    HANSA_TRY(const auto references, view.references(name, digest));
    if (!references) return {};
    for (const oci::Digest& blob : references->blobs) HANSA_RETURN_IF_ERROR(examine(blob));
    return {};
  };
  for (const char* kind : {catalog::key_name::link, catalog::key_name::tombstone})
    HANSA_RETURN_IF_ERROR(catalog::for_each_value(view, kind + name.text() + "@", examine_record));
  return blobs;
}

Result<std::set<oci::Digest>> restorable_manifests(const oci::RepositoryName& name, catalog::Snapshot& view) {
  HANSA_TRY(const auto state, view.repository_state(name));
  HANSA_TRY(const auto deleted, catalog::History(view).unpurged_tombstones(name, state ? state->tombstones : 0));
  std::set<oci::Digest> digests(deleted.begin(), deleted.end());
  const auto add = [&](const catalog::Hold& hold) {
    digests.insert(hold.digest);
    return Result<void>();
  };
  HANSA_RETURN_IF_ERROR(catalog::Holds(view).visit(name, add));
  return digests;
}

using ManifestsByRepository = std::map<oci::RepositoryName, std::set<oci::Digest>>;

// Returns the manifests of other repositories that the history keeps, and that share content with one of the digests
// that were `purged` from the repository `name`.
Result<ManifestsByRepository> restorable_copies(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                const std::set<oci::Digest>& purged) {
  std::set<oci::Digest> content;
  for (const oci::Digest& root : purged) {
    HANSA_TRY(const auto below, history::content_below(view, name, root));
    content.insert(below.digests.begin(), below.digests.end());
  }
  ManifestsByRepository copies;
  for (const oci::Digest& digest : content) {
    HANSA_TRY(const auto users, catalog::History(view).users_of(digest, nullptr, history::all_users));
    for (const catalog::ParentName& user : users) {
      HANSA_TRY(const bool is_kept, history::is_kept(view, user.repository, user.digest));
      if (is_kept && user.repository != name) copies[user.repository].insert(user.digest);
    }
  }
  return copies;
}

}  // namespace

io::Task<std::vector<Result<void>>> Removals::remove(std::span<const Change> changes) {
  const std::string repository = repository_in(changes.front().item->key);
  const auto remove_one = [&](const Change& change) -> io::Task<Result<void>> {
    if (change.item->kind() == Shared::blob_deletion) HANSA_CO_RETURN_IF_ERROR(co_await delete_blobs(repository));
    HANSA_CO_RETURN_IF_ERROR(co_await writer_.submit({&change, 1}, std::bind_front(plan_removal, change)));
    co_return {};
  };
  std::vector<Result<void>> outcomes;
  bool frees_blobs = false;
  for (const Change& change : changes) {
    outcomes.push_back(co_await remove_one(change));
    frees_blobs = frees_blobs || (outcomes.back() && change.item->kind() == Shared::manifest);
  }
  if (!frees_blobs) co_return outcomes;
  if (const Result<void> deleted = co_await delete_blobs(repository); !deleted)
    outcomes.assign(changes.size(), deleted);
  co_return outcomes;
}

io::Task<Result<std::vector<oci::Digest>>> Removals::ask_gone(Shared kind, const oci::RepositoryName& name,
                                                              std::set<oci::Digest> digests) {
  std::vector<oci::Digest> gone;
  while (!digests.empty()) {
    Question question{.kind = kind, .repository = name.text()};
    while (!digests.empty() && question.digests.size() < items_per_page)
      question.digests.push_back(digests.extract(digests.begin()).value());
    HANSA_CO_TRY(const Page page, co_await primary_.ask("gone", std::move(question)));
    gone.insert(gone.end(), page.digests.begin(), page.digests.end());
  }
  co_return gone;
}

io::Task<Result<void>> Removals::delete_blobs(std::string repository) {
  HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(repository));
  HANSA_CO_TRY(auto blobs, co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query,
                                                        std::bind_front(unreferenced_blobs, name)));
  HANSA_CO_TRY(const auto gone, co_await ask_gone(Shared::blob_deletion, name, std::move(blobs)));
  for (const oci::Digest& digest : gone) {
    const auto plan = [&](const catalog::Planning& planning) {
      return catalog::plan_delete_blob(planning, name, digest);
    };
    const auto deleted = co_await writer_.submit({}, plan);
    if (!deleted && deleted.error().code != ErrorCode::referenced && deleted.error().code != ErrorCode::not_found)
      co_return deleted.error();
  }
  co_return {};
}

io::Task<Result<void>> Removals::purge(const Change& stamp) {
  // 1. Find the purges that this site has not logged yet.
  HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(repository_in(stamp.item->key)));
  HANSA_CO_TRY(auto purged, co_await primary_.ask_purged(name));
  const auto read_log = [&](catalog::Snapshot& view) { return catalog::logged_purges(view, name); };
  HANSA_CO_TRY(const auto logged, co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query, read_log));
  std::erase_if(purged, [&](const oci::Digest& digest) { return logged.contains(digest); });

  // 2. Purge the copies of that content that only this site's history keeps. The primary could not name them.
  const auto find_copies = [&](catalog::Snapshot& view) { return restorable_copies(view, name, purged); };
  HANSA_CO_TRY(auto copies, co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query, find_copies));
  for (auto& [repository, digests] : copies) {
    HANSA_CO_RETURN_IF_ERROR(co_await purge_if_gone(repository, std::move(digests), stamp));
    HANSA_CO_RETURN_IF_ERROR(co_await delete_blobs(repository.text()));
  }

  // 3. Purge what the primary's history no longer keeps in the repository itself.
  HANSA_CO_TRY(auto kept, co_await ports_.catalog.read(catalog::Freshness::current, io::Pool::query,
                                                       std::bind_front(restorable_manifests, name)));
  HANSA_CO_RETURN_IF_ERROR(co_await purge_if_gone(name, std::move(kept), stamp));

  // 4. Log the purges, so that an import after a switch of sites omits the same content. Then store the stamp.
  for (const oci::Digest& digest : purged) {
    const catalog::Activity purge{.author = {.via = writer_.term.primary},
                                  .action = std::string(catalog::purge_action),
                                  .scope = name.text(),
                                  .object = digest.text()};
    HANSA_CO_RETURN_IF_ERROR(co_await writer_.submit({&stamp, 1}, std::bind_front(plan_log_entry, purge)));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await writer_.submit({&stamp, 1}, std::bind_front(plan_removal, stamp)));
  co_return {};
}

io::Task<Result<void>> Removals::purge_if_gone(const oci::RepositoryName& name, std::set<oci::Digest> manifests,
                                               const Change& stamp) {
  HANSA_CO_TRY(const auto gone, co_await ask_gone(Shared::purge, name, std::move(manifests)));
  for (std::span rest(gone); !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), catalog::max_entries_per_commit));
    const catalog::PurgeSet set{{some.begin(), some.end()}, {}, {}};
    const auto plan = [&](const catalog::Planning& planning) { return catalog::plan_purge(planning, name, &set); };
    HANSA_CO_TRY(const bool changed, co_await writer_.submit({&stamp, 1}, plan));
    if (!changed) rest = rest.subspan(some.size());
  }
  co_return {};
}

io::Task<Result<void>> Removals::end_namespace(const Change& change) {
  HANSA_CO_TRY(const Json own, ports_.catalog.read(read_value, change.item->key));
  if (own.is_null() || is_same_object(own, change.item->value)) co_return {};
  const std::string name = name_in(change.item->key);
  const auto fence = std::bind_front(&Writer::add_conditions, &writer_, std::span(&change, 1));
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.history.forget(name, fence));
  for (std::string repository = name; catalog::history_group_of(repository) == name;) {
    HANSA_CO_RETURN_IF_ERROR(co_await delete_blobs(repository));
    const std::string after = std::max(repository, name + "/");
    HANSA_CO_TRY(const auto next, ports_.catalog.read(&catalog::Snapshot::all_repositories, after, 1U));
    repository = next.names.empty() ? "" : next.names.front();
  }
  co_return {};
}

}  // namespace hansa::sites
