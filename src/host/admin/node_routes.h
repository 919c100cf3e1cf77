// The admin routes of `hansa gc`, `hansa scrub` and `hansa cluster`.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "host/admin/answers.h"
#include "host/api/route.h"
#include "host/node/node.h"

namespace hansa::admin {

using MakeJoinUrl = std::function<Result<std::string>()>;  // It is called on the first event loop.

// `node` must outlive the routes. Put them after the routes of the extensions, which may add cluster operations.
std::vector<api::Route> node_routes(node::Node& node, MakeJoinUrl join_url);

answers::ScrubResult describe_scrub(const blob::ScrubReport& report, bool on_bucket);

}  // namespace hansa::admin
