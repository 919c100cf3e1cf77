// Owners decides whether the owner of a session or an API key still has an account, so that neither outlives it.
//
// Thread safety: all methods may be called concurrently. `users`, `clock` and `log` must outlive the object.
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "accounts/listing.h"
#include "auth/group_lookup.h"
#include "auth/method.h"
#include "base/log.h"
#include "base/mutex.h"
#include "io/clock.h"

namespace hansa::api {

inline constexpr io::Duration directory_recheck_interval = std::chrono::minutes(1);
// How long the directory's last answer about a user is used while the directory cannot be reached.
inline constexpr io::Duration directory_answer_lifetime = std::chrono::hours(24);

// The sources of users that are configured, besides the htpasswd file.
struct UserSources {
  std::shared_ptr<auth::GroupLookup> directory = nullptr;  // Null without LDAP.
  std::vector<std::string> openid_origins = {};
  bool certificates = false;
};

class Owners {
 public:
  using Groups = std::optional<std::vector<std::string>>;  // nullopt if the owner has no account.

  Owners(const auth::UserDirectory& users, UserSources sources, io::Clock& clock, Logger& log)
      : users_(users), sources_(std::move(sources)), clock_(clock), log_(log) {}

  // A session is short, so this asks no directory. It ends when its htpasswd entry changes.
  Groups groups_for(const accounts::Credential<accounts::SessionRecord>& session) const;
  // Fails with unavailable if the directory must be asked and cannot answer. `key` must outlive the task.
  io::Task<Result<Groups>> groups_for(const accounts::Credential<accounts::ApiKeyRecord>& key);

 private:
  struct Answer {
    Groups groups;
    io::BootTime received;
    io::BootTime asked;  // The start of the latest attempt.
  };
  bool is_configured_provider(const std::string& origin) const;
  io::Task<Result<Groups>> ask_directory(const std::string& user);

  const auth::UserDirectory& users_;
  const UserSources sources_;
  io::Clock& clock_;
  Logger& log_;
  Mutex mutex_;
  std::map<std::string, Answer> answers_ HANSA_GUARDED_BY(mutex_);  // Only for users who presented a valid key.
};

}  // namespace hansa::api
