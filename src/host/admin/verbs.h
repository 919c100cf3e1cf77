// Commands that optional features add to the admin socket.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "base/io/task.h"
#include "base/result.h"

namespace hansa::admin {

// Receives the request line after its first word, and returns one line of text or JSON. Runs on the first event loop.
using Verb = std::function<io::Task<Result<std::string>>(std::string argument)>;
using Verbs = std::map<std::string, Verb>;  // By the first word of the request.

}  // namespace hansa::admin
