// The operations on sessions, API keys and signing keys. See host/api/admin/operation.h.
#pragma once

#include <string>
#include <vector>

#include "extensions/accounts/answers.h"
#include "extensions/accounts/management.h"
#include "host/api/admin/operation.h"
#include "host/api/admin/paging.h"

namespace hansa::requests {

struct CredentialPage : Page {
  std::string user = {};
};
void for_fields(Is<CredentialPage> auto& self, auto field) {
  field.sparse("user", self.user, {.format = FieldFormat::line});
  for_fields(as_base<Page>(self), field);
}

struct OwnCredential {
  std::string id = {};
};
void for_fields(Is<OwnCredential> auto& self, auto field) {
  field("id", self.id, {.format = FieldFormat::line});
}

// zot's clients send null for an empty field.
struct NewApiKey {
  std::string label = {};
  std::vector<std::string> scopes = {};
  std::string expiration_date = {};
};
void for_fields(Is<NewApiKey> auto& self, auto field) {
  field.sparse("label", self.label, {.nullable = true});
  field.sparse("scopes", self.scopes, {.nullable = true});
  field.sparse("expirationDate", self.expiration_date, {.format = FieldFormat::time, .nullable = true});
}

struct NameRelease {
  std::string user = {};
};
void for_fields(Is<NameRelease> auto& self, auto field) {
  field("user", self.user, {.format = FieldFormat::line});
}

struct SigningKeyRotation {
  bool revoke_old = false;
};
void for_fields(Is<SigningKeyRotation> auto& self, auto field) {
  field.sparse("revoke", self.revoke_old, {"Invalidates all tokens."});
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<api::Nothing, answers::SessionPage> list_own_sessions{{
    .id = "listOwnSessions",
    .tag = api::Tag::account,
    .path = "/zot/auth/sessions",
    .need = api::Need::user,
    .modes = catalog::modes::serving,
    .summary = "The caller's sessions.",
    .ignores_unknown = true,
    .own_account = true,
}};

inline constexpr api::Operation<requests::OwnCredential, answers::Revoked> revoke_own_session{{
    .id = "revokeOwnSession",
    .tag = api::Tag::account,
    .method = http::Method::del,
    .path = list_own_sessions.path,
    .need = api::Need::user,
    .modes = catalog::modes::serving,
    .summary = "Ends one of the caller's sessions.",
    .example = R"({"id": "0123abcd"})",
    .own_account = true,
}};

inline constexpr api::Operation<api::Nothing, answers::ApiKeyPage> list_own_api_keys{{
    .id = "listOwnApiKeys",
    .tag = api::Tag::account,
    .path = "/zot/auth/apikey",
    .need = api::Need::user,
    .modes = catalog::modes::serving,
    .summary = "The caller's API keys.",
    .ignores_unknown = true,
    .own_account = true,
}};

inline constexpr api::Operation<requests::NewApiKey, answers::ApiKey> create_api_key{{
    .id = "createApiKey",
    .tag = api::Tag::account,
    .method = http::Method::post,
    .path = list_own_api_keys.path,
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Creates an API key. Only this response contains its secret.",
    .details = "The request needs a body, even if that has no fields.",
    .example = R"({"label": "deployment", "scopes": ["repository:app:pull"]})",
    .status = 201,
    .own_account = true,
}};

inline constexpr api::Operation<requests::OwnCredential, answers::Revoked> revoke_own_api_key{{
    .id = "revokeOwnApiKey",
    .tag = api::Tag::account,
    .method = http::Method::del,
    .path = list_own_api_keys.path,
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Revokes one of the caller's keys, with the keys that it created.",
    .example = R"({"id": "0123abcd"})",
    .own_account = true,
}};

inline constexpr api::Operation<requests::CredentialPage, answers::SessionPage> list_all_sessions{{
    .id = "listAllSessions",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/admin/sessions",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "The sessions of all users, or of one.",
    .example = R"({"user": "alice"})",
}};

inline constexpr api::Operation<accounts::Selection, answers::Revoked> revoke_sessions{{
    .id = "revokeSessions",
    .tag = api::Tag::administration,
    .method = http::Method::del,
    .path = list_all_sessions.path,
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Ends one session, or all of a user. An unknown id gets 404.",
    .example = R"({"user": "alice"})",
}};

inline constexpr api::Operation<requests::CredentialPage, answers::ApiKeyPage> list_all_api_keys{{
    .id = "listAllApiKeys",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/admin/apikeys",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "The API keys of all users, or of one.",
    .example = R"({"user": "alice"})",
}};

inline constexpr api::Operation<accounts::Selection, answers::Revoked> revoke_api_keys{{
    .id = "revokeApiKeys",
    .tag = api::Tag::administration,
    .method = http::Method::del,
    .path = list_all_api_keys.path,
    .need = api::Need::admin,
    .modes = catalog::modes::primary,
    .summary = "Revokes one key with the keys that it created, or all keys of a user. An unknown id gets 404.",
    .example = R"({"user": "alice"})",
}};

inline constexpr api::Operation<api::Nothing, answers::SigningKeyList> list_signing_keys{{
    .id = "listSigningKeys",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/admin/signing-keys",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "The keys that sign Hansa's own tokens.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::SigningKeyRotation, answers::SigningKeyList> rotate_signing_key{{
    .id = "rotateSigningKey",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = list_signing_keys.path,
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "Creates a new signing key.",
    .input = api::Input::query,
}};

inline constexpr api::Operation<requests::NameRelease, answers::ReleasedName> release_name{{
    .id = "releaseName",
    .tag = api::Tag::administration,
    .method = http::Method::del,
    .path = "/v2/_hansa/admin/names",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "Revokes a user's credentials, and lets another person or source take the name. A local user gets 409.",
    .example = R"({"user": "leaver"})",
}};

inline constexpr api::Operation<api::Nothing, api::Nothing> allow_anonymous{{
    .id = "allowAnonymous",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_hansa/local/allow-anonymous",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Lets nodes without http.auth serve in a registry that has had logins.",
    .details = "The request is stored, and all nodes act on it.",
}};

}  // namespace hansa::operations
