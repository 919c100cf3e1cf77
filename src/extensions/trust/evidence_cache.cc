#include "extensions/trust/evidence_cache.h"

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

void EvidenceCache::put(std::string key, std::shared_ptr<const Examined> examined) {
  std::size_t bytes = cache_entry_overhead + key.capacity();
  for (const Evidence& evidence : examined->evidence) bytes += memory_of(evidence);
  entries_.put(std::move(key), std::move(examined), bytes);
}

}  // namespace hansa::trust
