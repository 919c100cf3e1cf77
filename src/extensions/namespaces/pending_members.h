// A pending member is a name at one source of logins that no user has yet (ADR 66). It grants nothing. The first
// request with such a login stores the login's subject in it, and it is then an ordinary member.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "extensions/namespaces/plans.h"

namespace hansa::namespaces {

inline constexpr std::size_t max_former_members = 2000;  // Of one namespace. Beyond it, the oldest is forgotten.

// Notes that a user who had an account is being removed. A file that still names the user must not make a pending
// member of that name, because the next person with the name would get the role.
void remember_former_member(Namespace& record, const Member& member);
bool was_member(const Namespace& record, const Member& member);

// Gives the pending role of the namespace `name` to `login`, and sets `bound`. Plans nothing if there is no such role,
// or if the name is not bound to the subject of `login`. The rules of catalog/plan/plan.h apply.
Result<catalog::Plan> plan_bind_member(const catalog::Planning& planning, const std::string& name,
                                       const auth::Login& login, std::optional<Change>& bound);

}  // namespace hansa::namespaces
