// string.format(list) of cel-go's "strings" extension, with the clauses %s, %d, %f, %.Nf and %%.
#pragma once

#include "registry/cel/function.h"

namespace hansa::cel {

// Requires the format to be a constant with supported clauses.
Result<void> prepare_format(Node& call);
Result<Value> format_string(const Arguments& arguments);

}  // namespace hansa::cel
