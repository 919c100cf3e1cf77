// GET /v2/_hansa/me tells callers who they are, so that the web UI offers only what they may use.
#pragma once

#include "catalog/catalog.h"
#include "host/api/route.h"

namespace hansa::api::ui {

// With `local_users`, the response also says whether the caller is one. At a standby site, it names the primary
// to a caller who is logged in. `catalog` must outlive the route.
Route caller_route(catalog::Catalog& catalog, bool local_users);

}  // namespace hansa::api::ui
