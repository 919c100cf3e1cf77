// Checks passwords against an htpasswd file, and knows since when each entry has been in force.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "base/io/clock.h"
#include "registry/auth/htpasswd.h"
#include "registry/auth/method.h"

namespace hansa::auth {

inline constexpr std::size_t max_password_checks = 256;  // See CheckLimits::max_checks.
// Names that left the file are remembered for reassigned_at(). A reload that finds this many forgets them all.
// From then on, every unknown name that is added counts as reassigned, so that no former user's API key works again.
inline constexpr std::size_t max_removed_users = 100'000;
inline constexpr io::Duration password_cache_ttl = std::chrono::minutes(5);

// Immutable and thread-safe.
class HtpasswdVerifier final : public PasswordVerifier {
 public:
  // `key` is a secret that must not change on a reload. `previous` is the verifier that this one replaces, or null.
  // With `shares_names`, a wrong password for a name of the file is left to the next verifier.
  HtpasswdVerifier(Htpasswd file, std::string key, io::WallTime now, const HtpasswdVerifier* previous,
                   bool shares_names);

  io::Task<Verdict> verify(const UserPassword& sent) override;
  std::optional<CheckLimits> limits() const override { return CheckLimits{password_cache_ttl, max_password_checks}; }

  // See UserDirectory::password_fingerprint().
  std::optional<std::string> fingerprint(const std::string& user) const;
  io::WallTime reassigned_at(const std::string& user) const;  // See UserDirectory.
  // Returns true if a login that matched the entry `fingerprint` at `time` is still valid. The user must still be in
  // the file, with that entry or with one that this node loaded before `time`. The second case covers a login on
  // another node, whose file may have the same password with another salt. For example, an entry that is changed at
  // 10:05 invalidates a login from 10:00.
  bool still_holds(const std::string& user, const std::string& fingerprint, io::WallTime time) const;

 private:
  struct Entry {
    std::string fingerprint;
    io::WallTime since;
    io::WallTime reassigned = {};
  };

  const Htpasswd file_;
  const std::string key_;
  const bool shares_names_;
  std::map<std::string, Entry, std::less<>> entries_;
  std::map<std::string, Entry, std::less<>> removed_;  // Entries of earlier versions of the file.
};

}  // namespace hansa::auth
