#include "extensions/history/restore_plan.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/oci/attachment.h"
#include "catalog/plan/plan_history.h"

namespace hansa::history {
namespace {

using catalog::ChangeRow;
using catalog::History;
using catalog::Snapshot;

constexpr std::size_t max_image_depth = 32;
constexpr std::size_t max_examined_changes = 100;  // Of one tag or digest.

std::string deletion_name(const oci::Digest& digest) {
  return std::string(catalog::deleted_manifest_mark) + digest.text();
}

class ImageWalk {
 public:
  ImageWalk(Snapshot& view, const oci::RepositoryName& name, std::optional<std::int64_t> at_ms)
      : view_(view), name_(name), at_ms_(at_ms) {}

  // Returns false if the manifest is neither present nor kept. Any pusher can attach any number of referrers, so they
  // have a limit of their own and never make the walk fail.
  Result<bool> visit(const oci::Digest& digest, std::size_t depth = 0, bool attached = false) {
    if (reached.contains(digest)) return true;
    HANSA_TRY(const auto present, view_.manifest(name_, digest));
    HANSA_TRY(const bool kept, History(view_).keeps_tombstone(name_, digest));
    if (!present && !kept) return false;
    if (++(attached ? attached_ : own_) > max_manifests_per_image || depth == max_image_depth) {
      content.truncated = true;
      return true;
    }
    reached.insert(digest);
    HANSA_CHECK(visit_children(digest, depth, attached));
    if (!present) content.absent.push_back(digest);
    if (attached_ > max_manifests_per_image) return true;
    HANSA_TRY(const auto referrers, History(view_).referrers_of(name_, digest, max_manifests_per_image + 1));
    for (const oci::Digest& referrer : referrers) {
      HANSA_TRY(const bool wanted, is_wanted(referrer));
      if (wanted) HANSA_CHECK(visit(referrer, depth + 1, true));
    }
    return true;
  }

  ImageContent content;
  std::set<oci::Digest> reached;

 private:
  Result<void> visit_children(const oci::Digest& digest, std::size_t depth, bool attached) {
    HANSA_TRY(const auto references, view_.references(name_, digest));
    if (!references) {
      return make_error(ErrorCode::unavailable, Subject::manifest,
                        "the references of " + digest.text() + " are still loading; try again soon");
    }
    for (const oci::Digest& child : references->children) {
      HANSA_TRY(const bool available, visit(child, depth + 1, attached));
      if (!available) ++content.lost_children;
    }
    return {};
  }

  // Deleting a signature is the way to withdraw it.
  Result<bool> is_wanted(const oci::Digest& referrer) {
    HANSA_TRY(const auto present, view_.manifest_record(name_, referrer));
    HANSA_TRY(const auto tombstone, view_.tombstone(name_, referrer));
    const catalog::ManifestRecord& record = present ? present->record : tombstone->record.manifest;
    if (at_ms_ && record.first_push_ms() > *at_ms_) return false;
    if (!at_ms_) return true;
    HANSA_TRY(const auto next, History(view_).first_change_of(name_, deletion_name(referrer), *at_ms_));
    return next ? next->from.has_value() : present || tombstone->record.swept;
  }

