#include "extensions/migrate/registry/repository_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/oci/attachment.h"
#include "base/oci/import_tag.h"
#include "catalog/jobs/parallel.h"
#include "extensions/migrate/layout/importer.h"
#include "net/cloud/exchange.h"

namespace hansa::importer {
namespace {

constexpr const char* deleted_here =
    " was deleted here; delete it at the source too, or --overwrite would bring it back unless it was purged";

// Divides `digests` among requests, as their member `list`.
std::vector<Lookup> lookups_of(const auto& digests, std::vector<oci::Digest> Lookup::* list) {
  std::vector<Lookup> lookups;
  for (const oci::Digest& digest : digests) {
    if (lookups.empty() || (lookups.back().*list).size() == max_lookup_items) lookups.emplace_back();
    (lookups.back().*list).push_back(digest);
  }
  return lookups;
}

// One repository at the destination.
struct PresentRepository {
  std::string visibility;
  std::map<oci::Tag, PresentTag> tags;
  std::map<std::string, oci::Digest> deleted;  // See LookupAnswer.
};

io::Task<Result<PresentRepository>> read_present(Destination& destination, oci::RepositoryName name) {
  PresentRepository present;
  for (Lookup lookup{.tags_after = ""};;) {
    HANSA_CO_TRY(const LookupAnswer page, co_await destination.look_up(name, lookup));
    present.visibility = page.visibility;
    for (const PresentTag& tag : page.tags) present.tags.emplace(tag.name, tag);
    if (page.tags.size() < max_lookup_items) co_return present;
    lookup.tags_after = page.tags.back().name.text();
  }
}

// Fails if setting the tag to `wanted` would undo what a client has done at the destination.
Result<void> check_untouched(const PresentRepository& present, const oci::Tag& tag, const oci::Digest& wanted,
                             const std::string& source_id) {
  if (present.tags.contains(tag) && present.tags.at(tag).imported_from != source_id) {
    return make_error(
        ErrorCode::exists,
        "it has another image here, which no import from this source wrote; --overwrite would replace it with " +
            wanted.text());
  }
  if (present.deleted.contains(tag.text()) && present.deleted.at(tag.text()) == wanted) {
    return make_error(ErrorCode::exists, std::string("it") + deleted_here);
  }
  return {};
}

Error wider_access_error(const oci::RepositoryName& name, const std::string& visibility) {
  return make_error(ErrorCode::precondition,
                    fmt::format("the source requires a login for it, but here {} could pull it; make {} a private "
                                "namespace (hansa namespaces), or add --accept-wider-access",
                                visibility == "public" ? "anyone" : "every user", auth::namespace_of(name)));
}

Error unknown_access_error(const oci::RepositoryName& name, const Error& cause) {
  return make_error(cause.code, fmt::format("failed to check whether it is public at the source: {}; run the command "
                                            "again, or make {} a private namespace, which needs no such check",
                                            cause.message, auth::namespace_of(name)));
}

class RepositoryPlanner {
 public:
  RepositoryPlanner(PlanPorts ports, RepositoryPlan& plan, RepositorySelection selection, PlanScope scope)
      : ports_(ports), plan_(plan), name_(plan.name), selection_(std::move(selection)), scope_(scope) {}

