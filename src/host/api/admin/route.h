// The adapter that turns a short handler into a route of the admin API (ADR 78). The same route serves the network and
// the admin socket. No cache may store its responses.
//
//   api::JsonAnswer rename(Things& things, api::AdminCall& call) {
//     const auto name = call.body.required<std::string>("name");
//     HANSA_CO_RETURN_IF_ERROR(call.finish());
//     co_return co_await things.rename(call.path("thing"), name);
//   }
//   routes.push_back(api::json_route({http::Method::patch, path, api::Need::full_admin, catalog::modes::writable},
//                                    std::bind_front(rename, std::ref(things))));
//
// Before the handler runs, the adapter reads and bounds the body, waits for a turn, and checks the login and the
// route's need again, because the client decides when its body arrives and may have lost its rights by then.
//
// A request with a method other than GET is a change and gets a line in the audit log. A change goes on for
// auth::max_audited_change_time after its client has left, so that a client cannot separate a commit from the audit
// event that the handler records after it. No deadline applies while the client waits.
//
// Thread safety: a handler is called on any event loop, unless its route sets `first_loop`.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/request_fields.h"
#include "host/api/admin/operation.h"
#include "host/api/admin/progress.h"
#include "host/api/route.h"
#include "registry/auth/audit.h"

namespace hansa::api {

inline constexpr std::size_t max_admin_body_depth = 32;  // Levels of lists and objects.

struct AdminRoute {
  http::Method method = http::Method::get;
  std::string pattern;  // See host/api/route.h.
  Need need = Need::undeclared;
  catalog::Modes modes;
  int status = 200;                     // Of a successful json_route().
  std::size_t body_limit = small_body;  // In bytes.
  bool raw_body = false;                // The body is not JSON. The handler reads AdminCall::text.
  bool read_only = false;               // The route changes nothing although its method is not GET, as for a preview.
  bool first_loop = false;              // The handler runs on the first event loop, like the node's background tasks.
  bool own_account = false;  // For Need::user: the route acts on the caller's account, which the local operator lacks.
  bool logged = true;        // Requests appear in the access log.
  bool takes_turn = true;    // False only if the handler waits for another server, and limits those waits itself.
  bool has_json_body = false;
  bool ignores_unknown = false;
};

// The arguments of a handler, which are valid until it returns. `caller.privileges.local` marks the local operator.
struct AdminCall : Call {
  std::string_view pattern;
  // A repeated parameter is refused. A GET omits the empty ones, because a form also sends the filters left empty.
  RequestFields query;
  RequestFields body;     // A JSON object. An empty body counts as {}.
  std::string_view text;  // The body as it was sent.
  const Json& fields;     // The query or the body, whichever the operation takes.
  Decoding decoding;      // For `fields`.
  int status = 200;       // Of a success.

  http::Response response_with(const Json& answer) const;

  // Returns the decoded value of a parameter of the pattern other than {name}: path("robot") for ".../{robot}".
  std::string path(std::string_view name) const;
  // Calls RequestFields::finish() on the query and the body.
  Result<void> finish() const;
  // Records an event of this caller in the audit log. See auth::AuditEvent for the arguments.
  void audit(std::string_view action, std::string object, std::string detail = {}) const;
};

using AdminHandler = std::function<io::Task<Result<http::Response>>(AdminCall&)>;

// These two serve host/api/admin/serve.h. `guard` may be null.
Route admin_route(const OperationInfo& operation, std::function<Result<void>(AdminCall&)> guard, AdminHandler handler);
Result<http::Response> long_response(const Call& call, LongOperation operation);

using JsonAnswer = io::Task<Result<Json>>;

// Returns a route that answers with the handler's JSON.
Route json_route(AdminRoute route, std::function<JsonAnswer(AdminCall&)> handler);
// Returns a route whose handler chooses the status, the headers and the body.
Route response_route(AdminRoute route, std::function<io::Task<Result<http::Response>>(AdminCall&)> handler);
// Returns a route for work whose time grows with the registry (host/api/admin/progress.h). `prepare` checks the
// request, and its error is an ordinary error response. The operation starts later, so it must not refer to the call.
Route stream_route(AdminRoute route, std::function<Result<LongOperation>(AdminCall&)> prepare);

}  // namespace hansa::api
