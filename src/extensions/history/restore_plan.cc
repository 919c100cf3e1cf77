#include "extensions/history/restore_plan.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/oci/attachment.h"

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
    if (present || tombstone->record.swept) return true;
    HANSA_TRY(const auto deletion, History(view_).first_change_of(name_, deletion_name(referrer), at_ms_.value_or(0)));
    return deletion.has_value();
  }

  Snapshot& view_;
  const oci::RepositoryName& name_;
  const std::optional<std::int64_t> at_ms_;
  std::size_t own_ = 0;
  std::size_t attached_ = 0;
};

Result<void> add_tag_step(Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag,
                          const std::optional<oci::Digest>& target, std::vector<RestoreStep>& steps) {
  HANSA_TRY(const auto now, view.tag(name, tag));
  const auto current = now ? std::optional(now->manifest.digest) : std::nullopt;
  if (current != target) steps.push_back({name, tag, current, target});
  return {};
}

// Adds a manifest that was deleted after the time, unless it came later or returns with a tag.
Result<void> add_manifest_step(Snapshot& view, const oci::RepositoryName& name, const ChangeRow& deletion,
                               std::int64_t to_ms, std::vector<RestoreStep>& steps) {
  const oci::Digest& digest = *deletion.from;
  HANSA_TRY(const auto present, view.manifest(name, digest));
  HANSA_TRY(const auto tombstone, view.tombstone(name, digest));
  if (present || (tombstone && tombstone->record.manifest.first_push_ms() > to_ms)) return {};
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
  steps.push_back({name, std::nullopt, std::nullopt, digest});
  return {};
}

// Adds the steps after the name `after` until there are enough, and then sets `next`.
Result<void> add_repository_steps(Snapshot& view, const oci::RepositoryName& name, std::int64_t to_ms,
                                  std::string after, RestoreSteps& page) {
  while (true) {
    HANSA_TRY(const auto changes, History(view).first_changes(name, to_ms, after, max_steps_per_request));
    if (changes.empty()) return {};
    for (const ChangeRow& change : changes) {
      if (page.steps.size() == max_steps_per_request) {
        page.next = name.text() + ":" + after;
        return {};
      }
      after = change.name;
      if (change.name.starts_with(catalog::deleted_manifest_mark)) {
        if (change.from) HANSA_CHECK(add_manifest_step(view, name, change, to_ms, page.steps));
        continue;
      }
      HANSA_TRY(const auto tag, oci::Tag::parse(change.name));
      HANSA_CHECK(add_tag_step(view, name, tag, change.from, page.steps));
    }
  }
}

Result<RestoreSteps> point_in_time_steps(Snapshot& view, const RestoreRequest& request,
                                         const std::function<bool(const oci::RepositoryName&)>& is_visible) {
  RestoreSteps page;
  const std::string& first = request.repository ? request.repository->text() : request.name_space;
  const std::string prefix = first + "/";
  const std::size_t colon = request.after.find(':');
  std::string repository = colon == std::string::npos ? first : request.after.substr(0, colon);
  std::string after = colon == std::string::npos ? "" : request.after.substr(colon + 1);
  while (repository == first || (!request.repository && repository.starts_with(prefix))) {
    HANSA_TRY(const auto name, oci::RepositoryName::parse(repository));
    if (is_visible(name)) HANSA_CHECK(add_repository_steps(view, name, *request.to_ms, after, page));
    if (!page.next.empty()) break;
    after.clear();
    // Names such as "team-b" sort between "team" and "team/a".
    HANSA_TRY(repository, History(view).next_changed_repository(std::max(repository, prefix)));
  }
  return page;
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
                                 std::optional<std::int64_t> to_ms, std::vector<RestoreStep>& steps) {
  if (to_ms) {
    HANSA_TRY(const auto change, History(view).first_change_of(name, tag.text(), *to_ms));
    return change && change->from ? add_tag_step(view, name, tag, change->from, steps) : Result<void>();
  }
  HANSA_TRY(const auto current, view.tag(name, tag));
  HANSA_TRY(const auto previous, previous_value(view, name, tag));
  if (!current && previous) steps.push_back({name, tag, std::nullopt, previous});
  return {};
}

Result<std::optional<oci::Digest>> requested_value(Snapshot& view, const RestoreRequest& request) {
  if (request.digest) return request.digest;
  const oci::RepositoryName& name = *request.repository;
  if (!request.to_ms) {
    HANSA_TRY(const auto previous, previous_value(view, name, *request.tag));
    if (previous) return previous;
  } else {
    HANSA_TRY(const auto change, History(view).first_change_of(name, request.tag->text(), *request.to_ms));
    HANSA_TRY(const auto current, view.tag(name, *request.tag));
    if (change) return change->from;
    if (current) return std::optional(current->manifest.digest);
  }
  return make_error(ErrorCode::not_found, Subject::tag,
                    "the history has no earlier value of " + name.text() + ":" + request.tag->text());
}

Result<RestoreSteps> one_image_steps(Snapshot& view, const RestoreRequest& request) {
  RestoreSteps page;
  const oci::RepositoryName& name = *request.repository;
  HANSA_TRY(const auto target, requested_value(view, request));
  ImageWalk walk(view, name, request.to_ms);
  HANSA_TRY(const bool available, target ? walk.visit(*target) : true);
  for (const oci::Digest& part : walk.reached) {
    for (const oci::Tag& tag : oci::attachment_tags(part)) {
      HANSA_CHECK(add_attachment_step(view, name, tag, request.to_ms, page.steps));
    }
  }
  const std::size_t attachments = page.steps.size();
  if (request.tag) HANSA_CHECK(add_tag_step(view, name, *request.tag, target, page.steps));
  if (page.steps.size() == attachments && (!available || !walk.content.absent.empty())) {
    page.steps.push_back({name, std::nullopt, std::nullopt, target});
  }
  return page;
}

}  // namespace

Result<RestoreSteps> restore_steps(Snapshot& view, const RestoreRequest& request,
                                   const std::function<bool(const oci::RepositoryName&)>& is_visible) {
  return request.tag || request.digest ? one_image_steps(view, request)
                                       : point_in_time_steps(view, request, is_visible);
}

Result<ImageContent> content_of(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                std::optional<std::int64_t> at_ms) {
  ImageWalk walk(view, name, at_ms);
  HANSA_TRY(walk.content.available, walk.visit(digest));
  return std::move(walk.content);
}

}  // namespace hansa::history
