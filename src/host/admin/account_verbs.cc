#include "host/admin/account_verbs.h"

#include <utility>

#include "base/json.h"

namespace hansa::admin {
namespace {

io::Task<Result<std::string>> run_auth_request(accounts::Management& management, const Json& request) {
  const auto text = [&request](const char* name) { return json_string(request, name); };
  const accounts::Actor actor{.identity = {}, .address = "admin socket"};
  const std::string verb = text("verb");
  if (verb == "signing-keys") co_return co_await management.list_signing_keys();
  if (verb == "rotate") co_return co_await management.rotate_signing_key(json_flag(request, "revokeOld"), actor);
  if (verb == "enable") co_return co_await management.enable_keys({.id = text("id"), .user = text("user")}, actor);
  if (verb == "release") co_return co_await management.release_name(text("user"), actor);
  if (verb == "allow-anonymous") co_return co_await management.allow_anonymous(actor);
  const auto kind = text("kind") == "sessions" ? accounts::CredentialKind::session : accounts::CredentialKind::api_key;
  if (verb == "list") co_return co_await management.list(kind, {.user = text("user"), .after = text("after")});
  if (verb == "revoke") co_return co_await management.revoke(kind, {.id = text("id"), .user = text("user")}, actor);
  co_return make_error(ErrorCode::invalid, "this server does not know the request; it may run an older version");
}

}  // namespace

io::Task<std::string> answer_auth(accounts::Management management, std::string request) {
  const auto json = parse_json(request);
  if (!json.is_object()) co_return "error the request is malformed or too long\n";
  const auto answer = co_await run_auth_request(management, json);
  co_return answer ? "answer " + *answer + "\n" : "error " + answer.error().message + "\n";
}

}  // namespace hansa::admin
