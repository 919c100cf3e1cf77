// The list of routes, and a token. See base/answer.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct ListedRoute {
  std::string method = {};
  std::string path = {};
  std::string needs = {};
  std::vector<std::string> modes = {};
  std::string caching = {};
};
void for_fields(Is<ListedRoute> auto& self, auto field) {
  field("method", self.method);
  field("path", self.path);
  field("needs", self.needs);
  field("modes", self.modes, {"The roles of the site in which it runs, and `read-only` if it also runs then."});
  field("caching", self.caching,
        {.about = "Whether a shared HTTP cache may store its responses.", .choices = "never if_public immutable"});
}

struct RouteList {
  static constexpr const char* about = "The routes. Those that need `local` exist only on the admin socket.";
  std::vector<ListedRoute> routes = {};
};
void for_fields(Is<RouteList> auto& self, auto field) {
  field("routes", self.routes);
}

// Describes what token_response() writes. The distribution project's token specification prescribes the fields.
struct RegistryToken {
  static constexpr const char* about = "Both token fields have the same value.";
  std::string token = {};
  std::string access_token = {};
  std::int64_t expires_in = 0;
};
void for_fields(Is<RegistryToken> auto& self, auto field) {
  field("token", self.token);
  field("access_token", self.access_token);
  field("expires_in", self.expires_in, {"In seconds."});
}

}  // namespace hansa::answers
