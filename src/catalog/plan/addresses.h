// Compares the addresses of nodes. Two live members must never have the same client URL or peer address.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

// A node compares and writes this key when it registers its addresses, so that two nodes cannot register the same
// address concurrently.
inline constexpr std::string_view address_guard = "addresses";

// Returns true if `a` and `b` are the same non-empty URL or host:port. Ignores case, trailing slashes and a port that
// is the default of the scheme. Does not resolve names.
bool is_same_address(std::string_view a, std::string_view b);

// Fails with ErrorCode::conflict and advice for the operator if `own` shares an address with the live member `id`.
Result<void> check_distinct(const NodeAddresses& own, std::string_view id, const NodeAddresses& other);

}  // namespace hansa::catalog
