#include "extensions/history/image_content.h"

#include <tuple>
#include <utility>

#include "base/oci/image_walk.h"

namespace hansa::history {
namespace {

using catalog::ChangeRow;
using catalog::History;
using catalog::Snapshot;

class ContentFinder {
 public:
  ContentFinder(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& root, const Moment& moment)
      : view_(view), name_(name), moment_(moment), walk_(root) {}

  Result<ImageContent> find() {
    while (const auto digest = walk_.next()) HANSA_RETURN_IF_ERROR(visit(*digest));
    for (const oci::Digest& digest : walk_.push_order()) {
      if (absent_.contains(digest)) content_.absent.push_back(digest);
    }
    content_.available = !content_.reached.empty();
    content_.examined = walk_.push_order().size() + listed_referrers_;
    content_.truncated = walk_.is_partial() || listed_referrers_ > oci::max_image_manifests;
    return std::move(content_);
  }

 private:
  Result<void> visit(const oci::Digest& digest) {
    HANSA_TRY(const auto present, view_.manifest(name_, digest));
    HANSA_TRY(const bool kept, History(view_).keeps_tombstone(name_, digest));
    if (!present && !kept) {
      content_.lost_children += children_.count(digest);
      return {};
    }
    content_.reached.insert(digest);
    if (!present) absent_.insert(digest);
    if (!present && walk_.is_in_attachment()) content_.returning_referrers.push_back(digest);
    HANSA_TRY(const auto references, view_.references(name_, digest));
    if (!references) {
      return make_error(ErrorCode::unavailable, Subject::manifest,
                        "the references of " + digest.text() + " are still loading; try again soon");
    }
    for (const oci::Digest& child : references->children) walk_.add_child(child);
    if (!walk_.is_partial()) children_.insert(references->children.begin(), references->children.end());
    return add_referrers(digest);
  }

  // The referrers of other moments count towards the limit too, because each of them costs queries.
  Result<void> add_referrers(const oci::Digest& subject) {
    if (listed_referrers_ > oci::max_image_manifests) return {};
    HANSA_TRY(const auto referrers,
              History(view_).referrers_of(name_, subject, oci::max_image_manifests + 1 - listed_referrers_));
    listed_referrers_ += referrers.size();
    for (const oci::Digest& referrer : referrers) {
      HANSA_TRY(const bool existed, existed_at_moment(referrer));
      if (existed) walk_.add_attachment(referrer);
    }
    return {};
  }

  // A referrer that garbage collection removed with its image counts as existing. One that a client deleted does not.
  Result<bool> existed_at_moment(const oci::Digest& referrer) {
    HANSA_TRY(const auto present, view_.manifest_record(name_, referrer));
    HANSA_TRY(const auto tombstone, view_.tombstone(name_, referrer));
    const catalog::ManifestRecord& record = present ? present->record : tombstone->record.manifest;
    if (moment_.time_ms && moment_.key.empty() && record.first_push_ms() > *moment_.time_ms) return false;
    const std::string changed = std::string(catalog::deleted_manifest_mark) + referrer.text();
    HANSA_TRY(const auto next, first_change_after(view_, name_, changed, moment_));
    if (next) return next->from.has_value();
    if (present || tombstone->record.swept) return true;
    HANSA_TRY(const bool kept, History(view_).keeps_tombstone(name_, referrer));
    if (kept) content_.withdrawn_referrers.push_back(referrer);
    return false;
  }

  Snapshot& view_;
  const oci::RepositoryName& name_;
  const Moment& moment_;
  oci::ImageWalk<oci::Digest> walk_;
  std::set<oci::Digest> children_;
  std::set<oci::Digest> absent_;
  std::size_t listed_referrers_ = 0;
  ImageContent content_;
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
      // The key orders the entries of one commit. The restore of a backup writes many of them at once.
      if (std::tie(made.commit, made.key) < std::tie(moment.commit, moment.key)) return first;
      first = change;
    }
    if (changes.size() < max_examined_changes) return first;
  }
  return History(view).first_change_of(name, changed, *moment.time_ms);
}

Result<ImageContent> content_of(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                const Moment& moment) {
  return ContentFinder(view, name, digest, moment).find();
}

}  // namespace hansa::history
