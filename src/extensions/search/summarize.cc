#include <algorithm>
#include <set>
#include <unordered_map>
#include <utility>

#include "catalog/records/pull_records.h"
#include "extensions/search/image_tree.h"
#include "extensions/search/table.h"

namespace hansa::search {
namespace {

// Returns true if the first tag is the newer image. Like zot, this keeps the earlier tag if two images were built at
// the same time. Artifacts have no such time, and users expect the latest version of a chart, so the later tag wins.
bool is_newer(Instant built, const TagRow& tag, Instant other_built, const TagRow& other) {
  if (built != other_built) return built > other_built;
  return built == unknown_time ? tag.mod > other.mod : tag.mod < other.mod;
}

void add_blobs(const ManifestRow& row, std::vector<BlobSize>& blobs) {
  blobs.push_back({fingerprint_of(row.digest), row.outline.size});
  blobs.insert(blobs.end(), row.outline.blobs.begin(), row.outline.blobs.end());
}

class Summarizer {
 public:
  explicit Summarizer(const std::vector<ManifestRow>& manifests) : manifests_(manifests) {}

  RepositoryEntry run(const std::vector<TagRow>& tags, const catalog::PullCounts& pulls) && {
    add_pulls(pulls);
    add_manifests();
    std::vector<std::pair<const TagRow*, const ManifestRow*>> shown;
    for (const TagRow& tag : tags) {
      const ManifestRow* root = find(tag.digest);
      if (root == nullptr || !root->is_named_by(tag)) continue;
      if (const auto image = digest_described_by(tag.name); image && *image != tag.digest && find(*image) != nullptr) {
        entry_.has_attachments = true;  // It is shown among the referrers of that image.
      } else if (!is_hidden(tag.name, *root)) {
        shown.emplace_back(&tag, root);
      } else if (auto subject = digest_signed_by(tag.name)) {
        signed_.insert(*std::move(subject));
        entry_.has_attachments = true;
      }
    }
    entry_.tags.reserve(shown.size());
    for (const auto& [tag, root] : shown) add_tag(*tag, *root);
    entry_.updated = std::max(newest_built_, entry_.tagged);
    entry_.size = distinct_size(std::move(tagged_blobs_));
    entry_.leaves.shrink_to_fit();
    entry_.platforms.shrink_to_fit();
    return std::move(entry_);
  }

 private:
  struct Described {
    TagEntry tag;  // Without the name and the time of tagging.
    Instant built = unknown_time;
  };

  const ManifestRow* find(const std::string& digest) const {
    const auto found = std::ranges::lower_bound(manifests_, digest, {}, &ManifestRow::digest);
    return found != manifests_.end() && found->digest == digest ? &*found : nullptr;
  }

  void add_pulls(const catalog::PullCounts& pulls) {
    for (const ManifestRow& row : manifests_) {
      const auto found = pulls.find(catalog::pull_id(row.digest));
      if (found == pulls.end()) continue;
      const catalog::PullCount& count = found->second;
      entry_.pulls.push_back({fingerprint_of(row.digest), count.pulls, from_milliseconds(count.last_ms)});
    }
    std::ranges::sort(entry_.pulls, {}, &PullEntry::manifest);
  }

  void add_manifests() {
    for (const ManifestRow& row : manifests_) {
      entry_.has_attachments = entry_.has_attachments || !row.outline.subject.empty();
      if (row.outline.signs_subject != SigningTool::none) signed_.insert(row.outline.subject);
    }
    entry_.manifests = static_cast<std::uint32_t>(manifests_.size());
  }

  void add_tag(const TagRow& tag, const ManifestRow& root) {
    auto known = described_.find(root.id);
    if (known == described_.end()) {
      known = described_.emplace(root.id, describe(root)).first;
      entry_.downloads += known->second.tag.downloads;  // A pull counts once, however many tags the manifest has.
    }
    if (newest_ == nullptr || is_newer(known->second.built, tag, newest_built_, *newest_)) {
      newest_ = &tag;
      newest_built_ = known->second.built;
      entry_.newest = static_cast<std::uint32_t>(entry_.tags.size());
    }
    TagEntry& added = entry_.tags.emplace_back(known->second.tag);
    added.name = tag.name;
    added.tagged = tag.tagged;
    entry_.tagged = std::max(entry_.tagged, tag.tagged);
  }

  Described describe(const ManifestRow& root) {
    const FindManifest find_child = [this](const std::string& digest) -> Result<const ManifestRow*> {
      const ManifestRow* child = find(digest);
      if (child != nullptr) note_tagged(*child);
      return child;
    };
    note_tagged(root);
    const ImageTree tree = flatten(root, find_child).value();
    entry_.truncated = entry_.truncated || tree.truncated;
    const ImageFigures figures = figures_of(root, tree.leaves);
    const TagEntry tag{.name = {},
                       .manifest = root.id,
                       .updated = figures.updated,
                       .size = figures.size,
                       .downloads = entry_.pulls_of(root.digest).count,
                       .first_leaf = static_cast<std::uint32_t>(entry_.leaves.size()),
                       .leaf_count = static_cast<std::uint16_t>(tree.leaves.size()),
                       .kind = figures.kind,
                       .is_signed = signed_.contains(root.digest)};
    for (const Leaf& leaf : tree.leaves) entry_.leaves.push_back({leaf.row->id, platform_index(leaf)});
    return {.tag = tag, .built = figures.built};
  }

  void note_tagged(const ManifestRow& row) {
    if (!tagged_.insert(row.id).second) return;
    add_blobs(row, tagged_blobs_);
    const std::string& vendor = row.outline.vendor;
    auto& vendors = entry_.vendors;
    if (vendor.empty() || std::ranges::count(vendors, vendor) > 0) return;
    if (vendors.size() == max_repository_vendors) {
      entry_.truncated = true;
    } else {
      vendors.push_back(vendor);
    }
  }

  std::uint32_t platform_index(const Leaf& leaf) {
    auto& platforms = entry_.platforms;
    if (leaf.platform.empty()) return LeafEntry::no_platform;
    auto found = std::ranges::find(platforms, leaf.platform, &PlatformEntry::platform);
    if (found == platforms.end()) {
      if (platforms.size() == max_repository_platforms) {
        entry_.truncated = true;
        return LeafEntry::no_platform;
      }
      found = platforms.insert(found, {.platform = leaf.platform});
    }
    found->configured = found->configured || !leaf.row->outline.platform.empty();
    return static_cast<std::uint32_t>(found - platforms.begin());
  }

  const std::vector<ManifestRow>& manifests_;
  RepositoryEntry entry_;
  std::set<std::string> signed_;
  std::unordered_map<ManifestId, Described> described_;  // Tags of the same manifest share their leaves.
  std::set<ManifestId> tagged_;
  std::vector<BlobSize> tagged_blobs_;
  const TagRow* newest_ = nullptr;
  Instant newest_built_ = unknown_time;
};

}  // namespace

RepositoryEntry summarize(const std::vector<TagRow>& tags, const std::vector<ManifestRow>& manifests,
                          const catalog::PullCounts& pulls) {
  return Summarizer(manifests).run(tags, pulls);
}

}  // namespace hansa::search
