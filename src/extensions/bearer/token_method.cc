#include "extensions/bearer/token_method.h"

#include <optional>

#include "base/crypto/digest.h"
#include "base/io/wait.h"
#include "base/strings.h"
#include "registry/auth/basic.h"

namespace hansa::bearer {
namespace {

// An entry holds the claims or the grants, which are about as large as the token, and the results of claimMapping.
std::size_t estimated_bytes(std::size_t token_bytes, const auth::Identity& identity) {
  constexpr std::size_t overhead = 1 * KiB;
  std::size_t bytes = overhead + 2 * token_bytes + identity.user.size();
  for (const std::string& group : identity.groups) bytes += sizeof(std::string) + group.size();
  return bytes;
}

}  // namespace

std::shared_ptr<const CachedToken> TokenCache::find(const std::string& hash) const {
  const MutexLock lock(mutex_);
  if (const auto found = newer_.find(hash); found != newer_.end()) return found->second;
  const auto found = older_.find(hash);
  return found == older_.end() ? nullptr : found->second;
}

void TokenCache::add(std::string hash, std::size_t token_bytes, std::shared_ptr<const CachedToken> entry) {
  const std::size_t bytes = estimated_bytes(token_bytes, entry->verified.login.identity);
  Generation dropped;  // Freed after the lock has been released.
  const MutexLock lock(mutex_);
  if (newer_bytes_ + bytes > max_bytes_ / 2) {
    dropped = std::exchange(older_, std::exchange(newer_, {}));
    newer_bytes_ = 0;
  }
  newer_bytes_ += bytes;
  newer_.insert_or_assign(std::move(hash), std::move(entry));
}

io::Task<auth::Verdict> TokenMethod::authenticate(const auth::Credentials& credentials) {
  const auto compact =
      credentials.authorization ? auth::after_scheme(*credentials.authorization, "bearer") : std::nullopt;
  if (!compact) co_return std::nullopt;
  std::string hash = crypto::sha256(*compact);
  Entry entry = cache_.find(hash);
  if (entry != nullptr && still_holds(*entry)) {
    ++counts_.cached;
  } else {
    Result<Entry> fresh = co_await io::with_deadline(verification_timeout, ask_issuers(*compact));
    if (!fresh) co_return count_failure(std::move(fresh).error());
    entry = std::move(*fresh);
    cache_.add(std::move(hash), compact->size(), entry);
    ++counts_.verified;
  }
  auth::Login login = entry->verified.login;
  if (credentials.target.kind == auth::Resource::Kind::catalog && entry->verified.catalog_policy) {
    login.policy = entry->verified.catalog_policy;
  }
  co_return login;
}

bool TokenMethod::still_holds(const CachedToken& entry) const {
  return clock_.wall() < entry.verified.valid_until && entry.issuer->key_version() == entry.verified.keys;
}

io::Task<Result<TokenMethod::Entry>> TokenMethod::ask_issuers(std::string_view compact) {
  HANSA_CO_TRY(const jose::Token token, jose::parse_token(compact));
  std::optional<Error> outage;
  std::string reasons;
  for (const auto& issuer : issuers_) {
    if (!issuer->may_have_issued(token.claims)) continue;
    Result<VerifiedToken> verified = co_await issuer->verify(token);
    if (verified) {
      if (verified->login.identity.user.size() > max_token_user_bytes) {
        co_return auth::unauthenticated_error("the token's user name is too long");
      }
      co_return std::make_shared<const CachedToken>(CachedToken{std::move(*verified), issuer.get()});
    }
    if (verified.error().code == ErrorCode::cancelled) co_return std::move(verified).error();
    if (verified.error().code != ErrorCode::unauthenticated) outage = verified.error();
    strings::append_item(reasons, "; ", verified.error().message);
  }
  if (outage) co_return *outage;
  co_return auth::unauthenticated_error(reasons.empty() ? "the token is not from a configured issuer" : reasons);
}

Error TokenMethod::count_failure(Error error) {
  if (error.code == ErrorCode::cancelled) return error;
  if (error.code == ErrorCode::unauthenticated) {
    ++counts_.refused;
    return error;
  }
  ++counts_.unavailable;
  // The client sees this message. The cause, which names internal addresses, has been logged by the fetch.
  return make_error(ErrorCode::unavailable, Subject::request,
                    "the keys of the token's issuer are not available; try again later");
}

}  // namespace hansa::bearer
