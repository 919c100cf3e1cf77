#include "extensions/namespaces/space/prune.h"

#include <optional>
#include <string>
#include <utility>

#include "catalog/internal_repository.h"
#include "catalog/query/usage.h"
#include "extensions/namespaces/space/report.h"
#include "registry/hooks.h"
#include "registry/maintenance/retention/last_pulls.h"
#include "registry/maintenance/retention/pinned_images.h"
#include "registry/maintenance/retention/site_pulls.h"

namespace hansa::namespaces {
namespace {

using Loose = catalog::Usage::Loose;
using LooseItem = catalog::Usage::Item;

struct Pruning {
  Loose kind = Loose::manifest;
  bool dry_run = false;
  bool force = false;
  std::optional<LooseItem> after = std::nullopt;
  maintenance::LastPulls pulls = {};  // Of the current item's repository, if depends_on_pulls().
  io::BootTime pulls_counted_until = {};

  bool depends_on_pulls() const { return kind == Loose::manifest && !force; }
};

Result<Pruning> parse_pruning(const requests::SpacePruning& sent) {
  Pruning pruning{
      .kind = sent.part == "untagged" ? Loose::manifest : Loose::blob, .dry_run = sent.dry_run, .force = sent.force};
  if (const std::string& last = sent.last; !last.empty()) {
    const auto repository = oci::RepositoryName::parse(last.substr(0, last.find('@')));
    const auto digest = oci::Digest::parse(last.substr(last.find('@') + 1));
    if (!repository || !digest) return field_error(ErrorCode::invalid, "last", "must be the `next` of an answer");
    pruning.after.emplace(*repository, *digest);
  }
  return pruning;
}

Error spared_because(std::string reason) {
  return make_error(ErrorCode::referenced, Subject::manifest, std::move(reason));
}

// Only the first page waits for the pulls, because that takes several seconds in a cluster. A later page checks that
// this node still commits them.
io::Task<Result<void>> require_recorded_pulls(const maintenance::Counters& counters, bool is_first_page) {
  auto wait = is_first_page ? counters.await_first_pulls() : counters.await_committed({});
  HANSA_CO_TRY(const bool recorded, co_await std::move(wait));
  if (recorded) co_return {};
  co_return make_error(ErrorCode::wrong_state, Subject::request,
                       "this node cannot record the latest pulls, so any image may be in use; see `hansa cluster "
                       "status`, or add --force to delete regardless");
}

// Fails with ErrorCode::referenced if the manifest may have been pulled within `grace`. A pull from before it lost its
// tag counts too, because a node reports further pulls up to max_report_delay late. For example, a deployment pins the
// digest of `latest`, a build moves that tag, and the deployment goes on pulling the digest.
Result<void> require_not_pulled(catalog::Snapshot& view, const maintenance::LastPulls& pulls, const oci::Digest& digest,
                                catalog::Revision pushed, io::Duration grace) {
  HANSA_TRY(const std::int64_t age_ms, view.measured_age(pushed));
  maintenance::Candidate image{
      .name = digest.text(), .pushed_ago = std::chrono::milliseconds(age_ms), .pulled_ago = {}, .mod = pushed};
  HANSA_RETURN_IF_ERROR(pulls.describe(view, digest, nullptr, image));
  if (image.pulled_ago && *image.pulled_ago <= grace) return spared_because("it was pulled recently");
  if (image.maybe_pulled_ago <= grace) return spared_because("some recent pulls of its repository are unknown");
  return {};
}

// Fails with ErrorCode::referenced if an untagged manifest shows signs of use. For example, the platforms of an image
// have no tag until their index arrives, and a pull by digest renews the record.
Result<void> require_unused(catalog::Snapshot& view, const Pruning& pruning, const LooseItem& item,
                            const Ports& ports) {
  if (ports.catalog.boot_time() - pruning.pulls_counted_until > maintenance::max_age_of_pulls)
    return spared_because("its last pulls were read too long ago; prune again");
  const maintenance::StoreOptions& store = ports.maintenance.of(item.first);
  const io::Duration grace = std::max(store.grace, store.untagged_grace);
  HANSA_TRY(const auto stored, view.manifest_record(item.first, item.second));
  if (!stored) return {};
  HANSA_TRY(const bool left_over, catalog::Usage(view).is_left_over(item));
  if (const auto subject = stored->record.owning_subject()) {
    HANSA_TRY(const auto present, view.manifest(item.first, *subject));
    HANSA_TRY(const bool deleted, view.subject_deleted_since(item.first, *stored));
    if (present || (stored->record.alone && !deleted)) return spared_because("it belongs to " + subject->text());
  } else {
    if (ports.recent_pulls.contains(item.first, item.second)) return spared_because("it was pulled recently");
    const catalog::Revision pushed = stored->record.pushed_at(stored->mod);
    HANSA_RETURN_IF_ERROR(require_not_pulled(view, pruning.pulls, item.second, pushed, grace));
    HANSA_TRY(const auto retention, ports.maintenance.retention_of(item.first));
    HANSA_TRY(const bool keeps_pinned, maintenance::honours_pins(view, item.first, retention));
    HANSA_TRY(const bool is_pinned,
              keeps_pinned ? maintenance::PinnedImages(view, item.first, &ports.pulls).contains(item.second) : false);
    if (is_pinned) return spared_because("a client has pulled it by its digest, and may still run it");
  }
  HANSA_TRY(const std::int64_t age_ms, view.measured_age(stored->mod));
  const bool renewed = stored->record.pushed_mod != 0;
  if (age_ms > io::milliseconds_in(grace) || (left_over && !renewed)) return {};
  return spared_because("it was pushed or pulled by its digest within the grace period");
}

// The commit compares the push guard, so a tag or a manifest that arrives meanwhile saves the item.
Result<catalog::Plan> plan_prune(const catalog::Planning& planning, const Pruning& pruning, const LooseItem& item,
                                 const Ports& ports) {
  if (pruning.kind == Loose::blob) return plan_delete_blob(planning, item.first, item.second);
  HANSA_TRY(catalog::Plan plan, plan_delete_manifest(planning, item.first, item.second));
  HANSA_TRY(const bool untagged, catalog::Usage(planning.view).is_untagged(item));
  if (!untagged) return spared_because("it has just been tagged");
  if (!pruning.force) HANSA_RETURN_IF_ERROR(require_unused(planning.view, pruning, item, ports));
  return plan;
}

io::Task<Result<void>> prune_item(const Request& request, const Pruning& pruning, const LooseItem& item) {
  const Caller& caller = request.caller;
  if (!caller.may(auth::Action::remove, item.first)) co_return spared_because("you may not delete in this repository");
  registry::Amendment amendment;
  if (pruning.kind == Loose::manifest) {
    HANSA_CO_TRY(const auto retention, request.ports.maintenance.retention_of(item.first));
    const auto& policy = retention.policy;
    if (!pruning.force && policy && (!policy->delete_untagged || policy->keep_untagged)) {
      co_return spared_because("retention has rules that keep untagged images here");
    }
    registry::ManifestDeletion deletion{
        .who = caller.admission().access, .repository = item.first, .reference = item.second};
    deletion.who.set_client(caller.address());
    HANSA_CO_TRY(amendment, co_await request.ports.hooks.before_deletion(std::move(deletion)));
  }
  catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(catalog::Plan plan, plan_prune(planning, pruning, item, request.ports));
    plan.author = caller.author();
    if (amendment) HANSA_RETURN_IF_ERROR(amendment(planning, plan));
    return pruning.dry_run ? catalog::Plan{} : std::move(plan);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await request.ports.catalog.submit(std::move(planner), catalog::Weight::heavy));
  co_return {};
}

io::Task<Result<void>> require_site_pulls(const Ports& ports, oci::RepositoryName repository, io::BootTime since) {
  if (!ports.maintenance.has_paired_sites(ports.catalog)) co_return {};
  const auto fetched = co_await ports.maintenance.site_pulls->fetch(std::move(repository), since);
  if (fetched) co_return {};
  co_return make_error(
      ErrorCode::wrong_state, Subject::request,
      fetched.error().message + "; any image may be in use there, so wait for the site, or add --force");
}

}  // namespace

