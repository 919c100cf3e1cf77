#include "extensions/history/restore_plan.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/oci/attachment.h"
#include "catalog/plan/plan_history.h"
#include "catalog/query/former_order.h"

namespace hansa::history {
namespace {

using catalog::ChangeRow;
using catalog::History;
using catalog::Snapshot;

// The time to go back to, and the present.
struct RestoreTimes {
  std::int64_t to_ms = 0;
  std::int64_t now_ms = 0;
};

// Returns true if a wrong clock makes the value at the requested time unknown: `first`, the first change after that
// time, lies in the future, or a later change has a time before the requested one.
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
  if (step.target) {
    HANSA_TRY(step.order, former_order(view, step.repository, *step.target, *step.tag));
  }
  steps.push_back(std::move(step));
  return true;
}

Result<bool> add_undoing_step(Snapshot& view, const oci::RepositoryName& name, const ChangeRow& first,
                              RestoreTimes times, std::vector<RestoreStep>& steps) {
  HANSA_TRY(const auto tag, oci::Tag::parse(first.name));
  HANSA_TRY(const bool wrong, is_wrongly_timed(view, name, first, times));
  return add_tag_step(view, {name, tag, std::nullopt, first.from, wrong, {times.to_ms}}, steps);
}

// Returns true if the value before the change was a build cache that has gone since.
Result<bool> has_lost_build_cache(Snapshot& view, const oci::RepositoryName& name, const ChangeRow& row) {
  if (!row.from) return false;
  HANSA_TRY(const auto present, view.manifest(name, *row.from));
  if (present) return false;
  HANSA_TRY(const auto entry, catalog::find_or_default<catalog::ActivityRecord>(view, row.key));
  return std::ranges::any_of(entry.record.changes, [&row](const catalog::TagChange& change) {
    return change.from == row.from && change.was_build_cache;
  });
}

// Collects the steps of one request that undo the changes since a time.
class ChangeScan {
 public:
  ChangeScan(Snapshot& view, RestoreTimes times, RestoreSteps& page) : view_(view), times_(times), page_(page) {}

  // Adds the steps for the names after `after`, and sets `next` if it reaches a limit. With `subjects`, it adds only
  // their newer referrers.
  Result<void> add_repository(const oci::RepositoryName& name, std::string after,
                              const std::set<oci::Digest>* subjects = nullptr) {
    walked_.clear();
    while (true) {
      HANSA_TRY(std::string changed, History(view_).next_changed_name(name, after));
      if (changed.empty() || !admit(name, after)) return {};
      after = std::move(changed);
      HANSA_TRY(auto change, History(view_).first_change_of(name, after, times_.to_ms));
      if (!change) continue;
      // Such a cache counts as absent at that time. Otherwise every restore of its repository would report a failure.
      HANSA_TRY(const bool was_cache, has_lost_build_cache(view_, name, *change));
      if (was_cache) change->from.reset();
      if (!after.starts_with(catalog::deleted_manifest_mark)) {
        HANSA_TRY(const bool differs, add_undoing_step(view_, name, *change, times_, page_.steps));
        if (!differs && change->from) add_missing_parts(name, *change->from);
      } else if (!change->from) {
        HANSA_RETURN_IF_ERROR(add_newer_referrer(name, *change, subjects));
      } else if (subjects == nullptr) {
        HANSA_RETURN_IF_ERROR(add_deleted_manifest(name, *change));
      }
    }
  }

  void add_denied(const oci::RepositoryName& name) {
    if (admit(name, "")) page_.denied.push_back(name);
  }

 private:
  bool admit(const oci::RepositoryName& name, const std::string& after) {
    const bool has_space = page_.steps.size() + page_.denied.size() < max_steps_per_request;
    if (has_space && examined_++ < max_examined_per_request) return true;
    page_.next = name.text() + ":" + after;
    return false;
  }

  // Adds a step for an image that is present but lacks parts. That happens if a client pushes an index again after its
  // children and referrers were collected.
  void add_missing_parts(const oci::RepositoryName& name, const oci::Digest& digest) {
    if (!walked_.insert(digest).second) return;
    // If the image cannot be examined, its step reports why, and the others go on.
    const auto content = content_of(view_, name, digest, {times_.to_ms});
    if (content) examined_ += content->examined;
    if (content && content->absent.empty() && !content->truncated) return;
    page_.steps.push_back({name, std::nullopt, std::nullopt, digest, false, {times_.to_ms}});
  }

