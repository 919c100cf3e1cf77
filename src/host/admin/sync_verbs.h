// The answers to "sync status" and "sync run" (see admin_socket.h), without the socket.
#pragma once

#include <functional>
#include <string>

#include "base/io/task.h"
#include "extensions/mirror/periodic/periodic.h"

namespace hansa::admin {

// Sends whole lines to the client, and returns false if it has disconnected.
using SendLines = std::function<io::Task<bool>(std::string lines)>;

// Both return the remaining lines of the response.
io::Task<std::string> answer_sync_status(mirror::periodic::Periodic& periodic);
io::Task<std::string> answer_sync_run(mirror::periodic::Periodic& periodic, std::string target, SendLines send);

}  // namespace hansa::admin
