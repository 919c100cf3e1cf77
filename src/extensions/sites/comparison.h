// Compares this site with another, and finds the local changes that were never replicated (docs/design/sites.md).
//
// Thread safety: the functions keep no state. Their arguments must outlive the tasks, which fail like Scan.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "extensions/sites/answers.h"
#include "extensions/sites/copy/source.h"
#include "host/api/admin/progress.h"

namespace hansa::sites {

// The values of Difference::unsent.
inline constexpr std::string_view unsent_image = "image";
inline constexpr std::string_view unsent_revocation = "revocation";  // Also the delete or the purge of an image.
inline constexpr std::string_view unsent_change = "change";

using Difference = answers::SiteDifference;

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

}  // namespace hansa::sites
