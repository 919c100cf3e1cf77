// Decides which manifests of a bundle an import leaves out, so that a purged secret does not return with old files.
//
// Thread safety: the function is pure.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "base/oci/digest.h"

namespace hansa::importer {

struct BundledManifest {
  std::vector<oci::Digest> children = {};
  std::vector<oci::Digest> blobs = {};
  std::vector<oci::Digest> subjects = {};  // From its field `subject`, and from tags such as "sha256-HEX.sig".
  bool has_own_tag = false;                // It has a tag that does not attach it to another manifest.
};

// Maps each manifest to leave out to the digest in `purged` that is the reason. These are the manifests that are or
// contain a purged digest, and their children and attachments at any depth. A child or an attachment is imported
// anyway if a tag of another image leads to it. For example, if an index was purged, its platforms and its signature
// are omitted, but not a platform that the index of another release lists too.
std::map<oci::Digest, oci::Digest> find_purged_content(const std::map<oci::Digest, BundledManifest>& manifests,
                                                       const std::set<oci::Digest>& purged);

}  // namespace hansa::importer
