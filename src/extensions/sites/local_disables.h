// LocalDisables enforces the local disables that no stored credential shows: that of a user from a file, a directory or
// an identity provider, and that of the API key from which another descends. In a cluster, the other nodes follow
// within accounts::record_recheck_interval of their view.
//
// Thread safety: all methods may be called concurrently. The site and the reader must outlive all requests.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "extensions/accounts/record_reader.h"
#include "extensions/sites/site.h"
#include "registry/auth/stored_users.h"

namespace hansa::sites {

class LocalDisables final : public auth::StoredUsers {
 public:
  // `users` answers all other questions. It is null without local users.
  LocalDisables(const Site& site, accounts::RecordReader& reader, std::shared_ptr<auth::StoredUsers> users)
      : site_(site), reader_(reader), users_(std::move(users)) {}

  io::Task<Result<void>> check_not_ended(const auth::Login& login) override;
  io::Task<auth::Verdict> refresh(const auth::Login& proven) override;
  io::Task<Result<bool>> has_user(std::string name, std::string client) override;
  bool is_administrator(const auth::Login& login) const override { return users_ && users_->is_administrator(login); }

 private:
  io::Task<Result<void>> check_enabled(std::string key);

  const Site& site_;
  accounts::RecordReader& reader_;
  const std::shared_ptr<auth::StoredUsers> users_;
};

}  // namespace hansa::sites
