// The answers about sessions, API keys and signing keys. Those about API keys have zot's fields. See base/answer.h.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct Session {
  std::string id = {};
  std::string user = {};
  std::string origin = {};
  std::string created_at = {};
  std::string expires_at = {};
  std::string user_agent = {};
  std::string address = {};
  bool current = false;
};
void for_fields(Is<Session> auto& self, auto field) {
  field("id", self.id);
  field("user", self.user);
  field("origin", self.origin, {"Where the user logged in."});
  field("createdAt", self.created_at, {.format = FieldFormat::time});
  field("expiresAt", self.expires_at, {.format = FieldFormat::time});
  field("userAgent", self.user_agent);
  field("address", self.address);
  field("current", self.current, {"The request was made with this session."});
}

struct SessionPage {
  static constexpr const char* about = "A page of sessions.";
  std::vector<Session> sessions = {};
  std::string next = {};
};
void for_fields(Is<SessionPage> auto& self, auto field) {
  field("sessions", self.sessions);
  field.sparse("next", self.next, {"Present if there is another page."});
}

struct ApiKey {
  static constexpr const char* about = "An API key.";
  std::string uuid = {};
  std::string user = {};
  std::string origin = {};
  std::string label = {};
  std::vector<std::string> scopes = {};
  std::string created_at = {};
  std::string expiration_date = {};
  bool is_expired = false;
  std::string last_used = {};
  std::string creator_ua = {};
  std::string generated_by = {};
  bool suspended = false;
  std::string login_needed_by = {};
  std::string parent = {};
  std::vector<std::string> zot_scopes = {};
  std::string api_key = {};
};
void for_fields(Is<ApiKey> auto& self, auto field) {
  field("uuid", self.uuid);
  field("user", self.user);
  field("origin", self.origin);
  field("label", self.label);
  field("scopes", self.scopes);
  field("createdAt", self.created_at, {.format = FieldFormat::time});
  field("expirationDate", self.expiration_date, {"0001-01-01T00:00:00Z means never.", FieldFormat::time});
  field("isExpired", self.is_expired);
  field("lastUsed", self.last_used, {.format = FieldFormat::time});
  field("creatorUa", self.creator_ua);
  field("generatedBy", self.generated_by);
  field.sparse("suspended", self.suspended,
               {"Present after a restore has suspended the key, or after `loginNeededBy`."});
  field.sparse("loginNeededBy", self.login_needed_by,
               {"The key is suspended from then on unless its owner is confirmed.", FieldFormat::time});
  field.sparse("parent", self.parent, {"The key that created this one."});
  field.sparse("zotScopes", self.zot_scopes, {"The scopes of an imported key. They have no effect."});
  field.sparse("apiKey", self.api_key, {"The secret. Present only when the key is created."});
}

struct ApiKeyPage {
  static constexpr const char* about = "A page of keys.";
  std::vector<ApiKey> api_keys = {};
  std::string next = {};
};
void for_fields(Is<ApiKeyPage> auto& self, auto field) {
  field("apiKeys", self.api_keys);
  field.sparse("next", self.next, {"Present if there is another page."});
}

struct Revoked {
  static constexpr const char* about = "The number of revoked credentials. They are refused on every node from now on.";
  std::uint64_t revoked = 0;
};
void for_fields(Is<Revoked> auto& self, auto field) {
  field.required("revoked", self.revoked);
}

struct ReleasedName {
  static constexpr const char* about = "The sources to which the name was bound.";
  std::vector<std::string> released = {};
};
void for_fields(Is<ReleasedName> auto& self, auto field) {
  field("released", self.released);
}

struct SigningKey {
  std::string id = {};
  std::string created_at = {};
  bool current = false;
  std::string retired_at = {};
};
void for_fields(Is<SigningKey> auto& self, auto field) {
  field("id", self.id);
  field("createdAt", self.created_at, {.format = FieldFormat::time});
  field("current", self.current);
  field.sparse("retiredAt", self.retired_at, {.format = FieldFormat::time});
}

struct SigningKeyList {
  static constexpr const char* about = "The current key and those whose tokens may still be valid.";
  std::vector<SigningKey> signing_keys = {};
};
void for_fields(Is<SigningKeyList> auto& self, auto field) {
  field("signingKeys", self.signing_keys);
}

}  // namespace hansa::answers
