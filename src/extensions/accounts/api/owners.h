// Owners decides for each request whether the owner of a session or an API key still has an account and the name, so
// that neither outlives its owner. It writes nothing.
//
// Thread safety: all methods may be called concurrently. `users`, `clock` and `log` must outlive the object.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "base/log.h"
#include "base/mutex.h"
#include "extensions/accounts/api/user_sources.h"
#include "extensions/accounts/listing.h"
#include "registry/auth/method.h"

namespace hansa::api {

// How long the LDAP directory's answer about a user is reused. A shorter UserSources::recheck_interval replaces it.
inline constexpr io::Duration directory_recheck_interval = std::chrono::minutes(1);
// An answer that refuses a request is used only this long, because the entry may just have been created.
inline constexpr io::Duration directory_refusal_lifetime = std::chrono::seconds(2);
// How long the directory's last answer about a user is used while the directory cannot be reached.
inline constexpr io::Duration directory_answer_lifetime = std::chrono::hours(24);

class Owners {
 public:
  using Groups = std::vector<std::string>;

  Owners(const auth::UserDirectory& users, UserSources sources, io::Clock& clock, Logger& log)
      : users_(users), sources_(std::move(sources)), clock_(clock), log_(log) {}

  // Both return the owner's groups at the source. They fail with unauthenticated and the reason if the credential has
  // ended. They fail with unavailable if the directory must be asked and cannot answer, except for a session that is
  // younger than the recheck interval. The argument must outlive the task.
  io::Task<Result<Groups>> groups_for(const accounts::Credential<accounts::SessionRecord>& session);
  io::Task<Result<Groups>> groups_for(const accounts::Credential<accounts::ApiKeyRecord>& key);

 private:
  using Entry = std::optional<auth::DirectoryEntry>;
  struct Answer {
    Entry entry;
    io::BootTime received;
    io::BootTime asked;  // The start of the latest attempt.
  };
  Result<void> check_source(const std::string& user, const std::string& origin,
                            const accounts::UserRecord& owner) const;
  Result<void> check_local(const accounts::ApiKeyRecord& key) const;
  void forget_earlier_password(const accounts::SessionRecord& session);
  // `password` is a fingerprint that the entry must still have, or empty.
  io::Task<Result<Groups>> groups_in_directory(const std::string& user, const accounts::UserRecord& owner,
                                               std::string password = {});
  io::Task<Result<Entry>> ask_directory(const std::string& user, const accounts::Binding* binding);

  const auth::UserDirectory& users_;
  const UserSources sources_;
  io::Clock& clock_;
  Logger& log_;
  Mutex mutex_;
  std::map<std::string, Answer> answers_ HANSA_GUARDED_BY(mutex_);  // Only for users who presented a valid credential.
};

}  // namespace hansa::api
