// Equality and ordering of values (langdef.md, "Equality and Ordering").
#pragma once

#include <compare>
#include <optional>

#include "registry/cel/budget.h"
#include "registry/cel/value.h"

namespace hansa::cel {

// Returns nullopt if the kinds have no order. Numbers of all kinds are compared by their exact values.
std::optional<std::partial_ordering> compare(const Value& a, const Value& b);

// Values of different kinds are unequal, except for numbers. Fails only if the budget is exhausted.
Result<bool> equal(const Value& a, const Value& b, Budget& budget);

}  // namespace hansa::cel
