// The rules by which the sites agree on their primary and their members (docs/design/sites.md). Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "extensions/sites/pairing/pairing.h"

namespace hansa::sites {

// Returns `own` after it has learnt the state of the site `other.site`.
Pairing with_news(Pairing own, const Group& other);
// Returns `own` as the primary of a term that replaces all terms that it knows. `nonce` is random text.
Pairing promoted(Pairing own, std::string_view nonce);
// Returns `group` without the site `name`, whose credential no site accepts once it has learnt this.
Group without_member(Group group, std::string_view name);
// Returns a short text that is equal at two sites if they have nothing to learn from each other.
std::string fingerprint_of(Group group);

// Returns the ErrorCode::wrong_state for a change that only a primary may make. It names the way out.
Error not_the_primary(const Pairing& pairing);

}  // namespace hansa::sites
