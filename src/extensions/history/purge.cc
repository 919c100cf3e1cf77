#include "extensions/history/purge.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/json_fields.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/query/purges.h"
#include "catalog/query/record_reads.h"
#include "catalog/query/usage.h"
#include "catalog/records/key_names.h"
#include "extensions/history/traced_content.h"
#include "registry/hooks.h"
#include "registry/permissions.h"

namespace hansa::history {
namespace {

constexpr std::size_t max_named_tags = 10;  // Of one image.

// Finds the images that have some of the purged content, and that garbage collection will not simply remove.
class RemainingCopies {
 public:
  RemainingCopies(catalog::Snapshot& view, const Caller& caller, const PurgeRequest& request,
                  const catalog::PurgeSet& purged)
      : view_(view), caller_(caller), request_(request), purged_(purged) {}

  Result<void> add_to(answers::Purge& answer) {
    HANSA_TRY(const TracedContent content, content_below(view_, request_.repository, *request_.digest));
    if (content.is_partial) answer.truncated = true;
    // A base layer is in many images and says little, so the content with the fewest users comes first.
    std::multimap<std::size_t, std::pair<oci::Digest, std::vector<catalog::ParentName>>> by_rarity;
    for (const oci::Digest& digest : content.digests) {
      HANSA_TRY(const auto blob, view_.blob(request_.repository, digest));
      if (blob && !blob->referenced && !blob->manifest) answer.blobs.push_back(digest.text());
      HANSA_TRY(auto users, catalog::History(view_).users_of(digest, nullptr, 2 * max_named_images));
      if (users.size() == 2 * max_named_images) answer.truncated = true;
      const std::size_t rank = digest == *request_.digest ? 0 : users.size();
      by_rarity.emplace(rank, std::pair(digest, std::move(users)));
    }
    for (const oci::Digest& part : purged_.spared)
      HANSA_RETURN_IF_ERROR(add_image({request_.repository, part}, part, answer));
    for (const auto& [rank, shared] : by_rarity) {
      for (const catalog::ParentName& user : shared.second)
        HANSA_RETURN_IF_ERROR(add_image(user, shared.first, answer));
    }
    return {};
  }

 private:
  Result<void> add_image(const catalog::ParentName& image, const oci::Digest& shared, answers::Purge& answer) {
    if (!seen_.emplace(image.repository.text(), image.digest).second) return {};
    HANSA_TRY(const auto present, view_.manifest(image.repository, image.digest));
    HANSA_TRY(const bool kept, catalog::History(view_).keeps_tombstone(image.repository, image.digest));
    const bool released = image.repository == request_.repository &&
                          (purged_.images.contains(image.digest) || purged_.parts.contains(image.digest));
    if (!present && (!kept || released)) return {};
    const bool visible = sees_history(caller_, image.repository);
    if (!visible || answer.images.size() == max_named_images) {
      (visible ? answer.truncated : answer.hidden_images) = true;
      return {};
    }
    HANSA_TRY(const auto tags, view_.tags_of(image.repository, image.digest, max_named_tags));
    if (tags.size() == max_named_tags) answer.truncated = true;
    answer.images.push_back({.repository = image.repository.text(),
                             .digest = image.digest.text(),
                             .tags = tags,
                             .pullable = present.has_value(),
                             .shares = shared.text()});
    return {};
  }

  catalog::Snapshot& view_;
  const Caller& caller_;
  const PurgeRequest& request_;
  const catalog::PurgeSet& purged_;
  std::set<std::pair<std::string, oci::Digest>> seen_;
};

// What a purge does in one repository.
struct Selection {
  catalog::Revision selected_at = 0;  // The purge spares what changed after this revision.
  std::vector<std::string> entries;   // All their holds end.
  catalog::PurgeSet set;
  std::set<oci::Digest> relayed;  // See manifests_to_relay().
  std::uint64_t manifests = 0;    // Those that are no longer kept afterwards, and their bytes.
  std::uint64_t bytes = 0;
  std::uint64_t protected_holds = 0;
  bool needs_entry = false;  // The activity log must get the digest, even if the purge changes nothing else.
};

// Returns the manifests that other registries are to lose: the purged images and their children. A target collects the
// attachments with their image. Deleting them earlier would leave the image unsigned there.
Result<std::set<oci::Digest>> manifests_to_relay(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                 const catalog::PurgeSet& purged) {
  std::set<oci::Digest> manifests = purged.images;
  for (const oci::Digest& part : purged.parts) {
    HANSA_TRY(const auto users, catalog::History(view).users_of(part, &name, 2));  // The part itself, and an index.
    if (users.size() > 1) manifests.insert(part);
  }
  return manifests;
}

Error within_minimum(const PurgeRequest& request) {
  const std::string& name = request.repository.text();
  const std::string words = request.digest         ? name + "@" + request.digest->text()
                            : request.is_namespace ? "--namespace " + name
                                                   : name + " --all";
  return registry::policy_refusal(
      "this content was replaced or deleted within the minimum time of the history "
      "(extensions.history.keepContentAtLeast); wait, or ask an administrator to run `hansa history purge " +
      words + "`");
}

class Selector {
 public:
  Selector(catalog::Snapshot& view, const oci::RepositoryName& name) : view_(view), name_(name) {}

