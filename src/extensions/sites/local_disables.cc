#include "extensions/sites/local_disables.h"

#include "extensions/accounts/api_keys.h"
#include "extensions/users/records.h"

namespace hansa::sites {

io::Task<Result<void>> LocalDisables::check_enabled(std::string key) {
  HANSA_CO_TRY(const auto mark, co_await reader_.read_recent<catalog::Marker>(std::string(disabled_prefix) + key));
  if (mark == nullptr) co_return {};
  co_return auth::unauthenticated_error("the " + label_of(key) + " is disabled at this site; see `hansa sites enable`");
}

io::Task<Result<void>> LocalDisables::check_not_ended(const auth::Login& login) {
  if (users_) HANSA_CO_RETURN_IF_ERROR(co_await users_->check_not_ended(login));
  const auth::Identity& caller = login.identity;
  if (!site_.may_be_paired() || caller.anonymous() || caller.method == auth::Method::robot) co_return {};
  if (login.origin != accounts::local_origin)
    HANSA_CO_RETURN_IF_ERROR(co_await check_enabled(std::string(users::user_prefix) + caller.user));
  if (caller.method != auth::Method::api_key) co_return {};
  std::string key = accounts::keys::api_key(caller.credential);
  for (std::size_t depth = 0; depth < accounts::max_api_keys_per_user; ++depth) {
    HANSA_CO_TRY(const auto record, co_await reader_.read_recent<accounts::ApiKeyRecord>(key));
    if (record == nullptr || record->parent.empty()) break;
    key = accounts::keys::api_key(record->parent);
    HANSA_CO_RETURN_IF_ERROR(co_await check_enabled(key));
  }
  co_return {};
}

io::Task<auth::Verdict> LocalDisables::refresh(const auth::Login& proven) {
  if (!users_) co_return std::nullopt;
  co_return co_await users_->refresh(proven);
}

io::Task<Result<bool>> LocalDisables::has_user(std::string name, std::string client) {
  if (!users_) co_return false;
  co_return co_await users_->has_user(std::move(name), std::move(client));
}

}  // namespace hansa::sites
