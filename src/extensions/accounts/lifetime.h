// How long the credential of a request lasts. One that expires must not be exchanged for one that outlives it.
//
// Thread safety: may be called on any thread.
#pragma once

#include <cstdint>
#include <optional>

#include "catalog/catalog.h"
#include "registry/auth/access.h"

namespace hansa::accounts {

// Returns the latest expiry, in milliseconds since 1970, that a credential may have which `creator` makes. Returns
// nullopt if there is none: for a password, a person's session, a key that never expires, and the admin socket. Returns
// the present time if the end is not known, as for a certificate. Reads the local view.
std::optional<std::int64_t> latest_expiry_for(catalog::Catalog& catalog, const auth::Identity& creator);

}  // namespace hansa::accounts
