// LocalLogin connects local users to the authentication chain. The chain caches and limits the comparisons of
// passwords as for the htpasswd file. Each request then reads the binding of the name, as one with an API key does, so
// a change holds on every node once it is acknowledged.
//
// Thread safety: all methods may be called concurrently. The references must outlive the object.
#pragma once

#include <optional>

#include "extensions/accounts/record_reader.h"
#include "registry/auth/stored_users.h"

namespace hansa::users {

class LocalLogin final : public auth::PasswordVerifier, public auth::StoredUsers {
 public:
  // With `shares_names`, a wrong password for the name of a local user is left to the next verifier.
  LocalLogin(accounts::RecordReader& reader, const auth::UserDirectory& file, bool shares_names)
      : reader_(reader), file_(file), shares_names_(shares_names) {}

  io::Task<auth::Verdict> verify(const auth::UserPassword& sent) override;
  std::optional<auth::CheckLimits> limits() const override;

  io::Task<auth::Verdict> refresh(const auth::Login& proven) override;
  bool is_administrator(const auth::Login& login) const override;

 private:
  accounts::RecordReader& reader_;
  const auth::UserDirectory& file_;
  const bool shares_names_;
};

}  // namespace hansa::users
