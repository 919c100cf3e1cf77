// Introspection (section 4 of the specification).
#pragma once

#include "extensions/search/graphql/operation.h"
#include "extensions/search/graphql/output.h"
#include "extensions/search/graphql/schema.h"

namespace hansa::graphql {

// Returns whether a top-level field is __schema, __type or __typename.
bool is_introspection(const Field& field);

// Resolves such a field. The result refers to `schema`.
Output introspect(const Schema& schema, const Field& field);

}  // namespace hansa::graphql
