// The list of routes. See base/answer.h.
#pragma once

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
  field("modes", self.modes);
  field("caching", self.caching);
}

// Operations: listRoutes.
struct RouteList {
  std::vector<ListedRoute> routes = {};
};
void for_fields(Is<RouteList> auto& self, auto field) {
  field("routes", self.routes);
}

}  // namespace hansa::answers
