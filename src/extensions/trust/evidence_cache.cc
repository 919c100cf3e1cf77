#include "extensions/trust/evidence_cache.h"

#include <iterator>
#include <utility>
#include <variant>

namespace hansa::trust {
namespace {

constexpr std::size_t cache_entry_overhead = 256;  // The nodes of the list and the map, and the allocator's share.
constexpr std::size_t short_text_memory = 112;     // Of an id or a reason.

std::size_t memory_of(const Evidence& evidence) {
  std::size_t bytes = sizeof(Evidence) + sizeof(Match) + short_text_memory;
  if (const auto* claim = std::get_if<CosignClaim>(&evidence.claim)) {
    bytes += claim->message.capacity() + claim->signature.capacity();
  }
  if (const auto* claim = std::get_if<NotationClaim>(&evidence.claim)) {
    bytes += claim->chain.size() * short_text_memory + claim->signer.capacity() + claim->timestamp.capacity();
  }
  return bytes;
}

}  // namespace

std::shared_ptr<const Examined> EvidenceCache::find(std::string_view key) {
  const MutexLock lock(mutex_);
  const auto found = index_.find(key);
  if (found == index_.end()) return nullptr;
  newest_first_.splice(newest_first_.begin(), newest_first_, found->second);
  return found->second->examined;
}

void EvidenceCache::put(std::string key, std::shared_ptr<const Examined> examined) {
  std::size_t bytes = cache_entry_overhead + key.capacity();
  for (const Evidence& evidence : examined->evidence) bytes += memory_of(evidence);
  const MutexLock lock(mutex_);
  if (const auto found = index_.find(key); found != index_.end()) erase(found->second);
  newest_first_.push_front({.key = std::move(key), .examined = std::move(examined), .bytes = bytes});
  index_.emplace(newest_first_.front().key, newest_first_.begin());
  bytes_ += bytes;
  while (bytes_ > max_bytes_) erase(std::prev(newest_first_.end()));
}

std::size_t EvidenceCache::bytes() const {
  const MutexLock lock(mutex_);
  return bytes_;
}

void EvidenceCache::erase(std::list<Entry>::iterator entry) {
  bytes_ -= entry->bytes;
  index_.erase(entry->key);
  newest_first_.erase(entry);
}

}  // namespace hansa::trust
