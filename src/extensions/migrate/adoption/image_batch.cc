#include "extensions/migrate/adoption/image_batch.h"

#include <algorithm>
#include <utility>

#include "catalog/jobs/parallel.h"

namespace hansa::adoption {
namespace {

// These bound the memory of a batch, and the time for which one manifest is parsed or planned on the event loop.
constexpr std::uint64_t max_batched_manifest_bytes = 16 * KiB;
constexpr std::size_t max_batched_manifests = 500;

}  // namespace

io::Task<void> ImageBatch::load(Entries entries, std::size_t width) {
  MediaTypes listed;
  for (const auto& [digest, entry] : entries) listed.emplace(digest, entry.media_type);
  co_await read_all(listed, width);
  MediaTypes children;
  for (const auto& [digest, manifest] : parsed_) {
    for (const oci::Descriptor& child : manifest->children) {
      if (listed.size() + children.size() >= max_batched_manifests) break;
      if (listed.contains(child.digest) || !inventory_.contains(repository_, child.digest)) continue;
      children.emplace(child.digest, child.media_type);
    }
  }
  co_await read_all(children, width);
  for (const auto& [digest, entry] : entries) {
    const auto found = parsed_.find(digest);
    if (found == parsed_.end()) continue;
    for (const oci::Descriptor& child : found->second->children) select(child.digest, {});
    select(digest, entry.tags);
  }
}

io::Task<void> ImageBatch::read_all(const MediaTypes& wanted, std::size_t width) {
  const std::vector<std::pair<oci::Digest, std::string>> list(wanted.begin(), wanted.end());
  jobs::Step step = [this, &list](std::size_t i) -> io::Task<Result<void>> {
    const auto& [digest, type] = list[i];
    const auto is_large = [](const catalog::BucketObject& copy) { return copy.size > max_batched_manifest_bytes; };
    if (std::ranges::any_of(inventory_.copies_of(digest), is_large)) co_return {};
    auto body = co_await read_(digest);
    if (!body) co_return {};
    auto manifest = oci::parse_manifest(type.empty() ? importer::guess_media_type(*body) : type, as_bytes(*body));
    if (manifest) parsed_.emplace(digest, std::make_shared<const oci::Manifest>(*std::move(manifest)));
    bodies_.emplace(digest, *std::move(body));
    co_return {};
  };
  const auto done = co_await jobs::run_parallel(list.size(), width, std::move(step));
  static_cast<void>(done.has_value());  // The importer notices a cancellation.
}

void ImageBatch::select(const oci::Digest& digest, std::vector<oci::Tag> tags) {
  const auto found = parsed_.find(digest);
  if (found == parsed_.end() || selected_.contains(digest)) return;
  const oci::Manifest& manifest = *found->second;
  if (!manifest.foreign.empty() || tags.size() > catalog::max_tags_per_commit) return;
  const auto must_precede = [this](const oci::Descriptor& child) {
    return inventory_.contains(repository_, child.digest) && !selected_.contains(child.digest);
  };
  if (std::ranges::any_of(manifest.children, must_precede)) return;
  std::vector<catalog::AdoptedBlob> blobs;
  for (const oci::Descriptor& blob : manifest.blobs) {
    const auto copies = inventory_.copies_of(blob.digest);
    const auto fitting = std::ranges::find(copies, blob.size, &catalog::BucketObject::size);
    if (fitting == copies.end()) return;
    blobs.push_back({blob.digest, *fitting});
  }
  for (catalog::AdoptedBlob& blob : blobs) {
    if (selected_blobs_.insert(blob.digest).second) blobs_.push_back(std::move(blob));
  }
  selected_.insert(digest);
  images_.push_back({.digest = digest, .manifest = found->second, .tags = std::move(tags)});
}

}  // namespace hansa::adoption
