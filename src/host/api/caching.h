// Decides what a shared HTTP cache in front of this server may store (RFC 9111, ADR 124). Each route declares its
// Caching, and no handler sets Cache-Control itself.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "net/http/protocol/message.h"

namespace hansa::api {

enum class Caching : std::uint8_t {
  never,
  // A response may be stored for http.publicBlobLifetime if the handler has set Call::is_public.
  if_public,
  // The content of a path never changes, and is the same for all callers.
  immutable,
};

// Returns the name of the enumerator.
std::string_view to_string(Caching caching);

// Sets Cache-Control. `public_lifetime` is zero unless the response is public. Errors, redirects and responses with a
// cookie are never stored.
void set_cache_control(http::Response& response, Caching caching, std::chrono::seconds public_lifetime = {});

}  // namespace hansa::api
