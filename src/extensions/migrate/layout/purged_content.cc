#include "extensions/migrate/layout/purged_content.h"

#include <utility>

namespace hansa::importer {
namespace {

using DigestLinks = std::multimap<oci::Digest, oci::Digest>;
using Origins = std::map<oci::Digest, oci::Digest>;  // Maps a digest to the one at which a search began.

// Adds to `found` all that the links lead to from there.
Origins follow_links(const DigestLinks& links, Origins found) {
  std::vector<oci::Digest> open;
  for (const auto& [digest, origin] : found) open.push_back(digest);
  while (!open.empty()) {
    const oci::Digest from = std::move(open.back());
    open.pop_back();
    for (auto [link, end] = links.equal_range(from); link != end; ++link) {
      if (found.emplace(link->second, found.at(from)).second) open.push_back(link->second);
    }
  }
  return found;
}

}  // namespace

std::map<oci::Digest, oci::Digest> find_purged_content(const std::map<oci::Digest, BundledManifest>& manifests,
                                                       const std::set<oci::Digest>& purged) {
  DigestLinks containers;
  DigestLinks parts;
  for (const auto& [digest, manifest] : manifests) {
    for (const oci::Digest& blob : manifest.blobs) containers.emplace(blob, digest);
    for (const oci::Digest& subject : manifest.subjects) parts.emplace(subject, digest);
    for (const oci::Digest& child : manifest.children) {
      containers.emplace(child, digest);
      parts.emplace(digest, child);
    }
  }
  // 1. Find the images that contain a purged digest.
  Origins named;
  for (const oci::Digest& digest : purged) named.emplace(digest, digest);
  const Origins images = follow_links(containers, std::move(named));
  // 2. Find what the other images need.
  Origins others;
  for (const auto& [digest, manifest] : manifests) {
    if (manifest.has_own_tag && !images.contains(digest)) others.emplace(digest, digest);
  }
  const Origins needed = follow_links(parts, std::move(others));
  // 3. Leave out the images, with the parts that only they need.
  Origins omitted = follow_links(parts, images);
  std::erase_if(omitted, [&](const auto& one) {
    return !manifests.contains(one.first) || (needed.contains(one.first) && !images.contains(one.first));
  });
  return omitted;
}

}  // namespace hansa::importer