  // Main path: the plan of one repository.
  io::Task<Result<void>> run() {
    // 1. List the tags at both registries.
    HANSA_CO_RETURN_IF_ERROR(co_await list_source_tags());
    HANSA_CO_TRY(present_, co_await read_present(ports_.destination, name_));
    HANSA_CO_RETURN_IF_ERROR(co_await find_deletions());

    // 2. Follow the tags and the listed digests to all children and referrers, and those to the tags of attachments.
    const std::vector<oci::Digest> listed(selection_.digests.begin(), selection_.digests.end());
    HANSA_CO_RETURN_IF_ERROR(co_await for_each(listed, &RepositoryPlanner::add_untagged));
    for (auto tags = take_selected_tags(); !tags.empty() || !unvisited_.empty(); tags = take_selected_tags()) {
      HANSA_CO_RETURN_IF_ERROR(co_await for_each(tags, &RepositoryPlanner::compare_tag));
      HANSA_CO_RETURN_IF_ERROR(co_await visit_all());
    }

    // 3. The tag of a signature may be the only trace of an image that is deployed by its digest.
    HANSA_CO_RETURN_IF_ERROR(co_await for_each(unseen_subjects(), &RepositoryPlanner::add_untagged));
    HANSA_CO_RETURN_IF_ERROR(co_await visit_all());

    // 4. Leave out whatever would bring back a manifest that a client has deleted here.
    if (!ports_.options.overwrite) HANSA_CO_RETURN_IF_ERROR(co_await withhold_deleted());
    if (plan_.images.empty()) co_return {};
    add_content();

    // 5. Check who could read the images here, and find the blobs that need no transfer.
    if (present_.visibility != "private" && !ports_.options.accepts_wider_access) {
      const auto is_public = co_await ports_.source.is_public(name_, plan_.images.begin()->first);
      if (!is_public) co_return unknown_access_error(name_, is_public.error());
      if (!*is_public) co_return wider_access_error(name_, present_.visibility);
    }
    co_return co_await find_locations();
  }

 private:
  enum class Arrival : std::uint8_t {
    present,  // The destination has it.
    planned,  // It is a planned image, or arrives with one.
    unknown,
  };
  // A manifest of the source.
  struct Found {
    oci::Digest digest;
    std::string media_type;
    Arrival arrival;
    std::string reached_from;      // The name of an image, for messages.
    bool lacks_referrers = false;  // The source has said so already.
  };
  // The parts of a manifest that the destination may lack.
  struct Parts {
    std::vector<oci::Digest> children;
    std::vector<std::pair<oci::Digest, std::uint64_t>> blobs;  // With their sizes.
  };

  // Runs `step` for all items concurrently. Fails only if it is cancelled.
  template <class Item>
  io::Task<Result<void>> for_each(std::vector<Item> items, io::Task<Result<void>> (RepositoryPlanner::*step)(Item)) {
    const jobs::Step in_turn = [&](std::size_t i) -> io::Task<Result<void>> {
      HANSA_CO_TRY(const auto turn, co_await ports_.turns.take(max_import_turn_wait));
      const auto done = co_await (this->*step)(items[i]);
      if (!done) plan_.problems.push_back(title(items[i]) + ": " + done.error().message);
      co_return {};
    };
    co_return co_await jobs::run_parallel(items.size(), ports_.source.settings().concurrent_plan_requests(), in_turn);
  }
  std::string title(const oci::Tag& tag) const { return name_.text() + ":" + tag.text(); }
  std::string title(const oci::Digest& digest) const { return name_.text() + "@" + digest.text(); }
  std::string title(const Found& found) const { return found.reached_from + ": the manifest " + found.digest.text(); }

  io::Task<Result<void>> list_source_tags() {
    std::set<std::string> invalid;
    const auto tags = co_await ports_.source.tags(name_, invalid);
    // docker-registry answers 404 for a repository that never had a tag. In a list of names it may be a misspelling.
    const bool may_be_empty = !ports_.options.names || !selection_.digests.empty();
    if (!tags && !(may_be_empty && tags.error().code == ErrorCode::not_found)) {
      co_return Error(tags.error()).with_context("failed to list the tags");
    }
    if (tags) remaining_tags_.insert(tags->begin(), tags->end());
    if (!selection_.all_tags) co_return {};
    plan_.source_tags = remaining_tags_.size();
    for (const std::string& tag : invalid) {
      plan_.problems.push_back(name_.text() + ":" + cloud::quote_provider(tag) +
                               ": the tag is invalid; rename it at the source");
    }
    co_return {};
  }

