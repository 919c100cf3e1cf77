#include "registry/auth/actor.h"

#include "base/crypto/base64.h"
#include "base/json_fields.h"
#include "registry/auth/audit.h"
#include "registry/auth/namespaces.h"

namespace hansa::auth {

void for_fields(Is<Actor> auto& actor, auto field) {
  field.sparse("user", actor.user);
  field.sparse("method", actor.method);
  field.sparse("credential", actor.credential);
  field.sparse("password", actor.password);
  field.sparse("source", actor.source);
  field.sparse("subject", actor.subject);
  field.sparse("groups", actor.groups);
  field.sparse("site", actor.site);
  field.sparse("refills", actor.refills);
  field.sparse("approved", actor.approved);
}

Actor actor_of(const Login& login, std::string_view address) {
  if (address == admin_socket_address) return {.method = std::string(by_operator)};
  const Identity& who = login.identity;
  Actor actor{.user = who.user, .method = std::string(to_string(who.method)), .credential = who.credential};
  if (who.anonymous() || who.method == Method::robot || who.method == Method::api_key) return actor;
  actor.source = source_of(login);
  actor.subject = login.subject;
  if (actor.source == to_string(Method::local)) {  // No other site knows a session, so its password stands for it.
    actor.method = actor.source;
    actor.credential = login.password_fingerprint;
    return actor;
  }
  actor.password = login.password_fingerprint;
  if (actor.source == to_string(Method::ldap)) return actor;
  std::size_t bytes = 0;
  for (const std::string& group : who.groups) {
    bytes += format_json(group).size() + 1;
    if (bytes <= max_actor_group_bytes) actor.groups.push_back(group);
  }
  return actor;
}

std::string encode_actor(const Actor& actor) {
  return format_json(json_of(actor));
}

std::optional<Actor> decode_actor(std::string_view text) {
  if (text.empty()) return std::nullopt;
  auto actor = decode_fields<Actor>(text, Strictness::typed);
  return actor ? std::optional(*std::move(actor)) : std::nullopt;
}

std::string actor_to_header(const Actor& actor) {
  return crypto::base64url_encode(encode_actor(actor));
}

std::optional<Actor> actor_from_header(std::string_view text) {
  return decode_actor(crypto::base64url_decode(text).value_or(""));
}

}  // namespace hansa::auth
