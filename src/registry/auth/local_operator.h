// The local operator is the user who can open the admin socket in a node's data directory. That user can also read and
// change all of the node's files, so the operator has every right and needs no login.
#pragma once

#include "registry/auth/authenticator.h"

namespace hansa::auth {

// Returns the rights of the local operator. No other function sets Privileges::local. The operator has no user name,
// and logs know it by admin_socket_address (registry/auth/audit.h).
Admission local_operator();

// Returns the authenticator of the admin socket, which admits every request as the local operator. It reads no
// metadata, so it also works in an outage. Thread-safe.
Authenticator& local_authenticator();

}  // namespace hansa::auth
