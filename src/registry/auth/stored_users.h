// The interface through which the chain follows users whose password hashes are in the metadata store. Such a user
// changes without a reload, so the chain asks about every password login and every token again.
//
// A PasswordVerifier proves the password. Its Login has Method::local, and the id of the user as its `subject`.
#pragma once

#include "registry/auth/method.h"

namespace hansa::auth {

inline bool is_stored_password(const Login& login) {
  return login.identity.method == Method::local;
}

// Thread-safe.
class StoredUsers {
 public:
  virtual ~StoredUsers() = default;
  // `proven` has the user, the subject and the password fingerprint of an earlier login. Returns that login as it is
  // now, or nullopt if the user is gone or disabled, or has another password. `proven` outlives the task.
  virtual io::Task<Verdict> refresh(const Login& proven) = 0;
  // Fails with unauthenticated if `login`, which may be of any method, is that of a stored user whose credentials this
  // node has ended without having stored that yet. `login` outlives the task.
  virtual io::Task<Result<void>> check_not_ended(const Login& login) = 0;
  // Returns true if there is a user of this name, also a disabled one.
  virtual io::Task<Result<bool>> has_user(std::string name, std::string client) = 0;
  // Returns true if the login, which may be of any method, is that of a stored user who is an administrator.
  virtual bool is_administrator(const Login& login) const = 0;
};

}  // namespace hansa::auth
