#include "extensions/search/table.h"

#include <algorithm>
#include <utility>

namespace hansa::search {
namespace {

std::string_view name_of(const Table::Entry& entry) {
  return entry->name;
}

}  // namespace

const TagEntry* RepositoryEntry::find_tag(std::string_view tag) const {
  const auto found = std::ranges::lower_bound(tags, tag, {}, &TagEntry::name);
  return found != tags.end() && found->name == tag ? &*found : nullptr;
}

PullEntry RepositoryEntry::pulls_of(std::string_view digest) const {
  const Fingerprint manifest = fingerprint_of(digest);
  const auto found = std::ranges::lower_bound(pulls, manifest, {}, &PullEntry::manifest);
  return found != pulls.end() && found->manifest == manifest ? *found : PullEntry{};
}

std::size_t Table::chunk_of(std::string_view name) const {
  const auto first_name = [](const auto& chunk) { return name_of(chunk->front()); };
  const auto next = std::ranges::upper_bound(chunks_.begin() + 1, chunks_.end(), name, {}, first_name);
  return static_cast<std::size_t>(next - chunks_.begin()) - 1;
}

const RepositoryEntry* Table::find(std::string_view name) const {
  if (chunks_.empty()) return nullptr;
  const Chunk& chunk = *chunks_[chunk_of(name)];
  const auto found = std::ranges::lower_bound(chunk, name, {}, name_of);
  return found != chunk.end() && name_of(*found) == name ? found->get() : nullptr;
}

// The entries are scattered over the heap, so a scan would spend most of its time waiting for one cache line after
// another. Requesting those of a whole chunk first lets the waits overlap.
void Table::prefetch(std::size_t chunk) const {
  for (const Entry& entry : *chunks_[chunk]) {
    __builtin_prefetch(&entry->name);
    __builtin_prefetch(&entry->platforms);
    __builtin_prefetch(&entry->leaves);
  }
  for (const Entry& entry : *chunks_[chunk]) {
    __builtin_prefetch(entry->name.data());
    __builtin_prefetch(entry->platforms.data());
    __builtin_prefetch(entry->leaves.data());
    if (entry->tags.empty()) continue;
    __builtin_prefetch(&entry->tags.front().name);
    __builtin_prefetch(&entry->tags.front().kind);
  }
}

Table Table::with(const Changes& changes) const {
  Table changed = *this;
  for (const auto& [name, entry] : changes) changed.set(name, entry);
  return changed;
}

void Table::set(const std::string& name, const Entry& entry) {
  Chunk chunk;
  auto position = chunks_.begin();
  if (!chunks_.empty()) {
    position += static_cast<std::ptrdiff_t>(chunk_of(name));
    chunk = **position;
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
    position = chunks_.insert(position, std::make_shared<const Chunk>(middle, chunk.end()));
    chunk.erase(middle, chunk.end());
  }
  chunk.shrink_to_fit();
  if (!chunk.empty()) chunks_.insert(position, std::make_shared<const Chunk>(std::move(chunk)));
}

}  // namespace hansa::search