  Snapshot& view_;
  const oci::RepositoryName& name_;
  const std::optional<std::int64_t> at_ms_;
  std::size_t own_ = 0;
  std::size_t attached_ = 0;
};

// The time to go back to, and the present.
struct RestoreTimes {
  std::int64_t to_ms = 0;
  std::int64_t now_ms = 0;
};

// `first` is the first change after the time.
Result<bool> is_wrongly_timed(Snapshot& view, const oci::RepositoryName& name, const ChangeRow& first,
                              RestoreTimes times) {
  if (first.time_ms > times.now_ms + 2 * catalog::max_clock_skew_ms) return true;
  return History(view).is_followed_by_earlier(name, first, times.to_ms);
}

// Returns false if the tag has that value already.
Result<bool> add_tag_step(Snapshot& view, RestoreStep step, std::vector<RestoreStep>& steps) {
  HANSA_TRY(const auto now, view.tag(step.repository, *step.tag));
  if (now) step.current = now->manifest.digest;
  if (step.current == step.target && !step.has_wrong_time) return false;
  steps.push_back(std::move(step));
  return true;
}

Result<bool> add_undoing_step(Snapshot& view, const oci::RepositoryName& name, const ChangeRow& first,
                              RestoreTimes times, std::vector<RestoreStep>& steps) {
  HANSA_TRY(const auto tag, oci::Tag::parse(first.name));
  HANSA_TRY(const bool wrong, is_wrongly_timed(view, name, first, times));
  return add_tag_step(view, {name, tag, std::nullopt, first.from, wrong}, steps);
}

// A manifest can be pushed again after its children and referrers were collected.
Result<void> add_parts_step(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                            std::int64_t to_ms, std::set<oci::Digest>& examined, std::vector<RestoreStep>& steps) {
  if (!examined.insert(digest).second) return {};
  // If the image cannot be examined, its step reports why, and the others go on.
  const auto content = content_of(view, name, digest, to_ms);
  if (!content || !content->absent.empty()) steps.push_back({name, std::nullopt, std::nullopt, digest});
  return {};
}

// Adds a manifest that was deleted after the time, unless it came later or returns with a tag.
Result<void> add_manifest_step(Snapshot& view, const oci::RepositoryName& name, const ChangeRow& deletion,
                               RestoreTimes times, std::set<oci::Digest>& examined, std::vector<RestoreStep>& steps) {
  const std::int64_t to_ms = times.to_ms;
  const oci::Digest& digest = *deletion.from;
  HANSA_TRY(const auto present, view.manifest_record(name, digest));
  HANSA_TRY(const auto tombstone, view.tombstone(name, digest));
  if (present && present->record.first_push_ms() > to_ms) return {};
  if (present) return add_parts_step(view, name, digest, to_ms, examined, steps);
  if (tombstone && tombstone->record.manifest.first_push_ms() > to_ms) return {};
  HANSA_TRY(const auto stored, view.get(deletion.key));
  HANSA_TRY(const auto entry, catalog::decode_activity(stored->value));
  const std::vector<oci::Tag>& last_tags = entry.changes.front().tags;
  if (!tombstone && !last_tags.empty()) return {};  // Its age is unknown, and their steps say whether it is missed.
  HANSA_TRY(auto changes, History(view).changes_keeping(name, digest, max_examined_changes));
  for (const oci::Tag& tag : last_tags) changes.emplace_back().name = tag.text();
  for (const ChangeRow& change : changes) {
    if (change.name.starts_with(catalog::deleted_manifest_mark)) continue;
    HANSA_TRY(const auto first, History(view).first_change_of(name, change.name, to_ms));
    if (first && first->from == digest) return {};
  }
  HANSA_TRY(const bool wrong, is_wrongly_timed(view, name, deletion, times));
  steps.push_back({name, std::nullopt, std::nullopt, digest, wrong});
  return {};
}

// Adds the steps after the name `after` until there are enough, and then sets `next`.
Result<void> add_repository_steps(Snapshot& view, const oci::RepositoryName& name, RestoreTimes times,
                                  std::string after, RestoreSteps& page) {
  std::set<oci::Digest> examined;
  while (true) {
    HANSA_TRY(const auto changes, History(view).first_changes(name, times.to_ms, after, max_steps_per_request));
    if (changes.empty()) return {};
    for (const ChangeRow& change : changes) {
      if (page.steps.size() == max_steps_per_request) {
        page.next = name.text() + ":" + after;
        return {};
      }
      after = change.name;
      if (change.name.starts_with(catalog::deleted_manifest_mark)) {
        if (change.from) HANSA_CHECK(add_manifest_step(view, name, change, times, examined, page.steps));
        continue;
      }
      HANSA_TRY(const bool differs, add_undoing_step(view, name, change, times, page.steps));
      if (!differs && change.from)
        HANSA_CHECK(add_parts_step(view, name, *change.from, times.to_ms, examined, page.steps));
    }
  }
}

Result<bool> is_known_repository(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto state, view.repository_state(name));
  HANSA_TRY(const auto changes, History(view).first_changes(name, 0, "", 1));
  return state || !changes.empty();
}

Result<RestoreSteps> point_in_time_steps(Snapshot& view, const RestoreRequest& request, RestoreTimes times,
                                         const std::function<bool(const oci::RepositoryName&)>& is_visible) {
  RestoreSteps page;
  const std::string& first = request.repository ? request.repository->text() : request.name_space;
  const std::string prefix = first + "/";
  const std::size_t colon = request.after.find(':');
  std::string repository = colon == std::string::npos ? first : request.after.substr(0, colon);
  std::string after = colon == std::string::npos ? "" : request.after.substr(colon + 1);
  bool known = !request.after.empty();
  while (repository == first || (!request.repository && repository.starts_with(prefix))) {
    HANSA_TRY(const auto name, oci::RepositoryName::parse(repository));
    if (is_visible(name)) {
      HANSA_TRY(known, known ? Result<bool>(true) : is_known_repository(view, name));
      HANSA_CHECK(add_repository_steps(view, name, times, after, page));
    }
    if (!page.next.empty()) break;
    after.clear();
    // Names such as "team-b" sort between "team" and "team/a".
    HANSA_TRY(repository, History(view).next_changed_repository(std::max(repository, prefix)));
  }
  if (known) return page;
  return make_error(ErrorCode::not_found, Subject::repository,
                    request.repository
                        ? "there is no repository " + first + "; if you mean a namespace, use --namespace"
                        : "there is no history of a namespace " + first + " that you may see");
}

// Returns the digest that the tag last lost.
Result<std::optional<oci::Digest>> previous_value(Snapshot& view, const oci::RepositoryName& name,
                                                  const oci::Tag& tag) {
  HANSA_TRY(const auto changes, History(view).changes_of(name, tag.text(), max_examined_changes));
  const auto found = std::ranges::find_if(changes, [](const ChangeRow& change) { return change.from.has_value(); });
  return found == changes.end() ? std::nullopt : found->from;
}

// Without a time, an attachment tag that exists is left alone, and a missing one gets its last value.
Result<void> add_attachment_step(Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag,
                                 std::optional<RestoreTimes> times, std::vector<RestoreStep>& steps) {
  if (times) {
    HANSA_TRY(const auto change, History(view).first_change_of(name, tag.text(), times->to_ms));
    if (change && change->from) HANSA_CHECK(add_undoing_step(view, name, *change, *times, steps));
    return {};
  }
  HANSA_TRY(const auto current, view.tag(name, tag));
  HANSA_TRY(const auto previous, previous_value(view, name, tag));
  if (!current && previous) steps.push_back({name, tag, std::nullopt, previous});
  return {};
}

// A repeated command would put back the image that the first one has replaced.
Result<void> require_not_restored(Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag) {
  HANSA_TRY(const auto last, History(view).changes_of(name, tag.text(), 1));
  if (last.empty()) return {};
  HANSA_TRY(const auto stored, view.get(last.front().key));
  HANSA_TRY(const auto entry, catalog::decode_activity(stored->value));
  if (entry.action != catalog::cause::restore) return {};
  const std::string image = name.text() + ":" + tag.text();
  return make_error(ErrorCode::exists, Subject::request,
                    "the last change of " + image + " was a restore; to change it again, name " + image + "@DIGEST");
}

Result<RestoreStep> requested_step(Snapshot& view, const RestoreRequest& request, std::optional<RestoreTimes> times) {
  const oci::RepositoryName& name = *request.repository;
  RestoreStep step{name, request.tag, std::nullopt, request.digest};
  if (step.target) return step;
  if (!times) {
    HANSA_CHECK(require_not_restored(view, name, *request.tag));
    HANSA_TRY(step.target, previous_value(view, name, *request.tag));
    if (step.target) return step;
  } else {
    HANSA_TRY(const auto change, History(view).first_change_of(name, request.tag->text(), times->to_ms));
    HANSA_TRY(const auto current, view.tag(name, *request.tag));
    HANSA_TRY(step.has_wrong_time, change ? is_wrongly_timed(view, name, *change, *times) : false);
    if (change || current) {
      step.target = change ? change->from : current->manifest.digest;
      return step;
    }
  }
  return make_error(ErrorCode::not_found, Subject::tag,
                    "the history has no earlier value of " + name.text() + ":" + request.tag->text());
}

Result<RestoreSteps> one_image_steps(Snapshot& view, const RestoreRequest& request, std::optional<RestoreTimes> times) {
  RestoreSteps page;
  const oci::RepositoryName& name = *request.repository;
  HANSA_TRY(const RestoreStep step, requested_step(view, request, times));
  const auto target = step.has_wrong_time ? std::nullopt : step.target;
  ImageWalk walk(view, name, request.to_ms);
  HANSA_TRY(const bool available, target ? walk.visit(*target) : true);
  for (const oci::Digest& part : walk.reached) {
    for (const oci::Tag& tag : oci::attachment_tags(part)) {
      HANSA_CHECK(add_attachment_step(view, name, tag, times, page.steps));
    }
  }
  const std::size_t attachments = page.steps.size();
  if (request.tag) HANSA_CHECK(add_tag_step(view, step, page.steps));
  if (page.steps.size() == attachments && (!available || !walk.content.absent.empty())) {
    page.steps.push_back({name, std::nullopt, std::nullopt, target});
  }
  return page;
}

}  // namespace

Result<RestoreSteps> restore_steps(Snapshot& view, const RestoreRequest& request, std::int64_t now_ms,
                                   const std::function<bool(const oci::RepositoryName&)>& is_visible) {
  const auto times = request.to_ms ? std::optional(RestoreTimes{*request.to_ms, now_ms}) : std::nullopt;
  return request.tag || request.digest ? one_image_steps(view, request, times)
                                       : point_in_time_steps(view, request, *times, is_visible);
}

Result<ImageContent> content_of(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                std::optional<std::int64_t> at_ms) {
  ImageWalk walk(view, name, at_ms);
  HANSA_TRY(walk.content.available, walk.visit(digest));
  return std::move(walk.content);
}

}  // namespace hansa::history
