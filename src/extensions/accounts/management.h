// Management lists and changes sessions and keys on behalf of a user or an administrator. It answers in JSON
// (docs/reference/api.md), and fails like Sessions, ApiKeys and StoredSigningKeys.
//
// The caller decides who may do what. It must not cancel a change, because the audit event follows the commit.
//
// Thread safety: all methods may be called concurrently. `accounts` must outlive the object.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/json.h"
#include "extensions/accounts/accounts.h"
#include "registry/auth/audit.h"

namespace hansa::accounts {

enum class CredentialKind : std::uint8_t { session, api_key };

// Who asks, for the audit log.
struct Actor {
  auth::Identity identity;
  std::string address = {};
};

// Selects the credential `id`, which must belong to `user` if that is set; or all credentials of `user` if `id` is
// empty.
struct Selection {
  std::string id = {};
  std::string user = {};
};

class Management {
 public:
  Management(Accounts& accounts, auth::Audit audit) : accounts_(accounts), audit_(audit) {}

  // Returns {"sessions": [...]} or {"apiKeys": [...]}, with "next" if there is another page. The session with the id
  // `current` is marked.
  io::Task<Result<Json>> list(CredentialKind kind, ListQuery query, std::string current = {});
  // Returns {"revoked": number}. Revoking all sessions of a user also revokes the user's tokens. Fails with invalid if
  // the selection is empty.
  io::Task<Result<Json>> revoke(CredentialKind kind, Selection selection, Actor actor);
  // Revokes all of a user's credentials and frees the name for any source. Returns {"released": [origins]}. Fails
  // with ErrorCode::wrong_state for a local user.
  io::Task<Result<Json>> release_name(std::string user, Actor actor);
  // Lets members without logins serve (login_requirement.h). Returns {}.
  io::Task<Result<Json>> allow_anonymous(Actor actor);
  // Returns the key's description, and its secret as "apiKey".
  io::Task<Result<Json>> create_api_key(KeyRequest request, std::string address);

  // Both return {"signingKeys": [...]}.
  io::Task<Result<Json>> list_signing_keys();
  io::Task<Result<Json>> rotate_signing_key(bool revoke_old, Actor actor);

 private:
  void record(std::string_view action, const Actor& actor, std::string object, std::string detail) const;

  Accounts& accounts_;
  auth::Audit audit_;
};

}  // namespace hansa::accounts