  io::Task<Result<void>> find_deletions() {
    for (const auto& [tag, here] : present_.tags) {
      const bool came_from_source = here.imported_from == ports_.source.id() && tag != oci::import_tag(here.digest);
      if (came_from_source && !remaining_tags_.contains(tag)) plan_.deleted_at_source.push_back(tag);
    }
    std::vector<Lookup> lookups;
    const auto ask = [&](const oci::Tag& tag) {
      if (present_.tags.contains(tag)) return;
      if (lookups.empty() || lookups.back().absent_tags.size() == max_lookup_items) lookups.emplace_back();
      lookups.back().absent_tags.push_back(tag);
    };
    for (const oci::Digest& digest : selection_.digests) ask(oci::import_tag(digest));
    for (const oci::Tag& tag : remaining_tags_) {
      ask(tag);
      if (const auto subject = oci::subject_in_tag(tag.text())) ask(oci::import_tag(*subject));
    }
    for (const Lookup& lookup : lookups) {
      HANSA_CO_TRY(LookupAnswer answer, co_await ports_.destination.look_up(name_, lookup));
      present_.deleted.merge(answer.deleted);
    }
    co_return {};
  }

  std::vector<oci::Tag> take_selected_tags() {
    std::vector<oci::Tag> tags;
    for (const oci::Tag& tag : remaining_tags_) {
      const auto subject = oci::subject_in_tag(tag.text());
      if (!selection_.all_tags && !(subject && seen_.contains(*subject))) continue;
      tags.push_back(tag);
      if (subject) subjects_.insert(*subject);
    }
    for (const oci::Tag& tag : tags) remaining_tags_.erase(tag);
    if (!selection_.all_tags) plan_.source_tags += tags.size();
    return tags;
  }

  std::vector<oci::Digest> unseen_subjects() const {
    std::vector<oci::Digest> unseen;
    if (ports_.options.collects_untagged || scope_ == PlanScope::tags) return unseen;
    for (const oci::Digest& subject : subjects_) {
      if (!seen_.contains(subject) && !refused_.contains(subject)) unseen.push_back(subject);
    }
    return unseen;
  }

  // A tag that the destination has is probably unchanged, and registries count a HEAD as no pull.
  io::Task<Result<void>> compare_tag(oci::Tag tag) {
    if (present_.tags.contains(tag)) {
      HANSA_CO_TRY(const oci::Digest digest, co_await ports_.source.resolve(name_, tag));
      if (digest == present_.tags.at(tag).digest) {
        ++plan_.equal_tags;
        co_return add_tag(tag, digest, present_.tags.at(tag).media_type);
      }
    }
    HANSA_CO_TRY(const SharedManifest manifest, co_await ports_.source.manifest(name_, tag));
    co_return add_tag(tag, manifest->digest, manifest->parsed.media_type);
  }

  // Plans an import tag, without which garbage collection would remove the image.
  io::Task<Result<void>> add_untagged(oci::Digest digest) {
    const auto manifest = co_await ports_.source.manifest(name_, digest);
    if (manifest) co_return add_tag(oci::import_tag(digest), digest, (*manifest)->parsed.media_type);
    // A signature may outlive its image, or be stored in another repository.
    if (manifest.error().code == ErrorCode::not_found && !selection_.digests.contains(digest)) co_return {};
    co_return manifest.error();
  }

  Result<void> add_tag(const oci::Tag& tag, const oci::Digest& digest, const std::string& media_type) {
    const auto current = present_.tags.contains(tag) ? std::optional(present_.tags.at(tag).digest) : std::nullopt;
    if (current != digest) {
      const auto untouched = check_untouched(present_, tag, digest, ports_.source.id());
      if (!untouched && !ports_.options.overwrite) {
        refused_.insert(digest);
        return untouched;
      }
      plan_.images[digest].tags.emplace(tag, current);
      if (const auto subject = oci::subject_of(tag.text(), digest)) {
        plan_.images[digest].is_attachment = true;
        dependents_[*subject].push_back(digest);
      }
    }
    add({digest, media_type, current == digest ? Arrival::present : Arrival::planned, title(tag)});
    return {};
  }

