#include "registry/body_cache.h"

namespace hansa::registry {
namespace {

// About as many ordinary manifests as fit. Tiny ones would otherwise keep a node's memory growing for hours.
constexpr std::size_t max_cached_bodies = 8192;

}  // namespace

BodyCache::BodyCache(std::size_t max_bytes)
    : bodies_({.weight = max_bytes, .entries = max_cached_bodies}),
      in_use_(make_error(ErrorCode::too_many, Subject::request,
                         "too much memory is in use for manifests that are being sent; try again in a moment"),
              max_bytes + 2 * max_bytes_in_use,
              PerClientQuota(default_client_quota(max_bytes + max_bytes_in_use), max_bytes + max_bytes_in_use)) {}

void BodyCache::insert(const oci::Digest& digest, std::shared_ptr<const std::string> body) {
  constexpr std::size_t entry_overhead = 256;  // The list node, the index entry and the digest.
  const std::size_t memory = body->capacity() + entry_overhead;
  bodies_.put(digest, std::move(body), memory);
}

Result<std::shared_ptr<std::string>> BodyCache::allocate(std::size_t size, std::string client) {
  if (size <= small_body) client.clear();  // Small bodies are exempt from the per-client quota.
  HANSA_TRY(auto reservation, in_use_.reserve(size, size <= small_body ? 0 : max_bytes_in_use, std::move(client)));
  return counted_text(std::move(reservation), std::string(size, '\0'));
}

}  // namespace hansa::registry