  Result<void> add_newer_referrer(const oci::RepositoryName& name, const ChangeRow& arrival,
                                  const std::set<oci::Digest>* subjects) {
    HANSA_TRY(const auto digest, oci::Digest::parse(arrival.name.substr(catalog::deleted_manifest_mark.size())));
    HANSA_TRY(const auto present, view_.manifest_record(name, digest));
    if (!present || !present->record.owning_subject()) return {};
    if (subjects != nullptr && !subjects->contains(*present->record.subject)) return {};
    HANSA_TRY(const bool wrong, is_wrongly_timed(view_, name, arrival, times_));
    page_.steps.push_back({name, std::nullopt, digest, std::nullopt, wrong});
    return {};
  }

  // Adds a manifest that was deleted after the time, unless it came later or returns with a tag.
  Result<void> add_deleted_manifest(const oci::RepositoryName& name, const ChangeRow& deletion) {
    const oci::Digest& digest = *deletion.from;
    HANSA_TRY(const auto present, view_.manifest_record(name, digest));
    HANSA_TRY(const auto tombstone, view_.tombstone(name, digest));
    if (present && present->record.first_push_ms() <= times_.to_ms) add_missing_parts(name, digest);
    if (present || (tombstone && tombstone->record.manifest.first_push_ms() > times_.to_ms)) return {};
    HANSA_TRY(const auto entry, catalog::find_record<catalog::ActivityRecord>(view_, deletion.key));
    const std::vector<oci::Tag>& last_tags = entry->changes.front().tags;
    // A collected manifest that had tags gets no step. Its age is unknown, and the steps of its tags report the loss.
    if (!tombstone && !last_tags.empty()) return {};
    // A tag beyond this limit only causes a step that has nothing to do.
    HANSA_TRY(auto changes, History(view_).changes_keeping(name, digest, max_examined_changes));
    for (const oci::Tag& tag : last_tags) changes.emplace_back().name = tag.text();
    for (const ChangeRow& change : changes) {
      if (change.name.starts_with(catalog::deleted_manifest_mark)) continue;
      ++examined_;
      HANSA_TRY(const auto first, History(view_).first_change_of(name, change.name, times_.to_ms));
      if (first && first->from == digest) return {};
    }
    HANSA_TRY(const bool wrong, is_wrongly_timed(view_, name, deletion, times_));
    page_.steps.push_back({name, std::nullopt, std::nullopt, digest, wrong, {times_.to_ms}});
    return {};
  }

  Snapshot& view_;
  const RestoreTimes times_;
  RestoreSteps& page_;
  std::set<oci::Digest> walked_;  // In the present repository.
  std::size_t examined_ = 0;
};

Result<bool> is_known_repository(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto state, view.repository_state(name));
  HANSA_TRY(const std::string changed, History(view).next_changed_name(name, ""));
  return state || !changed.empty();
}