  void add(Found found) {
    if (seen_.size() <= max_planned_manifests && seen_.insert(found.digest).second)
      unvisited_.push_back(std::move(found));
  }

  io::Task<Result<void>> visit_all() {
    for (std::size_t depth = 0; !unvisited_.empty(); ++depth) {
      if (depth == max_layout_depth || seen_.size() > max_planned_manifests) {
        co_return make_error(
            ErrorCode::too_large,
            fmt::format(
                "it has more than {} manifests, or {} levels of indexes and referrers; list its images as NAME@DIGEST",
                max_planned_manifests, max_layout_depth));
      }
      if (!has_referrers_api_ && scope_ == PlanScope::everything) {
        const auto probed = co_await ports_.source.referrers(name_, unvisited_.front().digest);
        has_referrers_api_ = !probed || probed->has_value();  // visit() reports an error.
        unvisited_.front().lacks_referrers = probed && *probed && (*probed)->empty();
      }
      HANSA_CO_RETURN_IF_ERROR(co_await for_each(std::exchange(unvisited_, {}), &RepositoryPlanner::visit));
    }
    co_return {};
  }

  // An index that has arrived is read too, because one of its children may be missing or may have a new referrer.
  io::Task<Result<void>> visit(Found found) {
    if (found.arrival == Arrival::unknown) {
      const auto there = co_await ports_.destination.resolve(name_, found.digest);
      if (there) found.arrival = Arrival::present;
    }
    const bool is_present = found.arrival == Arrival::present;
    if (!is_present ||
        oci::manifest_kind(found.media_type).value_or(oci::ManifestKind::index) == oci::ManifestKind::index) {
      const auto read = co_await ports_.source.manifest(name_, found.digest);
      if (!read && read.error().code != ErrorCode::not_found) unread_.push_back(found.digest);
      if (!read) co_return read.error();
      const SharedManifest& manifest = *read;
      for (const oci::Descriptor& child : manifest->parsed.children) {
        dependents_[child.digest].push_back(found.digest);
        add({child.digest, child.media_type, is_present ? Arrival::unknown : Arrival::planned, found.reached_from});
      }
      if (found.arrival == Arrival::unknown)
        plan_.images[found.digest].is_attachment = manifest->parsed.subject.has_value();
      if (!is_present) note_parts(found.digest, manifest->parsed);
    }
    if (scope_ == PlanScope::tags || !*has_referrers_api_ || found.lacks_referrers) co_return {};
    const auto referrers = co_await ports_.source.referrers(name_, found.digest);
    if (!referrers) co_return Error(referrers.error()).with_context("failed to list the referrers");
    if (!*referrers) {
      co_return make_error(ErrorCode::invalid, "failed to list the referrers, although the source has that API");
    }
    for (const upstream::ListedReferrer& one : **referrers) {
      add({one.descriptor.digest, one.descriptor.media_type, Arrival::unknown, found.reached_from});
    }
    co_return {};
  }

  void note_parts(const oci::Digest& digest, const oci::Manifest& manifest) {
    Parts& parts = missing_[digest];
    for (const oci::Descriptor& blob : manifest.blobs) parts.blobs.emplace_back(blob.digest, blob.size);
    for (const oci::Descriptor& child : manifest.children) parts.children.push_back(child.digest);
    if (manifest.subject) dependents_[manifest.subject->digest].push_back(digest);
  }

  io::Task<Result<void>> withhold_deleted() {
    std::set<oci::Digest> candidates = refused_;
    for (const auto& [digest, parts] : missing_) candidates.insert(digest);
    for (const auto& [digest, image] : plan_.images) candidates.insert(digest);
    const std::vector<Lookup> lookups = lookups_of(candidates, &Lookup::manifests);
    for (const Lookup& lookup : lookups) {
      HANSA_CO_TRY(const LookupAnswer answer, co_await ports_.destination.look_up(name_, lookup));
      for (const oci::Digest& digest : answer.deleted_manifests) withhold(digest, deleted_here);
    }
    // Such a manifest may list a deleted one.
    for (const oci::Digest& digest : unread_) withhold(digest, " could not be read; run the command again");
    co_return {};
  }