  // Spares what the holds within `minimum` keep.
  Result<Selection> select(const PurgeRequest& request, io::Duration minimum) {
    selection_.selected_at = view_.revision();
    HANSA_TRY(since_, holds_.first_within(minimum));
    const auto count_protected = [this](const catalog::Hold& hold) -> Result<void> {
      if (hold.create < since_) return {};
      ++selection_.protected_holds;
      return holds_.count_image(name_, hold.digest, counted_);
    };
    HANSA_RETURN_IF_ERROR(holds_.visit(name_, count_protected));
    // The purge is refused while references are loading, because a protected index may list any manifest.
    if (selection_.protected_holds > 0)
      HANSA_RETURN_IF_ERROR(catalog::require_loaded({.view = view_, .operation = {}}, name_));
    const std::uint64_t protected_manifests = counted_.manifests.size();
    counted_.bytes = 0;
    HANSA_RETURN_IF_ERROR(request.digest ? select_digest(request) : select_all());
    selection_.manifests = counted_.manifests.size() - protected_manifests;
    selection_.bytes = counted_.bytes;
    return std::move(selection_);
  }

 private:
  // Returns true if a hold within the minimum time reaches the manifest. A manifest without a hold is protected too if
  // it was collected within that time, because a purge would prevent `hansa gc --undo`.
  Result<bool> protects(const oci::Digest& digest) {
    HANSA_TRY(const bool counted, holds_.is_counted(name_, digest, counted_));
    if (counted) return true;
    HANSA_TRY(const auto gone, view_.tombstone(name_, digest));
    const bool can_be_undone = gone && gone->record.swept && gone->record.state == catalog::TombstoneState::recent;
    if (!can_be_undone || gone->record.deleted_at(gone->mod) < since_) return false;
    HANSA_TRY(const bool kept, catalog::History(view_).keeps_tombstone(name_, digest));
    return !kept;
  }

  Result<void> select_all() {
    HANSA_TRY(const auto state, view_.repository_state(name_));
    HANSA_TRY(const auto tombstones, catalog::History(view_).unpurged_tombstones(name_, state ? state->tombstones : 0));
    for (const oci::Digest& digest : tombstones) {
      HANSA_TRY(const bool is_protected, protects(digest));
      if (!is_protected) selection_.set.images.insert(digest);
    }
    std::set<std::string> entries;
    const auto take_older = [&](const catalog::Hold& hold) -> Result<void> {
      if (hold.create >= since_) return {};
      entries.insert(hold.key);
      return holds_.count_image(name_, hold.digest, counted_);
    };
    HANSA_RETURN_IF_ERROR(holds_.visit(name_, take_older));
    selection_.entries.assign(entries.begin(), entries.end());
    return {};
  }

  Result<void> select_digest(const PurgeRequest& request) {
    selection_.protected_holds = 0;  // They concern other images, or the purge is refused.
    HANSA_TRY(selection_.set, catalog::purge_set(view_, name_, *request.digest));
    if (selection_.set.images.empty()) {
      return make_error(ErrorCode::not_found, Subject::manifest,
                        "no present or kept image of " + name_.text() + " has " + request.digest->text());
    }
    for (const auto* digests : {&selection_.set.images, &selection_.set.parts}) {
      for (const oci::Digest& digest : *digests) {
        HANSA_TRY(const bool is_protected, protects(digest));
        if (is_protected) return within_minimum(request);
        HANSA_TRY(const auto own, catalog::History(view_).changes_keeping(name_, digest, 1));
        HANSA_TRY(const bool inherits, catalog::History(view_).keeps_tombstone(name_, digest));
        if (!own.empty() || inherits) HANSA_RETURN_IF_ERROR(holds_.count_manifest(name_, digest, counted_));
      }
    }
    return {};
  }

