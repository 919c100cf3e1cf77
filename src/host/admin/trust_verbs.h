// The answers to "trust REQUEST" (see admin_socket.h), without the socket.
#pragma once

#include <string>

#include "base/io/task.h"
#include "extensions/trust/key_store.h"

namespace hansa::admin {

// `request` is a JSON object: {"verb": "list"}, {"verb": "add", "store", "name", "content" in base64} or
// {"verb": "remove", "id", "store" or not}. Returns the JSON of the HTTP API. `keys` must outlive the task.
io::Task<Result<std::string>> answer_trust(trust::KeyStore& keys, std::string request);

}  // namespace hansa::admin
