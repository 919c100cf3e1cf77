// The HTTP routes of the history.
#pragma once

#include <vector>

#include "extensions/history/restorer.h"
#include "host/api/route.h"

namespace hansa::history {

// The manager and the ports must outlive the routes.
std::vector<api::Route> routes(const Manager& manager, Restorer::Ports ports);

}  // namespace hansa::history
