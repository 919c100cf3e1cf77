#include "extensions/search/table.h"

#include <algorithm>
#include <set>
#include <utility>

#include "extensions/search/image_tree.h"

namespace hansa::search {
namespace {

std::string_view name_of(const Table::Entry& entry) {
  return entry->name;
}

ChunkSummary::Group& group_of(const RepositoryEntry& entry, std::vector<ChunkSummary::Group>& groups) {
  const auto found = std::ranges::find_if(groups, [&entry](const ChunkSummary::Group& group) {
    const RepositoryEntry& other = group.greatest;
    return other.newest.kind == entry.newest.kind && other.newest.is_signed == entry.newest.is_signed &&
           other.platforms == entry.platforms;
  });
  if (found != groups.end()) return *found;
  RepositoryEntry& greatest = groups.emplace_back().greatest;
  greatest.platforms = entry.platforms;
  greatest.newest.kind = entry.newest.kind;
  greatest.newest.is_signed = entry.newest.is_signed;
  greatest.newest.danger = entry.newest.danger;
  return groups.back();
}

void add_to_group(const RepositoryEntry& entry, ChunkSummary::Group& group) {
  ++group.repositories;
  RepositoryEntry& greatest = group.greatest;
  greatest.updated = std::max(greatest.updated, entry.updated);
  greatest.tagged = std::max(greatest.tagged, entry.tagged);
  greatest.pulled = std::max(greatest.pulled, entry.pulled);
  greatest.size = std::max(greatest.size, entry.size);
  greatest.downloads = std::max(greatest.downloads, entry.downloads);
  greatest.stars = std::max(greatest.stars, entry.stars);
  greatest.newest.danger = std::max(greatest.newest.danger, entry.newest.danger);
}

ChunkSummary summary_of_chunk(const std::vector<Table::Entry>& entries) {
  ChunkSummary summary;
  std::set<Platform> seen;
  for (const Table::Entry& entry : entries) {
    if (entry->tags == 0) continue;
    summary.ids.push_back(entry->id);
    summary.names.append(entry->name).append(" ");
    summary.tags += entry->tags;
    summary.size = add_sizes(summary.size, entry->size);
    summary.truncated = summary.truncated || entry->truncated;
    for (const auto& [platform, configured] : entry->platforms) {
      if (configured && seen.insert(platform).second) summary.platforms.push_back(&platform);
    }
    add_to_group(*entry, group_of(*entry, summary.groups));
  }
  return summary;
}

}  // namespace

std::size_t Table::chunk_of(std::string_view name) const {
  const auto first_name = [](const auto& chunk) { return name_of(chunk->entries.front()); };
  const auto next = std::ranges::upper_bound(chunks_.begin() + 1, chunks_.end(), name, {}, first_name);
  return static_cast<std::size_t>(next - chunks_.begin()) - 1;
}

const RepositoryEntry* Table::find(std::string_view name) const {
  if (chunks_.empty()) return nullptr;
  const std::vector<Entry>& chunk = chunks_[chunk_of(name)]->entries;
  const auto found = std::ranges::lower_bound(chunk, name, {}, name_of);
  return found != chunk.end() && name_of(*found) == name ? found->get() : nullptr;
}

// The entries are scattered over the heap, so a scan would spend most of its time waiting for one cache line after
// another. Requesting those of a whole chunk first lets the waits overlap.
void Table::Chunk::prefetch() const {
  for (const Entry& entry : entries) {
    __builtin_prefetch(&entry->name);
    __builtin_prefetch(&entry->platforms);
    __builtin_prefetch(&entry->updated);
  }
  for (const Entry& entry : entries) {
    __builtin_prefetch(entry->name.data());
    __builtin_prefetch(entry->platforms.data());
  }
}

const ChunkSummary& Table::Chunk::summary() const {
  std::call_once(summarized_, [this] { summary_ = summary_of_chunk(entries); });
  return summary_;
}

Table Table::with(const Changes& changes) const {
  Table changed = *this;
  for (const auto& [name, entry] : changes) changed.set(name, entry);
  return changed;
}

void Table::set(const std::string& name, const Entry& entry) {
  std::vector<Entry> chunk;
  auto position = chunks_.begin();
  if (!chunks_.empty()) {
    position += static_cast<std::ptrdiff_t>(chunk_of(name));
    chunk = (*position)->entries;
    position = chunks_.erase(position);
  }
  auto place = std::ranges::lower_bound(chunk, std::string_view(name), {}, name_of);
  if (place != chunk.end() && name_of(*place) == name) {
    --repositories_;
    manifests_ -= (*place)->manifests;
    place = chunk.erase(place);
  }
  if (entry) {
    ++repositories_;
    manifests_ += entry->manifests;
    chunk.insert(place, entry);
  }
  if (chunk.size() > max_chunk_size) {
    const auto middle = chunk.begin() + max_chunk_size / 2;
    position = chunks_.insert(position, std::make_shared<const Chunk>(std::vector<Entry>(middle, chunk.end())));
    chunk.erase(middle, chunk.end());
  }
  chunk.shrink_to_fit();
  if (!chunk.empty()) chunks_.insert(position, std::make_shared<const Chunk>(std::move(chunk)));
}

const RepositoryEntry* TableCursor::find(std::string_view name) {
  const auto& chunks = table_.chunks();
  if (chunks.empty()) return nullptr;
  if (name_of(chunks[chunk_]->entries.back()) < name) {
    chunk_ = table_.chunk_of(name);
    entry_ = 0;
  }
  const std::vector<Table::Entry>& entries = chunks[chunk_]->entries;
  while (entry_ + 1 < entries.size() && name_of(entries[entry_]) < name) ++entry_;
  return name_of(entries[entry_]) == name ? entries[entry_].get() : nullptr;
}

}  // namespace hansa::search
