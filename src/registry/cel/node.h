// The syntax tree. parse() builds it, check() resolves its names in place, and evaluate() walks it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "registry/cel/value.h"

namespace re2 {
class RE2;
}

namespace hansa::cel {

struct Function;

enum class Op : std::uint8_t {
  // check() replaces these.
  number,  // `text` is the literal.
  quoted,  // `text` is the literal, with its prefix and quotes.
  name,
  group,  // Parentheses.

  constant,
  variable,
  local,           // The variable of a macro. `slot` is the number of macros around that macro.
  index,           // Operand and key. `a.b` becomes `a["b"]`.
  optional_index,  // `a[?b]` and `a.?b`.
  select,          // check() turns these two into the two above.
  optional_select,
  has,  // Operand and key.
  list,
  map,
  entry,           // A key and a value.
  optional_entry,  // `?value` in a list, or `?key: value` in a map.
  call,            // A global function or an operator. `text` is its name.
  method,          // Like `call`. The first child is the receiver.
  logical_and,     // Two or more operands.
  logical_or,
  conditional,
  optional_or,  // These two evaluate their second operand only if they need it.
  optional_or_value,

  // Macros. The first child is the receiver, and the others see the macro's variable.
  all,
  exists,
  exists_one,
  filter,
  transform,  // map(). An optional predicate precedes the last child.
  optional_map,
  optional_flat_map,
};

struct Node {
  Op op = Op::constant;
  std::size_t offset = 0;  // In bytes from the start of the source.
  std::string text = {};
  std::vector<Node> children = {};
  std::size_t height = 1;

  Value value = {};  // Of a constant.
  std::size_t slot = 0;
  std::vector<const Function*> overloads = {};        // Of a call or method.
  std::shared_ptr<const re2::RE2> pattern = nullptr;  // Of matches() with a constant pattern.
};

// Returns invalid(config) with the message "line L, column C: `problem`". Columns count code points from 1.
Error error_at(std::string_view source, std::size_t offset, std::string_view problem);

}  // namespace hansa::cel
