// The REST API of namespaces (extensions/namespaces/operations.h).
#pragma once

#include <vector>

#include "extensions/namespaces/caller.h"
#include "host/api/route.h"

namespace hansa::namespaces {

// `ports` must outlive the routes.
std::vector<api::Route> routes(const Ports& ports);

}  // namespace hansa::namespaces
