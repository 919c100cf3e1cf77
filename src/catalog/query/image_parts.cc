#include "catalog/query/image_parts.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/oci/attachment.h"
#include "catalog/query/reachability.h"

namespace hansa::catalog {

Result<std::vector<AttachedManifest>> attachments_of(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& subject, std::size_t limit) {
  std::vector<AttachedManifest> found;
  for (const oci::Tag& tag : oci::attachment_tags(subject)) {
    HANSA_TRY(const auto tagged, view.tag(name, tag));
    if (tagged && tagged->manifest.digest != subject) found.push_back({tagged->manifest.digest, tag});
  }
  HANSA_TRY(const auto referrers,
            Reachability(view).referrers_of(name, subject, std::nullopt, limit + 1, Reachability::Order::oldest_first));
  for (const Reachability::Arrival& referrer : referrers) found.push_back({referrer.digest});
  if (found.size() <= limit) return found;
  return make_error(ErrorCode::too_many, Subject::manifest,
                    fmt::format("{}@{} has more than {} attachments; delete those that are not needed", name.text(),
                                subject.text(), limit));
}

Result<std::vector<oci::Digest>> subjects_of(Snapshot& view, const oci::RepositoryName& name,
                                             const oci::Digest& digest) {
  std::vector<oci::Digest> subjects;
  HANSA_TRY(const auto stored, view.manifest_record(name, digest));
  if (stored && stored->record.owning_subject()) subjects.push_back(*stored->record.subject);
  HANSA_TRY(const auto tags, view.tags_of(name, digest, max_examined_tags));
  if (tags.size() == max_examined_tags) {
    return make_error(ErrorCode::too_many, Subject::manifest,
                      fmt::format("{}@{} has too many tags to examine; delete some, so that fewer than {} remain",
                                  name.text(), digest.text(), max_examined_tags));
  }
  for (const oci::Tag& tag : tags) {
    if (const auto subject = oci::subject_of(tag.text(), digest)) subjects.push_back(*subject);
  }
  return subjects;
}

Result<std::optional<oci::Digest>> subject_in_copies(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& referrer) {
  HANSA_TRY(const auto stored, view.manifest_record(name, referrer));
  const bool belongs = stored && oci::belongs_to_subject(stored->record.artifact_type, /*has_index=*/true);
  return belongs ? stored->record.subject : std::nullopt;
}

Result<std::optional<oci::Tag>> find_tag_above(Snapshot& view, const oci::RepositoryName& name,
                                               const oci::Digest& digest,
                                               const std::function<bool(const oci::Tag&)>& wanted) {
  std::vector<oci::Digest> reached{digest};
  bool complete = true;
  for (std::size_t i = 0; i < reached.size() && i < max_examined_owners; ++i) {
    HANSA_TRY(const auto tags, view.tags_of(name, reached[i], max_examined_tags));
    if (const auto found = std::ranges::find_if(tags, wanted); found != tags.end()) return std::optional(*found);
    complete = complete && tags.size() < max_examined_tags;
    HANSA_TRY(auto owners, Reachability(view).indexes_of(name, reached[i], max_examined_owners));
    HANSA_TRY(const auto subject, subject_in_copies(view, name, reached[i]));
    if (subject) owners.push_back(*subject);
    for (const oci::Tag& tag : tags) {
      if (const auto named = oci::subject_of(tag.text(), reached[i])) owners.push_back(*named);
    }
    for (const oci::Digest& owner : owners) {
      if (reached.size() > max_examined_owners) break;
      if (std::ranges::count(reached, owner) == 0) reached.push_back(owner);
    }
  }
  if (complete && reached.size() <= max_examined_owners) return std::optional<oci::Tag>();
  return make_error(
      ErrorCode::too_many, Subject::manifest,
      fmt::format("the manifest has too many tags or indexes above it; the limits are {} and {}, so delete some",
                  max_examined_tags, max_examined_owners));
}

}  // namespace hansa::catalog
