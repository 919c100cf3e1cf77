// GET /v2/_hansa/me tells callers who they are, so that the web UI offers only what they may use.
#pragma once

#include "host/api/route.h"

namespace hansa::api::ui {

Route caller_route();

}  // namespace hansa::api::ui
