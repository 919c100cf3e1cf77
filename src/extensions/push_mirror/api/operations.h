// The operations on push mirrors, for the REST API and the admin socket. docs/reference/openapi.yaml has their shapes.
//
// Thread safety: may be called on any executor. `mirrors` and `catalog` must outlive the tasks and the routes.
#pragma once

#include <string>
#include <vector>

#include "base/json.h"
#include "extensions/push_mirror/mirrors.h"
#include "host/api/route.h"

namespace hansa::push_mirror {

inline constexpr const char* admin_path = "/v2/_hansa/admin/push-mirrors";

struct Service {
  const Mirrors& mirrors;
  catalog::Catalog& catalog;
  Logger& log;
};

// Runs "status", "arrival", "compare", "check", "resolve", "confirm-deletes" or "reset". `user` is for the log.
io::Task<Result<Json>> run_operation(Service service, std::string operation, Json request, std::string user);

// "REPOSITORY:TAG", "REPOSITORY@DIGEST" or "REPOSITORY:TAG@DIGEST".
struct ImageName {
  ItemId id;
  ItemValue expected = {};  // The digest that follows a tag.
};
Result<ImageName> parse_image_name(std::string_view text);

std::vector<api::Route> routes(Service service);

}  // namespace hansa::push_mirror
