#include "extensions/history/owners.h"

#include "registry/auth/audit.h"

namespace hansa::history {

catalog::Author author_of(const auth::Identity& caller, std::string_view address) {
  const std::string_view method =
      address == auth::admin_socket_address ? "command_line" : auth::to_string(caller.method);
  return {.user = caller.user, .method = std::string(method), .credential = caller.credential};
}

}  // namespace hansa::history
