#include "registry/auth/htpasswd_verifier.h"

#include <cstdint>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/digest.h"
#include "base/crypto/mac.h"
#include "base/io/wait.h"

namespace hansa::auth {
namespace {

// The key in removed_ that stands for all names that were forgotten. No user has an empty name.
constexpr const char* forgotten_users = "";

}  // namespace

HtpasswdVerifier::HtpasswdVerifier(Htpasswd file, std::string key, io::WallTime now, const HtpasswdVerifier* previous,
                                   bool shares_names)
    : file_(std::move(file)), key_(std::move(key)), shares_names_(shares_names) {
  if (previous != nullptr) removed_ = previous->removed_;
  constexpr std::size_t fingerprint_size = 9;  // In bytes. Guesses cannot be tested against it without the salt.
  for (const auto& [user, hash] : file_.hashes()) {
    Entry entry{.fingerprint = crypto::base64url_encode(crypto::sha256(hash).substr(0, fingerprint_size)),
                .since = now};
    if (const auto removed = removed_.extract(user)) {
      // The same line returns after a mistake, or after a reload that saw the file half written.
      entry.reassigned = removed.mapped().fingerprint == entry.fingerprint ? removed.mapped().reassigned : now;
    } else if (previous != nullptr) {
      const bool may_have_left = removed_.contains(forgotten_users) && !previous->entries_.contains(user);
      entry.reassigned = may_have_left ? now : previous->reassigned_at(user);
      if (previous->fingerprint(user) == entry.fingerprint) entry = previous->entries_.at(user);
    }
    entries_.emplace(user, std::move(entry));
  }
  if (previous == nullptr) return;
  if (removed_.size() >= max_removed_users) {
    removed_.clear();
    removed_.emplace(forgotten_users, Entry{});
  }
  for (const auto& [user, entry] : previous->entries_) {
    if (!entries_.contains(user)) removed_.emplace(user, entry);
  }
}

io::Task<Verdict> HtpasswdVerifier::verify(const UserPassword& sent) {
  // Derive the decoy hash from the name alone. Timing that varied with the password would reveal an unknown user.
  std::uint64_t salt = 0;
  for (const char c : crypto::hmac_sha256(key_, sent.user).substr(0, 8)) {
    salt = salt << 8U | static_cast<unsigned char>(c);
  }
  auto hash = [this, &sent, salt] { return file_.verify(sent.user, sent.password, salt); };
  if (!co_await io::blocking(io::Pool::auth, std::move(hash))) {
    if (shares_names_ || !entries_.contains(sent.user)) co_return std::nullopt;
    co_return unauthenticated_error("the password does not match the htpasswd file");
  }
  co_return Login{.identity = {.user = sent.user, .groups = {}, .method = Method::htpasswd},
                  .password_fingerprint = entries_.at(sent.user).fingerprint};
}

std::optional<std::string> HtpasswdVerifier::fingerprint(const std::string& user) const {
  const auto found = entries_.find(user);
  return found == entries_.end() ? std::nullopt : std::optional(found->second.fingerprint);
}

io::WallTime HtpasswdVerifier::reassigned_at(const std::string& user) const {
  const auto found = entries_.find(user);
  return found == entries_.end() ? io::WallTime() : found->second.reassigned;
}

bool HtpasswdVerifier::still_holds(const std::string& user, const std::string& fingerprint, io::WallTime time) const {
  const auto found = entries_.find(user);
  return found != entries_.end() && (found->second.fingerprint == fingerprint || found->second.since < time);
}

}  // namespace hansa::auth
