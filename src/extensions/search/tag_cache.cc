#include "extensions/search/tag_cache.h"

#include "base/memory_limit.h"

namespace hansa::search {

Result<void> TagCache::fill(SummaryRows& rows, std::string_view repository) {
  Packed packed;
  TagRange all;
  all.repository = repository;
  all.with_leaves = true;
  const auto add = [&packed](std::string_view, const TagEntry& tag) -> Result<void> {
    packed.tags.push_back({tag.id, tag.updated, tag.tagged, tag.pulled, tag.size, tag.downloads, tag.danger,
                           static_cast<std::uint16_t>(tag.name.size()), static_cast<std::uint16_t>(tag.leaves.size()),
                           tag.kind, tag.is_signed});
    packed.names += tag.name;
    for (const LeafEntry& leaf : tag.leaves) packed.leaves.push_back(leaf.id);
    return {};
  };
  HANSA_RETURN_IF_ERROR(rows.for_each_tag(all, add));
  const MutexLock lock(fill_mutex_);
  if (bytes_ != 0) return {};  // Another query was faster.
  packed_ = packed;            // A copy has no spare capacity.
  bytes_ = packed.tags.size() * sizeof(Tag) + packed.names.size() + packed.leaves.size() * sizeof(ManifestId);
  *usage_ += bytes_;
  return {};
}

Result<void> TagCache::for_each(SummaryRows& rows, const TagRange& range, std::uint64_t count,
                                const SummaryRows::VisitTag& visit) {
  if (bytes_ == 0 && count <= max_cached_repository_tags && *usage_ < cache_size_within_limit(max_cached_tag_bytes)) {
    HANSA_RETURN_IF_ERROR(fill(rows, range.repository));
  }
  if (bytes_ == 0) return rows.for_each_tag(range, visit);
  TagEntry entry;
  std::size_t next_name = 0;
  std::size_t next_leaf = 0;
  for (const Tag& tag : packed_.tags) {
    entry.name.assign(packed_.names, next_name, tag.name_size);
    next_name += tag.name_size;
    entry.id = tag.id;
    entry.updated = tag.updated;
    entry.tagged = tag.tagged;
    entry.pulled = tag.pulled;
    entry.size = tag.size;
    entry.downloads = tag.downloads;
    entry.danger = tag.danger;
    entry.kind = tag.kind;
    entry.is_signed = tag.is_signed;
    if (range.with_leaves) entry.leaves.resize(tag.leaf_count);
    for (LeafEntry& leaf : entry.leaves) leaf.id = packed_.leaves[next_leaf++];
    HANSA_RETURN_IF_ERROR(visit(range.repository, entry));
  }
  return {};
}

}  // namespace hansa::search
