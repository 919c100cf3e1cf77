// Management lists and changes sessions and keys on behalf of a user or an administrator. It fails like Sessions,
// ApiKeys and StoredSigningKeys.
//
// The caller decides who may do what. It must not cancel a change, because the audit event follows the commit.
//
// Thread safety: all methods may be called concurrently. `accounts` must outlive the object.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "extensions/accounts/accounts.h"
#include "extensions/accounts/answers.h"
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
void for_fields(Is<Selection> auto& self, auto field) {
  field.sparse("id", self.id, {.format = FieldFormat::line});
  field.sparse("user", self.user, {.format = FieldFormat::line});
}

class Management {
 public:
  Management(Accounts& accounts, auth::Audit audit) : accounts_(accounts), audit_(audit) {}

  // Marks the session with the id `current`.
  io::Task<Result<answers::SessionPage>> list_sessions(ListQuery query, std::string current);
  io::Task<Result<answers::ApiKeyPage>> list_api_keys(ListQuery query);
  // Revoking all sessions of a user also revokes the user's tokens. Fails with invalid if the selection is empty.
  io::Task<Result<answers::Revoked>> revoke(CredentialKind kind, Selection selection, Actor actor);
  // Revokes all of a user's credentials and frees the name for any source. Fails with wrong_state for a local user.
  io::Task<Result<answers::ReleasedName>> release_name(std::string user, Actor actor);
  // Lets members without logins serve (login_requirement.h).
  io::Task<Result<void>> allow_anonymous(Actor actor);
  // Returns the key with its secret.
  io::Task<Result<answers::ApiKey>> create_api_key(KeyRequest request, std::string address);

  io::Task<Result<answers::SigningKeyList>> list_signing_keys();
  io::Task<Result<answers::SigningKeyList>> rotate_signing_key(bool revoke_old, Actor actor);

 private:
  void record(std::string_view action, const Actor& actor, std::string object, std::string detail) const;

  Accounts& accounts_;
  auth::Audit audit_;
};

}  // namespace hansa::accounts
