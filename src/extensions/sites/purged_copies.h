// Finds the images of a fenced site that may hold a secret which this site or the new primary has purged.
//
// A purge concerns one repository, and names the other images with the same content so that the operator can delete
// them. The primary could not name the images that it never received, and an import would publish the secret again.
//
// Thread safety: the function keeps no state. The errors and the thread rule of catalog::Snapshot apply.
#pragma once

#include <map>
#include <set>
#include <string>

#include "catalog/query/snapshot.h"

namespace hansa::sites {

// Manifests are named as REPOSITORY@DIGEST. `only_here` has the manifests that the primary lacks, and `purged` has the
// digests that the primary has purged from the repository `name`. This site's own purges there count too. Returns a map
// from a manifest to the purge whose content the manifest has. Such a manifest is in `only_here`, or is deleted here
// but not purged, and
//   * is or references a purged digest, in any repository,
//   * has a blob of a purged image, and no other image that both sites still have uses that blob, or
//   * is attached to such a manifest, unless that one has more than catalog::max_attachments.
// For example, a copy of the purged image and an image that was built on it are returned, but not an image that only
// shares a base layer with it and with the primary's other images.
//
// The purged image and its children in `name` are not returned, because an import omits them.
Result<std::map<std::string, std::string>> find_purged_copies(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                              const std::set<oci::Digest>& purged,
                                                              const std::set<std::string>& only_here);

}  // namespace hansa::sites