  catalog::Snapshot& view_;
  const oci::RepositoryName& name_;
  catalog::Holds holds_{view_};
  catalog::Revision since_ = 0;  // The first revision within the minimum time.
  catalog::CountedContent counted_;
  Selection selection_;
};

class Purge {
 public:
  Purge(const Manager& manager, const Caller& caller, const PurgeRequest& request)
      : manager_(manager), caller_(caller), request_(request) {}

  io::Task<Result<answers::Purge>> run() { return manager_.catalog().read(catalog::Freshness::current, purge_all()); }

 private:
  io::Task<Result<answers::Purge>> purge_all() {
    catalog::Catalog& catalog = manager_.catalog();
    HANSA_CO_TRY(const auto repositories, co_await catalog.read(catalog::Freshness::local, io::Pool::query,
                                                                std::bind_front(&Purge::begin, this)));
    Selection sum;
    std::set<std::string> targets;
    for (const std::string& repository : repositories) {
      HANSA_CO_TRY(const auto name, oci::RepositoryName::parse(repository));
      std::ranges::move(manager_.upstreams_of(name), std::back_inserter(answer_.upstreams));
      auto find = [&](catalog::Snapshot& view) { return select(view, name); };
      HANSA_CO_TRY(Selection selection,
                   co_await catalog.read(catalog::Freshness::local, io::Pool::query, std::move(find)));
      sum.manifests += selection.manifests;
      sum.bytes += selection.bytes;
      sum.protected_holds += selection.protected_holds;
      if (manager_.targets() != nullptr) {
        for (std::string& target : manager_.targets()->locations_of(name)) targets.insert(std::move(target));
      }
      const bool all_protected = selection.manifests == 0 && selection.protected_holds > 0;
      if (!request_.dry_run && !all_protected) HANSA_CO_RETURN_IF_ERROR(co_await commit(name, std::move(selection)));
    }
    if (sum.manifests == 0 && sum.protected_holds > 0) co_return within_minimum(request_);
    answer_.purged_manifests = sum.manifests;
    answer_.purged_bytes = std::min(sum.bytes, kept_bytes_);  // Repositories may share layers.
    answer_.protected_changes = sum.protected_holds;
    answer_.targets.assign(targets.begin(), targets.end());
    answer_.sent_to_targets = is_sent_to_targets();
    co_return std::move(answer_);
  }

  // Checks the caller, and returns the repositories.
  Result<std::set<std::string>> begin(catalog::Snapshot& view) {
    const std::string& name = request_.repository.text();
    HANSA_TRY(const bool allowed, manages(manager_, view, caller_, name));
    if (!allowed) {
      return make_error(ErrorCode::denied, Subject::repository,
                        "only an owner or an administrator may purge the history of " + name);
    }
    HANSA_TRY(kept_bytes_, catalog::Usage(view).kept_by(catalog::history_group_of(name)));
    if (!request_.is_namespace) return std::set{name};
    std::set<std::string> names;
    HANSA_TRY(const auto keeping, catalog::Holds(view).repositories_of(name));
    for (const auto& [repository, weight] : keeping) names.insert(repository);
    for (std::string next;; names.insert(next)) {
      HANSA_TRY(next, catalog::History(view).unpurged_repository(name, next));
      if (next.empty()) return names;
    }
  }

  bool is_sent_to_targets() const {
    const Targets* const targets = manager_.targets();
    return request_.digest && targets != nullptr && targets->sends_purges(request_.repository);
  }