  // Takes the manifest out of the plan, with the indexes that list it and with the attachments of both.
  void withhold(const oci::Digest& cause, const char* what_happened) {
    const std::string reason = ": the manifest " + cause.text() + what_happened;
    for (std::vector<oci::Digest> open{cause}; !open.empty();) {
      const oci::Digest digest = open.back();
      open.pop_back();
      if (!plan_.withheld.insert(digest).second) continue;
      open.insert(open.end(), dependents_[digest].begin(), dependents_[digest].end());
      const auto image = plan_.images.extract(digest);
      if (!image) continue;
      if (image.mapped().tags.empty()) plan_.problems.push_back(title(digest) + reason);
      for (const auto& [tag, replaced] : image.mapped().tags) plan_.problems.push_back(title(tag) + reason);
    }
  }

  // Counts the manifests and blobs of the planned images.
  void add_content() {
    std::vector<oci::Digest> open;
    for (const auto& [digest, image] : plan_.images) open.push_back(digest);
    while (!open.empty()) {
      const auto parts = missing_.extract(open.back());
      open.pop_back();
      if (!parts) continue;
      ++plan_.manifests;
      for (const auto& [blob, size] : parts.mapped().blobs) plan_.blobs[blob].size = size;
      open.insert(open.end(), parts.mapped().children.begin(), parts.mapped().children.end());
    }
  }

  io::Task<Result<void>> find_locations() {
    const std::vector<Lookup> lookups = lookups_of(std::views::keys(plan_.blobs), &Lookup::blobs);
    for (const Lookup& lookup : lookups) {
      HANSA_CO_TRY(const LookupAnswer answer, co_await ports_.destination.look_up(name_, lookup));
      for (const oci::Digest& digest : lookup.blobs) {
        if (answer.locations.contains(digest.text()))
          plan_.blobs.at(digest).location = answer.locations.at(digest.text());
      }
    }
    co_return {};
  }

  const PlanPorts ports_;
  RepositoryPlan& plan_;
  const oci::RepositoryName name_;
  const RepositorySelection selection_;
  const PlanScope scope_;
  PresentRepository present_;
  std::set<oci::Tag> remaining_tags_;  // The source's tags that have not been selected yet.
  std::set<oci::Digest> subjects_;     // Those that the selected tags have in their names.
  std::set<oci::Digest> refused_;      // The images of the tags that may not be written.
  std::set<oci::Digest> seen_;
  std::vector<Found> unvisited_;
  std::map<oci::Digest, Parts> missing_;
  std::map<oci::Digest, std::vector<oci::Digest>> dependents_;  // The indexes and attachments of each manifest.
  std::vector<oci::Digest> unread_;                             // The source may have them, but failed to send them.
  std::optional<bool> has_referrers_api_;
};

}  // namespace

io::Task<RepositoryPlan> plan_repository(PlanPorts ports, oci::RepositoryName name, RepositorySelection selection,
                                         PlanScope scope) {
  RepositoryPlan plan{name};
  RepositoryPlanner planner(ports, plan, std::move(selection), scope);
  Result<void> planned = co_await planner.run();
  // A repository that was given up is one problem, and not one for each of its tags.
  if (const auto health = ports.source.health_of(name); !health) planned = health;
  if (planned) co_return plan;
  co_return RepositoryPlan{.name = name,
                           .source_tags = plan.source_tags,
                           .equal_tags = plan.equal_tags,
                           .problems = {name.text() + ": " + planned.error().message}};
}

io::Task<Result<bool>> has_imported_tags(Destination& destination, oci::RepositoryName name,
                                         const SourceRegistry& source) {
  HANSA_CO_TRY(const PresentRepository present, co_await read_present(destination, name));
  co_return std::ranges::any_of(present.tags, [&](const auto& tag) { return tag.second.imported_from == source.id(); });
}

}  // namespace hansa::importer
