#include "extensions/history/image_content.h"

#include <tuple>
#include <utility>

namespace hansa::history {
namespace {

using catalog::ChangeRow;
using catalog::History;
using catalog::Snapshot;

constexpr std::size_t max_image_depth = 32;

class ImageWalk {
 public:
  ImageWalk(Snapshot& view, const oci::RepositoryName& name, const Moment& moment)
      : view_(view), name_(name), moment_(moment) {}

  // Returns false if the manifest is neither present nor kept. Any pusher can attach any number of referrers, so they
  // have a limit of their own and never make the walk fail.
  Result<bool> visit(const oci::Digest& digest, std::size_t depth = 0, bool attached = false) {
    if (content.reached.contains(digest)) return true;
    content.truncated = content.truncated || depth == max_image_depth;
    if (depth == max_image_depth || !admit(attached ? attached_ : own_)) return true;
    HANSA_TRY(const auto present, view_.manifest(name_, digest));
    HANSA_TRY(const bool kept, History(view_).keeps_tombstone(name_, digest));
    if (!present && !kept) return false;
    content.reached.insert(digest);
    HANSA_RETURN_IF_ERROR(visit_children(digest, depth, attached));
    if (!present) content.absent.push_back(digest);
    if (!present && attached) content.returning_referrers.push_back(digest);
    HANSA_TRY(const auto referrers, History(view_).referrers_of(name_, digest, max_manifests_per_image - listed_ + 1));
    for (const oci::Digest& referrer : referrers) {
      if (!admit(listed_)) break;
      HANSA_TRY(const bool wanted, is_wanted(referrer));
      if (wanted) HANSA_RETURN_IF_ERROR(visit(referrer, depth + 1, true));
    }
    return true;
  }

  ImageContent content;

 private:
  bool admit(std::size_t& count) {
    if (count == max_manifests_per_image) {
      content.truncated = true;
      return false;
    }
    ++count;
    ++content.examined;
    return true;
  }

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

  Result<bool> is_wanted(const oci::Digest& referrer) {
    HANSA_TRY(const auto present, view_.manifest_record(name_, referrer));
    HANSA_TRY(const auto tombstone, view_.tombstone(name_, referrer));
    const catalog::ManifestRecord& record = present ? present->record : tombstone->record.manifest;
    if (moment_.time_ms && moment_.key.empty() && record.first_push_ms() > *moment_.time_ms) return false;
    const std::string changed = std::string(catalog::deleted_manifest_mark) + referrer.text();
    HANSA_TRY(const auto next, first_change_after(view_, name_, changed, moment_));
    if (next) return next->from.has_value();
    if (present || tombstone->record.swept) return true;
    HANSA_TRY(const bool kept, History(view_).keeps_tombstone(name_, referrer));
    if (kept) content.withdrawn_referrers.push_back(referrer);
    return false;
  }

  Snapshot& view_;
  const oci::RepositoryName& name_;
  const Moment& moment_;
  std::size_t own_ = 0;
  std::size_t attached_ = 0;
  std::size_t listed_ = 0;
};

}  // namespace

Result<Moment> moment_of(Snapshot& view, const ChangeRow& change) {
  HANSA_TRY(const auto stored, view.get(change.key));
  return Moment{change.time_ms, stored->create, change.key};
}

Result<std::optional<ChangeRow>> first_change_after(Snapshot& view, const oci::RepositoryName& name,
                                                    std::string_view changed, const Moment& moment) {
  std::optional<ChangeRow> first;
  if (!moment.time_ms) return first;
  if (!moment.key.empty()) {
    HANSA_TRY(const auto changes, History(view).changes_of(name, changed, max_examined_changes));
    for (const ChangeRow& change : changes) {
      HANSA_TRY(const Moment made, moment_of(view, change));
      // The restore of a backup writes many entries in one commit.
      if (std::tie(made.commit, made.key) < std::tie(moment.commit, moment.key)) return first;
      first = change;
    }
    if (changes.size() < max_examined_changes) return first;
  }
  return History(view).first_change_of(name, changed, *moment.time_ms);
}

Result<ImageContent> content_of(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                const Moment& moment) {
  ImageWalk walk(view, name, moment);
  HANSA_TRY(walk.content.available, walk.visit(digest));
  return std::move(walk.content);
}

}  // namespace hansa::history