  Result<Selection> select(catalog::Snapshot& view, const oci::RepositoryName& name) {
    HANSA_TRY(const io::Duration keep_for, manager_.keep_time(view, name));
    const io::Duration minimum = caller_.admin ? io::Duration::zero() : manager_.settings().minimum_of(keep_for);
    auto selected = Selector(view, name).select(request_, minimum);
    if (!selected && selected.error().code == ErrorCode::not_found && request_.digest && caller_.admin) {
      HANSA_TRY(const bool is_paired, catalog::has_record(view, catalog::key_name::site_members));
      Selection elsewhere;
      elsewhere.relayed.insert(*request_.digest);
      elsewhere.needs_entry = true;
      if (is_sent_to_targets() || is_paired || !answer_.upstreams.empty()) return elsewhere;
    }
    HANSA_TRY(Selection selection, std::move(selected));
    if (!request_.digest) return selection;
    answer_.manifests.assign(selection.set.images.begin(), selection.set.images.end());
    answer_.parts.assign(selection.set.parts.begin(), selection.set.parts.end());
    HANSA_TRY(selection.relayed, manifests_to_relay(view, name, selection.set));
    // The remaining copies are listed before the holds end. Afterwards, garbage collection may remove the tombstones,
    // and with them the list of layers.
    HANSA_RETURN_IF_ERROR(RemainingCopies(view, caller_, request_, selection.set).add_to(answer_));
    // The entry keeps an upstream from bringing back a layer whose images were purged before.
    HANSA_TRY(const auto logged, catalog::logged_purges(view, name));
    selection.needs_entry = !answer_.upstreams.empty() && !logged.contains(*request_.digest);
    return selection;
  }

  io::Task<Result<void>> commit(const oci::RepositoryName& name, Selection selection) {
    // This goes first, because a repetition no longer finds a manifest whose purged tombstone has been collected.
    if (manager_.targets() != nullptr)
      HANSA_CO_RETURN_IF_ERROR(co_await manager_.targets()->relay_purge(name, std::move(selection.relayed)));
    constexpr std::size_t step = catalog::max_entries_per_commit;
    for (std::size_t at = 0; at < selection.entries.size(); at += step) {
      const auto some = std::span(selection.entries).subspan(at, std::min(step, selection.entries.size() - at));
      catalog::Planner release = [some](const catalog::Planning& planning) {
        return plan_release_entries(planning, some);
      };
      HANSA_CO_RETURN_IF_ERROR(co_await commit_until_empty(name, std::move(release)));
    }
    // The parts go first, because a repetition finds them only through their images.
    for (auto* digests : {&selection.set.parts, &selection.set.images}) {
      while (!digests->empty()) {
        catalog::PurgeSet some;
        while (!digests->empty() && some.images.size() < step) some.images.insert(digests->extract(digests->begin()));
        catalog::Planner mark = [&](const catalog::Planning& planning) {
          return plan_purge(planning, name, &some,
                            caller_.admin && request_.digest ? catalog::after_all_revisions : selection.selected_at);
        };
        HANSA_CO_RETURN_IF_ERROR(co_await commit_until_empty(name, std::move(mark)));
      }
    }
    if (!selection.needs_entry) co_return {};
    // The entry in the activity log is all that remains of such a purge. See logged_purges().
    catalog::Planner only_log = [this](const catalog::Planning& planning) -> Result<catalog::Plan> {
      return logged_ ? catalog::Plan{} : catalog::Draft(planning.operation).plan();
    };
    co_return co_await commit_until_empty(name, std::move(only_log));
  }

  // The first commit of the purge also has its entry in the activity log.
  io::Task<Result<void>> commit_until_empty(const oci::RepositoryName& name, catalog::Planner step) {
    const catalog::Activity activity{.author = registry::author_of(caller_.access.identity(), caller_.access.client()),
                                     .action = std::string(catalog::purge_action),
                                     .scope = request_.repository.text(),
                                     .object = request_.digest ? request_.digest->text() : "all",
                                     .detail = request_.is_namespace ? "the whole namespace" : ""};
    const catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(catalog::Plan plan, step(planning));
      plan.purges = name.text();
      if (!logged_) add_activity(planning, activity, plan);
      return plan;
    };
    while (true) {
      HANSA_CO_TRY(const catalog::Submitted done, co_await manager_.catalog().submit(planner, catalog::Weight::heavy));
      if (!done.changed) co_return {};
      logged_ = true;
      HANSA_CO_RETURN_IF_ERROR(co_await manager_.catalog().barrier());
    }
  }

  const Manager& manager_;
  const Caller& caller_;
  const PurgeRequest& request_;
  std::uint64_t kept_bytes_ = 0;  // Of the namespace, before the purge.
  bool logged_ = false;
  answers::Purge answer_{.dry_run = request_.dry_run};
};

}  // namespace

io::Task<Result<answers::Purge>> purge(const Manager& manager, const Caller& caller, const PurgeRequest& request) {
  Purge work(manager, caller, request);
  co_return co_await work.run();
}

}  // namespace hansa::history
