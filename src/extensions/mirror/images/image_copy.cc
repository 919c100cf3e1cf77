#include "extensions/mirror/images/image_copy.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/oci/image_walk.h"
#include "catalog/query/image_parts.h"
#include "extensions/mirror/images/attachments.h"

namespace hansa::mirror {
namespace {

// Remembers the first failure among the parts of an image, so that one part does not keep the others from being copied.
class PartFailures {
 public:
  // Fails if the copy must end now, because further requests would fail too.
  template <class T>
  Result<void> note(const Result<T>& part) {
    if (part) return {};
    const ErrorCode code = part.error().code;
    if (code == ErrorCode::cancelled || code == ErrorCode::out_of_space || ++count_ >= max_failures)
      return part.error();
    if (first_) first_ = part.error();
    return {};
  }
  Result<void> first() const { return first_; }

 private:
  static constexpr std::size_t max_failures = 16;
  std::size_t count_ = 0;
  Result<void> first_;
};

Result<std::optional<catalog::ManifestState>> stored_manifest(Context& context, const MirroredRepository& target,
                                                              const oci::Digest& digest) {
  return context.ports.catalog.read(&catalog::Snapshot::manifest, target.local, digest);
}

Result<bool> belongs_to_local_manifest(catalog::Snapshot& view, const MirroredRepository& target,
                                       const Document& document) {
  HANSA_TRY(const bool child, view.is_child(target.local, document.digest));
  if (child || !document.manifest->subject) return child;
  const oci::Digest& subject = document.manifest->subject->digest;
  HANSA_TRY(const auto complete, view.manifest(target.local, subject));
  HANSA_TRY(const auto incomplete, view.mod_of(catalog::keys::incomplete(target.local, subject)));
  return complete.has_value() || incomplete != 0;
}

}  // namespace

io::Task<Result<bool>> is_allowed_by_digest(Context& context, MirroredRepository target, Document document) {
  if (!target.upstream->settings.only_signed) co_return true;
  HANSA_CO_TRY(const bool belongs, context.ports.catalog.read(belongs_to_local_manifest, target, document));
  if (belongs) co_return true;
  co_return co_await is_signed(std::move(target), document.digest);
}

io::Task<Result<CopyOutcome>> ImageCopy::copy_image(oci::Reference reference, PlatformFilter platforms, bool referrers,
                                                    std::optional<oci::Tag> local_tag) {
  HANSA_CO_RETURN_IF_ERROR(co_await context_.ports.catalog.barrier());
  oci::Digest digest;
  HANSA_CO_TRY(outcome_.result, co_await copy_root(std::move(reference), std::move(local_tag), platforms, digest));
  if (outcome_.result != CopyResult::pushed_tag) outcome_.digest = digest;
  if (outcome_.result != CopyResult::unchanged) co_return outcome_;
  copied_root_ = digest;
  if (referrers) HANSA_CO_RETURN_IF_ERROR(co_await copy_attachments());
  if (tag_moved_ || outcome_.manifests > 0) outcome_.result = CopyResult::copied;
  co_return outcome_;
}

// Returns CopyResult::unchanged unless the manifest was skipped.
io::Task<Result<CopyResult>> ImageCopy::copy_root(oci::Reference reference, std::optional<oci::Tag> local_tag,
                                                  const PlatformFilter& platforms, oci::Digest& digest) {
  const bool only_signed = target_.upstream->settings.only_signed;
  const auto* tag = std::get_if<oci::Tag>(&reference);
  if (tag == nullptr) {
    digest = std::get<oci::Digest>(reference);
    HANSA_CO_TRY(const auto stored, stored_manifest(context_, target_, digest));
    if (only_signed && !stored) {
      HANSA_CO_TRY(auto document, co_await manifests_.fetch(target_, digest));
      HANSA_CO_TRY(const bool allowed, co_await is_allowed_by_digest(context_, target_, std::move(document)));
      if (!allowed) co_return CopyResult::not_signed;
    }
    HANSA_CO_RETURN_IF_ERROR(co_await copy_tree(digest, platforms, 0));
    co_return CopyResult::unchanged;
  }
  catalog::TagClaim claim{local_tag.value_or(*tag), {}};
  HANSA_CO_TRY(auto before, context_.ports.catalog.read(catalog::mirror_tag, target_.local, claim.tag));
  if (before.has_unknown_origin && may_adopt && may_adopt(claim.tag, *before.digest)) {
    HANSA_CO_TRY(const CopyResult adopted, co_await adopt_tag(claim.tag, before));
    if (adopted != CopyResult::unchanged) co_return adopted;
    HANSA_CO_TRY(before, context_.ports.catalog.read(catalog::mirror_tag, target_.local, claim.tag));
  }
  if (!follows(before, target_.claim())) co_return before.pushed ? CopyResult::pushed_tag : CopyResult::foreign_tag;
  claim.seen = before.version;
  HANSA_CO_TRY(digest, co_await target_.client().resolve(target_.source, reference));
  if (digest == unless) co_return CopyResult::not_retained;
  if (only_signed && before.digest != digest && !oci::is_standard_attachment(*tag, digest)) {
    const oci::Digest image = oci::subject_of(tag->text(), digest).value_or(digest);
    HANSA_CO_TRY(const bool allowed, co_await is_signed(target_, image));
    if (!allowed) co_return CopyResult::not_signed;
  }
  HANSA_CO_RETURN_IF_ERROR(co_await copy_tree(digest, platforms, 0));
  if (times != nullptr && !before.digest) {
    HANSA_CO_TRY(claim.pushed, co_await times->time_of(target_, *tag, digest));
  }
  const auto moved = co_await manifests_.set_tag(target_, digest, claim);
  if (!moved && moved.error().code == ErrorCode::precondition) co_return CopyResult::pushed_tag;
  if (!moved) co_return moved.error();
  tag_moved_ = tag_moved_ || *moved;
  co_return CopyResult::unchanged;
}

io::Task<Result<CopyResult>> ImageCopy::adopt_tag(oci::Tag tag, catalog::MirrorTag state) {
  HANSA_CO_TRY(const oci::Digest theirs, co_await target_.client().resolve(target_.source, tag));
  const bool is_same = theirs == state.digest;
  catalog::TagOrigin origin{.tag = std::move(tag), .mod = state.version.tag};
  (is_same ? origin.upstream : origin.conflict) = target_.name();
  const catalog::Planner plan = [&](const catalog::Planning& planning) {
    return plan_set_tag_origins(planning, target_.local, {&origin, 1});
  };
  const auto marked = co_await context_.ports.catalog.submit(plan);
  if (!marked && marked.error().code == ErrorCode::precondition) co_return CopyResult::pushed_tag;
  if (!marked) co_return marked.error();
  if (!is_same) co_return CopyResult::conflict;
  HANSA_CO_RETURN_IF_ERROR(co_await context_.ports.catalog.barrier());
  co_return CopyResult::unchanged;
}

io::Task<Result<void>> ImageCopy::copy_tree(oci::Digest digest, const PlatformFilter& platforms, std::size_t depth,
                                            std::optional<oci::Digest> subject) {
  if (!visited_.insert(digest).second) co_return {};
  if (visited_.size() > max_copied_manifests || depth > oci::max_image_depth) {
    co_return make_error(ErrorCode::too_large, Subject::manifest,
                         fmt::format("an image of {} has more than {} manifests or more than {} nested indexes",
                                     target_.name(), max_copied_manifests, oci::max_image_depth));
  }
  HANSA_CO_TRY(const auto stored, stored_manifest(context_, target_, digest));
  if (stored && stored->kind == oci::ManifestKind::image) {
    present_.push_back(digest);
    co_return {};
  }
  HANSA_CO_TRY(auto document, co_await manifests_.find_incomplete(target_.local, digest));
  if (!document) {
    auto loading = stored ? manifests_.read(target_.local, *stored) : manifests_.fetch(target_, digest);
    auto loaded = co_await std::move(loading);
    // The upstream's index may be sparse, and its list of referrers may be outdated.
    if (!loaded && loaded.error().code == ErrorCode::not_found && (depth > 0 || subject)) co_return {};
    HANSA_CO_TRY(document, std::move(loaded));
  }
  const auto& stated = document->manifest->subject;
  if (subject &&
      (!stated || stated->digest != *subject || !takes_referrer(*subject, document->manifest->artifact_type))) {
    visited_.erase(digest);
    co_return {};
  }
  std::vector<oci::Digest> children;
  if (!document->manifest->children.empty()) children = selected_children(*document, platforms);
  for (const oci::Digest& child : children) HANSA_CO_RETURN_IF_ERROR(co_await copy_tree(child, platforms, depth + 1));
  if (!stored) {
    MirroredManifests::Progress on_progress = [this](CopyProgress progress) {
      outcome_.fetched_bytes += progress.done_bytes;
      if (on_progress_) on_progress_(progress);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await manifests_.copy(target_, *document, std::move(on_progress)));
    ++outcome_.manifests;
    // Nothing retained the children until now, so a long copy may have lost the first ones to garbage collection.
    for (const oci::Digest& child : children) {
      HANSA_CO_TRY(const auto kept, stored_manifest(context_, target_, child));
      if (kept || std::erase(present_, child) == 0) continue;
      visited_.erase(child);
      HANSA_CO_RETURN_IF_ERROR(co_await copy_tree(child, platforms, depth + 1));
    }
  }
  present_.push_back(digest);
  co_return {};
}

bool ImageCopy::takes_referrer(const oci::Digest& subject, std::string_view artifact_type) const {
  return oci::belongs_to_subject(artifact_type, copied_root_ && subject != *copied_root_);
}

io::Task<Result<std::size_t>> ImageCopy::copy_referrers(oci::Digest subject, std::vector<std::string> types) {
  const auto listed = co_await target_.client().list_referrers(target_.source, subject);
  if (!listed && listed.error().code == ErrorCode::not_found) co_return std::size_t{0};
  if (!listed) co_return listed.error();
  if (target_.upstream->settings.follow_deletions) HANSA_CO_RETURN_IF_ERROR(co_await remove_unlisted(subject, *listed));
  const PlatformFilter all;
  PartFailures failures;
  for (const upstream::ListedReferrer& referrer : *listed) {
    const bool wanted = types.empty() || lacks_type(referrer) || std::ranges::count(types, referrer.artifact_type) > 0;
    if (!wanted || !oci::manifest_kind(referrer.descriptor.media_type)) continue;
    if (!takes_referrer(subject, referrer.artifact_type)) continue;
    HANSA_CO_RETURN_IF_ERROR(failures.note(co_await copy_tree(referrer.descriptor.digest, all, 0, subject)));
  }
  HANSA_CO_RETURN_IF_ERROR(failures.first());
  co_return listed->size();
}

io::Task<Result<void>> ImageCopy::remove_unlisted(const oci::Digest& subject,
                                                  const std::vector<upstream::ListedReferrer>& listed) {
  HANSA_CO_TRY(const auto stored,
               context_.ports.catalog.read(catalog::attachments_of, target_.local, subject, catalog::max_attachments));
  for (const auto& [digest, tag] : stored) {
    const auto is_it = [&](const upstream::ListedReferrer& entry) { return entry.descriptor.digest == digest; };
    if (tag || std::ranges::any_of(listed, is_it)) continue;
    // An upstream that denies its referrers API also yields an empty list.
    const auto found = co_await target_.client().resolve(target_.source, digest);
    if (found) continue;
    if (found.error().code != ErrorCode::not_found) co_return found.error();
    HANSA_CO_RETURN_IF_ERROR(co_await manifests_.remove_attachment(target_, digest));
  }
  co_return {};
}

io::Task<Result<void>> ImageCopy::copy_attachments() {
  PartFailures failures;
  if (target_.upstream->settings.legacy_cosign_tags) {
    // cosign signs the children of an index only together with the index, so they are rarely worth three requests each.
    std::vector<oci::Digest> children = present_;
    children.pop_back();
    const auto any = co_await copy_cosign_tags(outcome_.digest, oci::cosign_suffixes);
    HANSA_CO_RETURN_IF_ERROR(failures.note(any));
    if (!any.value_or(true) && !listed_tags) children.clear();
    for (const oci::Digest& child : children)
      HANSA_CO_RETURN_IF_ERROR(failures.note(co_await copy_cosign_tags(child, oci::cosign_suffixes)));
  }
  // Referrers are appended, so their own referrers are copied too.
  for (std::size_t i = 0; i < present_.size(); ++i)
    HANSA_CO_RETURN_IF_ERROR(failures.note(co_await copy_referrers(present_[i], {})));
  co_return failures.first();
}

io::Task<Result<void>> ImageCopy::copy_signatures(oci::Digest subject) {
  PartFailures failures;
  HANSA_CO_RETURN_IF_ERROR(
      failures.note(co_await copy_referrers(subject, {oci::signature_types.begin(), oci::signature_types.end()})));
  if (target_.upstream->settings.legacy_cosign_tags) {
    HANSA_CO_RETURN_IF_ERROR(failures.note(co_await copy_cosign_tags(subject, {&oci::signature_suffix, 1})));
  }
  co_return failures.first();
}

io::Task<Result<bool>> ImageCopy::copy_cosign_tags(oci::Digest subject, std::span<const std::string_view> suffixes) {
  const PlatformFilter all;
  PartFailures failures;
  bool any = false;
  for (const std::string_view suffix : suffixes) {
    const auto tag = oci::attachment_tag(subject, suffix);
    if (!tag || (listed_tags && !std::ranges::binary_search(*listed_tags, *tag))) continue;
    oci::Digest digest;
    const auto copied = co_await copy_root(*tag, std::nullopt, all, digest);
    any = any || copied.has_value();
    // The digest is still unset if the tag itself was not found, as opposed to one of its blobs.
    if (copied || copied.error().code != ErrorCode::not_found || digest != oci::Digest()) {
      HANSA_CO_RETURN_IF_ERROR(failures.note(copied));
    } else if (target_.upstream->settings.follow_deletions) {
      HANSA_CO_RETURN_IF_ERROR(co_await manifests_.remove_tag(target_, *tag));
    }
  }
  HANSA_CO_RETURN_IF_ERROR(failures.first());
  co_return any;
}

}  // namespace hansa::mirror
