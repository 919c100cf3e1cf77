// LocalLogin connects local users to the authentication chain. The chain caches and limits the comparisons of
// passwords as for the htpasswd file. Each request then reads the binding of the name, as one with an API key does, so
// a change holds on every node once it is acknowledged.
//
// Thread safety: all methods may be called concurrently. The references must outlive the object.
#pragma once

#include <optional>
#include <utility>

#include "extensions/accounts/api/user_sources.h"
#include "extensions/users/file_follower.h"
#include "registry/auth/stored_users.h"
#include "registry/record_reader.h"

namespace hansa::users {

// Says for which names a wrong password goes on to the next verifier, because LDAP may have the same person.
struct SharedNames {
  bool of_file = false;         // For the names of the htpasswd file.
  bool of_local_users = false;  // For the names of local users.
};

class LocalLogin final : public auth::PasswordVerifier, public auth::StoredUsers {
 public:
  LocalLogin(registry::RecordReader& reader, const auth::UserDirectory& file, const FileFollower& follower,
             api::UserSources sources, SharedNames shared)
      : reader_(reader), file_(file), follower_(follower), sources_(std::move(sources)), shared_(shared) {}

  // Unless it accepts the password, it computes at least one hash of the standard cost. A cheap hash in the file or
  // from an import would otherwise reveal that the name exists.
  io::Task<auth::Verdict> verify(const auth::UserPassword& sent) override;
  std::optional<auth::CheckLimits> limits() const override;

  io::Task<auth::Verdict> refresh(const auth::Login& proven) override;
  io::Task<Result<void>> check_not_ended(const auth::Login& login) override;
  io::Task<Result<bool>> has_user(std::string name, std::string client) override;
  bool is_administrator(const auth::Login& login) const override;

 private:
  bool belongs_to_file(const std::string& name) const;

  registry::RecordReader& reader_;
  const auth::UserDirectory& file_;
  const FileFollower& follower_;
  const api::UserSources sources_;
  const SharedNames shared_;
};

}  // namespace hansa::users
