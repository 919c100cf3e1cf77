// The answers to "auth REQUEST" (see admin_socket.h), without the socket.
#pragma once

#include <string>

#include "base/io/task.h"
#include "extensions/accounts/management.h"

namespace hansa::admin {

// `request` is a JSON object: {"verb": "list" or "revoke", "kind": "sessions" or "apiKeys", "id", "user", "after"} or
// {"verb": "signing-keys" or "rotate", "revokeOld"}. Returns the response line, whose JSON is that of the HTTP API.
io::Task<std::string> answer_auth(accounts::Management management, std::string request);

}  // namespace hansa::admin
