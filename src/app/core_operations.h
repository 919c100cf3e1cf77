// The operations of the admin API that belong to no extension.
#pragma once

#include "host/api/admin/openapi.h"

namespace hansa::cli {

void add_core_operations(api::OpenApi& document);

}  // namespace hansa::cli
