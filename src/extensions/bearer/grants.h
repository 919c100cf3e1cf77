// The "access" claim of a token server's token (the distribution project's "Token Authentication Implementation"). It
// replaces the configured policy.
#pragma once

#include <memory>
#include <string>

#include "base/io/clock.h"
#include "base/result.h"
#include "registry/auth/access.h"

namespace hansa::bearer {

struct Grants {
  // Allows pull, push and delete on exactly the named repositories. As in zot, "*" is neither a name nor an action.
  std::shared_ptr<const auth::AccessPolicy> policy;
  // Applies to requests for the catalog, which needs "registry:catalog:*" or zot's "repository::pull". It lists the
  // repositories that the token may pull, or all of them if the token grants nothing but the catalog.
  std::shared_ptr<const auth::AccessPolicy> catalog_policy;
  // When the next entry ends by its own "exp", which is an extension of zot. The claim must then be read again.
  io::WallTime valid_until = io::WallTime::max();
};

// `claims` is a JSON object. Without the claim, nothing is granted. Fails with ErrorCode::unauthenticated if it is
// malformed.
Result<Grants> read_grants(const std::string& claims, io::WallTime now);

}  // namespace hansa::bearer
