// GET /v2/_hansa/me tells callers who they are, so that the web UI offers only what they may use.
#pragma once

#include "host/api/route.h"

namespace hansa::api::ui {

// With `local_users`, the response also says whether the caller is one.
Route caller_route(bool local_users);

}  // namespace hansa::api::ui
