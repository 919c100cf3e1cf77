// The conditions of a policy's grants: CEL expressions over the variable `req` (docs/how-to/policy-conditions.md).
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "registry/auth/access.h"
#include "registry/auth/policy.h"

namespace hansa::auth {

// Fails with invalid(config) and the position of the problem.
Result<Condition> compile_condition(std::string_view expression, std::string message);

// Returns `policy` with its conditions evaluated against one request. The result is thread-safe, but serves only that
// request's caller. A condition that cannot be evaluated is false, and the first such failure is logged.
std::shared_ptr<const AccessPolicy> for_request(std::shared_ptr<const ConfiguredPolicy> policy, RequestFacts facts);

}  // namespace hansa::auth
