// Keeps the record of last_contact.h up to date.
#pragma once

#include <functional>

#include "host/node/node.h"

namespace hansa::server {

// Calls `record` on a pool thread, at most every few seconds, whenever `node` has passed a further barrier. Runs until
// it is cancelled. `node` and `log` must outlive the task.
io::Task<void> contact_loop(node::Node& node, Logger& log,
                            std::function<Result<void>(const meta::StoreHealth&)> record);

}  // namespace hansa::server
