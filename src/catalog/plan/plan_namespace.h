// A namespace accepts content only while its *open marker* exists. The deletion of a namespace removes the marker
// first. Otherwise a push that a role in the namespace has authorized could commit after the deletion, when other
// access rules govern the repository. The rules in plan.h apply.
#pragma once

#include <string>
#include <string_view>

#include "catalog/plan/plan.h"

namespace hansa::catalog {

std::string open_marker_key(std::string_view name_space);

// Makes `commit` apply only while the namespace is open. Fails with ErrorCode::denied if it is not.
Result<void> require_open(Snapshot& view, std::string_view name_space, meta::Commit& commit);

}  // namespace hansa::catalog