api::Reply<answers::PrunePage> prune_space(const Request& request, const requests::SpacePruning& sent) {
  HANSA_CO_TRY(Pruning pruning, parse_pruning(sent));
  HANSA_CO_RETURN_IF_ERROR(check_space_role(request, auth::Role::maintainer));
  const std::string& name = request.name;
  pruning.pulls_counted_until = request.ports.catalog.boot_time();
  auto list = [&](catalog::Snapshot& view) {
    return catalog::Usage(view).loose_items(pruning.kind, name, pruning.after, max_pruned_per_request);
  };
  HANSA_CO_TRY(const auto items,
               co_await request.ports.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(list)));
  if (pruning.depends_on_pulls() && !items.empty())
    HANSA_CO_RETURN_IF_ERROR(co_await require_recorded_pulls(request.ports.pulls, !pruning.after));
  if (!pruning.dry_run && !items.empty()) audit(request, name, {.action = "space_pruned", .object = sent.part});
  answers::PrunePage answer;
  std::string repository;
  for (const LooseItem& item : items) {
    if (catalog::is_internal(item.first)) continue;
    const io::BootTime now = request.ports.catalog.boot_time();
    if (now - pruning.pulls_counted_until > maintenance::max_age_of_pulls / 2) {
      pruning.pulls_counted_until = now;
      repository.clear();
    }
    if (pruning.depends_on_pulls() && std::exchange(repository, item.first.text()) != item.first.text()) {
      HANSA_CO_RETURN_IF_ERROR(co_await require_site_pulls(request.ports, item.first, pruning.pulls_counted_until));
      auto read = [&item](catalog::Snapshot& view) { return maintenance::LastPulls::read(view, item.first); };
      HANSA_CO_TRY(pruning.pulls,
                   co_await request.ports.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(read)));
    }
    const auto pruned = co_await prune_item(request, pruning, item);
    answers::PrunedItem entry{
        .repository = item.first.text(), .digest = item.second.text(), .deleted = static_cast<bool>(pruned)};
    if (!pruned) {
      const ErrorCode code = pruned.error().code;
      if (code == ErrorCode::not_found) continue;
      if (code != ErrorCode::referenced && code != ErrorCode::denied) co_return pruned.error();
      entry.reason = pruned.error().message;
    }
    answer.items.push_back(std::move(entry));
  }
  if (items.size() == max_pruned_per_request)
    answer.next = items.back().first.text() + "@" + items.back().second.text();
  co_return answer;
}

}  // namespace hansa::namespaces
