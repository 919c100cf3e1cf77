#include "extensions/users/login.h"

#include <algorithm>
#include <memory>
#include <string>

#include "extensions/users/passwords.h"
#include "extensions/users/records.h"
#include "extensions/users/requests.h"
#include "registry/auth/htpasswd_verifier.h"

namespace hansa::users {
namespace {

io::Task<registry::RecordReader::Found<User>> find_for_login(registry::RecordReader& reader,
                                                             const auth::UserPassword& sent) {
  const std::string key = key_of(sent.user);
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader.begin(key, sent.client));
  auto found = co_await reader.read<User>(point, key);
  if (found || !point.outage) co_return found;
  // During an outage, a name that the view lacks counts as no local user and goes to the next verifier, because LDAP
  // users can log in without the metadata store.
  HANSA_CO_TRY(const auto known, co_await reader.read_recent<User>(key));
  if (known != nullptr) co_return found;
  co_return known;
}

}  // namespace

std::optional<auth::CheckLimits> LocalLogin::limits() const {
  return auth::CheckLimits{auth::password_cache_ttl, auth::max_password_checks};
}

bool LocalLogin::belongs_to_file(const std::string& name) const {
  return sources_.file_has_line(name) || file_.password_fingerprint(name);
}

io::Task<auth::Verdict> LocalLogin::verify(const auth::UserPassword& sent) {
  std::shared_ptr<const User> user;
  if (is_user_name(sent.user) && !belongs_to_file(sent.user)) {
    HANSA_CO_TRY(user, co_await find_for_login(reader_, sent));
  }
  const std::string hash = user != nullptr ? user->password_hash : std::string();
  const bool ended_by_file = user != nullptr && follower_.ends_password_of(*user);
  bool correct = false;
  if (user != nullptr) {
    if (co_await matches_password(hash, sent.password)) correct = !ended_by_file;
  }
  if (!correct || user->disabled) co_await pad_refusal(hash);
  if (user == nullptr && !shared_.of_file && file_.password_fingerprint(sent.user)) {
    co_return auth::unauthenticated_error("the password does not match the htpasswd file");
  }
  if (user == nullptr || (!correct && shared_.of_local_users)) co_return std::nullopt;
  const auto refusal = [&](const char* reason) {
    return auth::refusal_of_user(auth::unauthenticated_error(reason), sent.user);
  };
  if (!correct) co_return refusal("the password of the local user is wrong");
  if (user->disabled && user->suspended) {
    co_return refusal("a restore has suspended the local user; see hansa suspended list");
  }
  if (user->disabled) co_return refusal("the local user is disabled");
  co_return auth::Login{.identity = {.user = user->name, .groups = {}, .method = auth::Method::local},
                        .password_fingerprint = user->login_stamp,
                        .subject = user->id,
                        .origin = std::string(accounts::local_origin)};
}

io::Task<auth::Verdict> LocalLogin::refresh(const auth::Login& proven) {
  const std::string& name = proven.identity.user;
  if (belongs_to_file(name)) co_return std::nullopt;
  const std::string key = accounts::keys::user(name);
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(key, "user " + name));
  HANSA_CO_TRY(const auto record, co_await reader_.read<accounts::UserRecord>(point, key));
  const accounts::Binding* const binding = record != nullptr ? record->enabled_local_user() : nullptr;
  if (binding == nullptr || binding->login_stamp != proven.password_fingerprint) co_return std::nullopt;
  auth::Login login{.identity = {.user = name, .groups = {}, .method = auth::Method::local},
                    .password_fingerprint = binding->login_stamp,
                    .barrier = point.passed(),
                    .subject = binding->subject,
                    .origin = std::string(accounts::local_origin)};
  if (const auto groups = record->groups.find(login.origin); groups != record->groups.end()) {
    login.identity.groups = groups->second;
  }
  co_return login;
}

// The edit for a pending line also ends the user's sessions, API keys and tokens, and the cached password.
io::Task<Result<void>> LocalLogin::check_not_ended(const auth::Login& login) {
  const std::string& name = login.identity.user;
  if (login.origin != accounts::local_origin || !follower_.has_pending_line(name)) co_return {};
  HANSA_CO_TRY(const auto user, co_await reader_.read_recent<User>(key_of(name)));
  if (user != nullptr && !user->disabled && !follower_.ends_password_of(*user)) co_return {};
  co_return auth::unauthenticated_error("the htpasswd file has locked or removed the user, or replaced the password");
}

io::Task<Result<bool>> LocalLogin::has_user(std::string name, std::string client) {
  if (!is_user_name(name)) co_return false;
  const std::string key = key_of(name);
  HANSA_CO_TRY(const registry::ReadPoint point, co_await reader_.begin(key, client));
  HANSA_CO_TRY(const auto user, co_await reader_.read<User>(point, key));
  co_return user != nullptr;
}

bool LocalLogin::is_administrator(const auth::Login& login) const {
  return login.origin == accounts::local_origin && std::ranges::count(login.identity.groups, administrators_group) > 0;
}

}  // namespace hansa::users