Result<RestoreSteps> point_in_time_steps(Snapshot& view, const RestoreRequest& request, RestoreTimes times,
                                         const FindRight& right_in) {
  RestoreSteps page;
  ChangeScan scan(view, times, page);
  const std::string& first = request.repository ? request.repository->text() : request.name_space;
  const std::string prefix = first + "/";
  const std::size_t colon = request.after.find(':');
  std::string repository = colon == std::string::npos ? first : request.after.substr(0, colon);
  std::string after = colon == std::string::npos ? "" : request.after.substr(colon + 1);
  bool known = !request.after.empty();
  while (repository == first || (!request.repository && repository.starts_with(prefix))) {
    HANSA_TRY(const auto name, oci::RepositoryName::parse(repository));
    const RestoreRight right = right_in(name);
    HANSA_TRY(const bool visible, right == RestoreRight::none ? false : is_known_repository(view, name));
    known = known || visible;
    if (visible && right == RestoreRight::see) scan.add_denied(name);
    if (visible && right == RestoreRight::push) HANSA_RETURN_IF_ERROR(scan.add_repository(name, after));
    if (!page.next.empty()) break;
    after.clear();
    // The search starts at "team/", because other namespaces such as "team-b" sort between "team" and "team/a".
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

// Returns when the tag last lost the image, or else when the repository did. It is the present for an image in use.
Result<Moment> moment_of_loss(Snapshot& view, const RestoreStep& step) {
  const oci::RepositoryName& name = step.repository;
  if (step.tag) {
    HANSA_TRY(const auto current, view.tag(name, *step.tag));
    if (current && current->manifest.digest == step.target) return Moment{};
    HANSA_TRY(const auto loss, History(view).last_loss(name, step.tag->text(), *step.target));
    if (!loss.empty()) return moment_of(view, loss.front());
  }
  HANSA_TRY(const auto tags, view.tags_of(name, *step.target, 1));
  if (!tags.empty()) return Moment{};
  HANSA_TRY(const std::string last_tag, History(view).last_tag_of(name, *step.target));
  Moment latest;
  for (const std::string& changed : {last_tag, std::string(catalog::deleted_manifest_mark) + step.target->text()}) {
    HANSA_TRY(const auto loss, History(view).last_loss(name, changed, *step.target));
    HANSA_TRY(Moment moment, loss.empty() ? Moment{} : moment_of(view, loss.front()));
    if (moment.commit > latest.commit) latest = std::move(moment);
  }
  return latest;
}

// Adds the step for a tag such as "sha256-<hex>.sig". Unless the request names a time, an existing tag stays while the
// image has another tag, because the users of that tag rely on the present signatures.
Result<void> add_attachment_step(Snapshot& view, const RestoreStep& image, const oci::Tag& tag,
                                 std::optional<RestoreTimes> times, std::vector<RestoreStep>& steps) {
  const oci::RepositoryName& name = image.repository;
  HANSA_TRY(const auto change, first_change_after(view, name, tag.text(), image.moment));
  if (!change || tag == image.tag) return {};
  HANSA_TRY(const auto current, view.tag(name, tag));
  const auto value = change->from || !current ? change->from : std::optional(current->manifest.digest);
  if (value == oci::subject_in_tag(tag.text())) return {};  // A tag that names its own manifest is an ordinary one.
  HANSA_TRY(const auto users, view.tags_of(name, *image.target, 1));
  if (times) {
    HANSA_RETURN_IF_ERROR(add_undoing_step(view, name, *change, *times, steps));
  } else if (change->from && (!current || users.empty())) {
    HANSA_RETURN_IF_ERROR(add_tag_step(view, {name, tag, std::nullopt, change->from, false, image.moment}, steps));
  }
  return {};
}

// Refuses to undo the last change of a tag if that change was a restore. Otherwise a repeated command would put back
// the bad image that the first one has replaced.
Result<void> require_not_restored(Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag) {
  HANSA_TRY(const auto last, History(view).changes_of(name, tag.text(), 1));
  if (last.empty()) return {};
  HANSA_TRY(const auto entry, catalog::find_record<catalog::ActivityRecord>(view, last.front().key));
  if (entry->action != catalog::cause::restore) return {};
  const std::string image = name.text() + ":" + tag.text();
  return make_error(ErrorCode::wrong_state, Subject::request,
                    "the last change of " + image + " was a restore; to change it again, name " + image + "@DIGEST");
}

Result<RestoreStep> requested_step(Snapshot& view, const RestoreRequest& request, std::optional<RestoreTimes> times) {
  const oci::RepositoryName& name = *request.repository;
  RestoreStep step{name, request.tag, std::nullopt, request.digest};
  if (step.target) return step;
  if (!times) {
    HANSA_RETURN_IF_ERROR(require_not_restored(view, name, *request.tag));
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

Result<void> add_image_steps(Snapshot& view, const RestoreStep& step, const ImageContent& content,
                             std::optional<RestoreTimes> times, std::vector<RestoreStep>& steps) {
  for (const oci::Digest& part : content.reached) {
    for (const oci::Tag& tag : oci::attachment_tags(part))
      HANSA_RETURN_IF_ERROR(add_attachment_step(view, step, tag, times, steps));
  }
  HANSA_TRY(const bool differs, step.tag ? add_tag_step(view, step, steps) : false);
  if (!differs && step.target && (!content.available || !content.absent.empty() || content.truncated)) {
    steps.push_back({step.repository, std::nullopt, std::nullopt, step.target, false, step.moment});
  }
  return {};
}

Result<RestoreSteps> one_image_steps(Snapshot& view, const RestoreRequest& request, std::optional<RestoreTimes> times) {
  RestoreSteps page;
  const oci::RepositoryName& name = *request.repository;
  HANSA_TRY(RestoreStep step, requested_step(view, request, times));
  HANSA_TRY(step.moment, times ? Moment{times->to_ms} : moment_of_loss(view, step));
  HANSA_TRY(const ImageContent content,
            step.target && !step.has_wrong_time ? content_of(view, name, *step.target, step.moment) : ImageContent{});
  if (request.after.empty()) HANSA_RETURN_IF_ERROR(add_image_steps(view, step, content, times, page.steps));
  if (times && !content.reached.empty()) {
    const std::string after =
        std::max(request.after.substr(request.after.find(':') + 1), std::string(catalog::deleted_manifest_mark));
    HANSA_RETURN_IF_ERROR(ChangeScan(view, *times, page).add_repository(name, after, &content.reached));
  }
  return page;
}

}  // namespace

Result<RestoreSteps> restore_steps(Snapshot& view, const RestoreRequest& request, std::int64_t now_ms,
                                   const FindRight& right_in) {
  const auto times = request.to_ms ? std::optional(RestoreTimes{*request.to_ms, now_ms}) : std::nullopt;
  return request.tag || request.digest ? one_image_steps(view, request, times)
                                       : point_in_time_steps(view, request, *times, right_in);
}

}  // namespace hansa::history
