#include "host/api/caching.h"

#include <string>

namespace hansa::api {
namespace {

std::string cache_control_of(const http::Response& response, Caching caching, std::chrono::seconds public_lifetime) {
  const bool has_content = response.status == 200 || response.status == 206 || response.status == 304;
  if (caching == Caching::never || !has_content || response.headers.get("Set-Cookie")) return "no-store";
  if (caching == Caching::immutable) return "public, max-age=31536000, immutable";
  return public_lifetime.count() > 0 ? "public, max-age=" + std::to_string(public_lifetime.count()) : "no-store";
}

}  // namespace

std::string_view to_string(Caching caching) {
  switch (caching) {
    case Caching::never: break;
    case Caching::if_public: return "if_public";
    case Caching::immutable: return "immutable";
  }
  return "never";
}

void set_cache_control(http::Response& response, Caching caching, std::chrono::seconds public_lifetime) {
  response.headers.set("Cache-Control", cache_control_of(response, caching, public_lifetime));
}

}  // namespace hansa::api
