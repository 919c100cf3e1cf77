// A namespace accepts content only while its *open marker* exists. Its deletion removes the marker first, so nothing
// that its roles have allowed can arrive after the names have fallen to other rules. The rules in plan.h apply.
#pragma once

#include <string>
#include <string_view>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

std::string open_marker_key(std::string_view name_space);

// Makes `commit` apply only while the namespace is open. Fails with ErrorCode::denied if it is not.
Result<void> require_open(Snapshot& view, std::string_view name_space, meta::Commit& commit);

}  // namespace hansa::catalog
