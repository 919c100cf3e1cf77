// Lets a node begin with a copy of another node's view instead of a checkpoint.
#pragma once

#include <string>

#include "store/meta/log/store.h"

namespace hansa::meta::log {

// Moves the file `copy`, which Store::copy_view() has written on any node, to `options.view.path`. Call it before
// Store::open(), and only if that path does not exist. The store then checks the view like that of an earlier process.
//
// A node whose view the log does not continue refuses to start. So this function fails with ErrorCode::corrupt unless
// the log has the copy's last entry or its successor, and the node can still load a checkpoint. After any error, `copy`
// is removed. The arguments must outlive the task.
io::Task<Result<void>> adopt_view(const StorePorts& ports, const StoreOptions& options, std::string copy);

}  // namespace hansa::meta::log
