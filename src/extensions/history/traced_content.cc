#include "extensions/history/traced_content.h"

#include <algorithm>
#include <string_view>

#include "base/oci/image_walk.h"
#include "base/oci/manifest.h"
#include "catalog/query/history.h"

namespace hansa::history {
namespace {

// Unrelated images share these blobs, which can hold no secret.
constexpr std::string_view blobs_without_content[] = {
    oci::empty_config_digest,
    "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",  // No bytes.
    "sha256:5f70bf18a086007016e948b04aed3b82103a36bea41755b6cddfaf10ace3c6ef",  // An empty tar archive.
    "sha256:4f4fb700ef54461cfa02571ae0db9a0dc1e0cdb5577484a6d75e68dc38e8acc1",  // The same in BuildKit's gzip.
    "sha256:a3ed95caeb02ffe68cdd9fd84406680ae93d633cb16422d00e8a7c22955b46d4",  // The same in Docker's gzip.
};

}  // namespace

Result<TracedContent> content_below(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& root) {
  TracedContent content;
  oci::ImageWalk walk(root, max_traced_digests);
  while (const auto digest = walk.next()) {
    content.digests.push_back(*digest);
    HANSA_TRY(const auto references, view.references(name, *digest));
    if (references) {
      for (const oci::Digest& child : references->children) walk.add_child(child);
      for (const oci::Digest& blob : references->blobs) {
        if (std::ranges::count(blobs_without_content, blob.text()) == 0) walk.add_child(blob);
      }
    }
    if (!references || walk.is_partial()) content.is_partial = true;
  }
  return content;
}

Result<bool> is_kept(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const auto holds, catalog::History(view).changes_keeping(name, digest, 1));
  HANSA_TRY(const auto deleted, view.tombstone(name, digest));
  return !holds.empty() || (deleted && deleted->record.state != catalog::TombstoneState::purged);
}

}  // namespace hansa::history
