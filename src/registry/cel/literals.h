// Converts the text of literals, as the grammar delimits it, to values (langdef.md, "String and Bytes Values").
#pragma once

#include <string_view>

#include "registry/cel/value.h"

namespace hansa::cel {

// Both fail with ErrorCode::invalid and a message without a position.
Result<Value> number_literal(std::string_view text);
Result<Value> quoted_literal(std::string_view text);

}  // namespace hansa::cel
