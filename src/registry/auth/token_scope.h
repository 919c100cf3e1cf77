// The scope of one of Hansa's own tokens, in the grammar of the distribution project's token specification. A scope
// grants nothing. It limits what the policy that is in force grants to the token's user.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "registry/auth/access.h"
#include "registry/auth/credentials.h"

namespace hansa::auth {

// Returns the scope that a token needs for `target`, such as "repository:team/app:pull", or an empty string.
std::string scope_for(const Resource& target);

class TokenScope final : public AccessPolicy {
 public:
  // Adds a list of scopes that are separated by spaces: "repository:NAME:ACTIONS" with the actions pull, push, delete
  // and *, and "registry:catalog:*". As the specification requires, anything else is ignored and is not an error.
  void add(std::string_view list);
  // Returns a list that add() accepts.
  std::string text() const;
  // Returns true if the scope includes `target`. Every scope includes the ping.
  bool covers(const Resource& target) const;

  bool allows(const Identity& caller, Action action, const oci::RepositoryName& repository) const override;
  bool is_admin(const Identity&) const override { return false; }
  bool allows_catalog(const Identity&) const override { return catalog_; }

 private:
  void add_one(std::string_view scope);
  bool includes(std::string_view repository, Action action) const;

  std::map<std::string, std::uint8_t, std::less<>> repositories_;  // Each bit of a value is an action of the grammar.
  bool catalog_ = false;
};

}  // namespace hansa::auth
