// The scopes of an API key or a robot. They only restrict: a key never has a right that its owner lacks.
//
//   scope   = "admin" | "metrics" | "repository:" pattern ":" action *("," action)
//   action  = "pull" | "push" | "delete" | "*"
//
// A pattern is a glob as in accessControl (base/oci/glob.h), without braces.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/glob.h"
#include "base/result.h"
#include "registry/auth/access.h"
#include "registry/auth/policy.h"

namespace hansa::accounts {

inline constexpr std::size_t max_scopes = 32;
inline constexpr std::size_t max_scope_bytes = 2048;  // Of all scopes of a key together.
inline constexpr std::string_view every_repository_scope = "repository:**:*";

// Allows what at least one scope names. Immutable and thread-safe.
class ScopePolicy final : public auth::AccessPolicy {
 public:
  // Fails with ErrorCode::invalid if a scope is malformed or can match no repository, or if a limit is exceeded.
  static Result<void> check(const std::vector<std::string>& scopes);
  // Returns null if there are no scopes. A scope that this version does not know allows nothing.
  static std::shared_ptr<const ScopePolicy> of_stored(const std::vector<std::string>& scopes);

  bool allows(const auth::Identity& caller, auth::Action action, const oci::RepositoryName& repository) const override;
  bool is_admin(const auth::Identity& /*caller*/) const override { return admin_; }
  bool reads_everything(const auth::Identity& caller) const override;
  std::string read_set_key(const auth::Identity& caller) const override;
  bool allows_metrics() const { return metrics_; }

 private:
  struct Rule {
    oci::Glob pattern;
    auth::ActionSet actions;
  };
  Result<void> add(std::string_view scope);

  std::vector<Rule> rules_;
  bool admin_ = false;
  bool metrics_ = false;
};

}  // namespace hansa::accounts
