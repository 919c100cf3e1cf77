// Compares this site with another, and finds the local changes that were never replicated (docs/design/sites.md).
//
// Thread safety: the functions keep no state. Their arguments must outlive the tasks, which fail like Scan.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "extensions/sites/copy/source.h"
#include "host/api/admin/progress.h"

namespace hansa::sites {

// The values of Difference::unsent.
inline constexpr std::string_view unsent_image = "image";
inline constexpr std::string_view unsent_revocation = "revocation";  // Also the delete or the purge of an image.
inline constexpr std::string_view unsent_change = "change";

// An item whose values differ. It has no secret and no hash of one.
struct Difference {
  std::string site = {};
  std::string item = {};    // See label_of().
  std::string detail = {};  // A human-readable description of the difference.
  std::string unsent = {};  // Empty unless this site may have made the change, and the other one never got it.
  // For an unsent image, the tag and manifests to export, as REPOSITORY:TAG and REPOSITORY@DIGEST.
  std::vector<std::string> parts = {};
  oci::Annotations annotations = {};  // For an unsent image, the result of oci::home_annotations().
  bool is_in_doubt = false;           // The other site may have received the unsent image, and deleted it since.
  // A tag that the other site has moved or deleted since its promotion, or a manifest that it has received and then
  // removed, in the form of `parts`. Otherwise empty. The import of an image with this part could undo that change.
  std::string changed_there = {};
  // For the purges in a repository, the result of find_purged_copies().
  std::map<std::string, std::string> purged_copies = {};
  // For an unsent image, Term::forced_ms or 0. The exported image counts as pushed before that time, regardless of
  // this site's clock.
  std::int64_t pushed_before_ms = 0;
};

// Returns Difference::unsent. `sent_until` is a revision up to which the other site is known to have copied this
// one, or 0. A tag or manifest written after that revision counts as sent only if the other site has the same digest,
// or has replaced or removed the same value.
std::string_view unsent_kind(const Item& own, const Item& other, meta::Revision sent_until);

// Passes each difference to `found`. `progress` may be null.
io::Task<Result<void>> compare_with(const Pairing& own, Source other, api::Progress* progress,
                                    std::function<void(Difference)> found);

using UnsentImages = std::set<std::string>;  // All Difference::parts.
io::Task<Result<UnsentImages>> find_unsent_images(const Pairing& own, Link primary, api::Progress* progress);
// Returns a hash of `images`. A rejoin compares this hash to verify that the export covers the current unsent images.
std::string fingerprint_of(const UnsentImages& images);

// Schema: SiteDifference.
void for_fields(Is<Difference> auto& difference, auto field) {
  field("site", difference.site);
  field("item", difference.item);
  field("detail", difference.detail);
  field.sparse("unsent", difference.unsent);
  field.sparse("parts", difference.parts);
  field.sparse("annotations", difference.annotations);
  field.sparse("inDoubt", difference.is_in_doubt);
  field.sparse("changedThere", difference.changed_there);
  field.sparse("purgedCopies", difference.purged_copies);
  field.sparse("pushedBeforeMs", difference.pushed_before_ms);
}

}  // namespace hansa::sites
