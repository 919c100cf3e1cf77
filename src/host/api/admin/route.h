// The adapter between the table of routes and the operations of the admin API (ADR 78). Use it through
// host/api/admin/serve.h. The same route serves the network and the admin socket. No cache may store its responses.
//
// Before the handler runs, the adapter reads and bounds the body, waits for a turn, and checks the login and the
// route's need again, because the client decides when its body arrives and may have lost its rights by then.
//
// A request with a method other than GET is a change and gets a line in the audit log. A change goes on for
// auth::max_audited_change_time after its client has left, so that a client cannot separate a commit from the audit
// event that the handler records after it. No deadline applies while the client waits.
//
// Thread safety: a handler is called on any event loop, unless its operation sets `first_loop`.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "host/api/admin/operation.h"
#include "host/api/admin/progress.h"
#include "host/api/route.h"
#include "registry/auth/audit.h"

namespace hansa::api {

inline constexpr std::size_t max_admin_body_depth = 32;  // Levels of lists and objects.

// The arguments of a handler, which are valid until it returns. `caller.privileges.local` marks the local operator.
struct AdminCall : Call {
  std::string_view text;  // The body as it was sent.
  // The query or the body, whichever the operation takes. An empty body counts as {}. A repeated parameter is refused.
  // A GET omits the empty ones, because a form also sends the filters left empty.
  const Json& fields;
  Decoding decoding;  // For `fields`.
  int status = 200;   // Of a success.

  http::Response response_with(const Json& answer) const;
  // Records an event of this caller in the audit log. See auth::AuditEvent for the arguments.
  void audit(std::string_view action, std::string object, std::string detail = {}) const;
};

using AdminHandler = std::function<io::Task<Result<http::Response>>(AdminCall&)>;
// Refuses a caller before the request is decoded, so that a missing right or feature is reported before a wrong field.
using Guard = std::function<Result<void>(AdminCall&)>;

// `guard` may be null.
Route admin_route(const OperationInfo& operation, Guard guard, AdminHandler handler);

}  // namespace hansa::api
