// What a resolver returns. Objects and lists are functions, so a field that the client did not select costs nothing.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "extensions/search/graphql/error.h"

namespace hansa::graphql {

// Whatever an Output refers to must stay valid until ResponseWriter::add() returns.
struct Output {
  // Resolves the field with the given name. Only top-level fields receive their arguments.
  using Object = std::function<Output(std::string_view field)>;
  struct List {
    std::size_t size = 0;
    std::function<Output(std::size_t index)> element;
  };

  Output() = default;  // Null.
  template <std::same_as<bool> Boolean>
  Output(Boolean boolean) : value(boolean) {}
  template <std::integral Integer>
    requires(!std::same_as<Integer, bool>)
  Output(Integer integer) : value(static_cast<std::int64_t>(integer)) {}
  Output(const char* text) : value(std::string_view(text)) {}
  Output(std::string_view text) : value(text) {}
  Output(const std::string& text) : value(std::string_view(text)) {}  // Not copied.
  Output(std::string&& text) : value(std::move(text)) {}
  Output(List list) : value(std::move(list)) {}
  explicit Output(Object object) : value(std::move(object)) {}
  Output(QueryError error) : value(std::move(error)) {}  // The writer adds the location and the path.

  std::variant<std::monostate, bool, std::int64_t, std::string_view, std::string, List, Object, QueryError> value;
};

// Returns an object whose fields `resolve` returns by name.
template <class Resolve>
Output object(Resolve resolve) {
  return Output(Output::Object(std::move(resolve)));
}

// Returns a list of `convert(element)` for each of `elements`, which are not copied.
template <class Element, class Convert>
Output list(const std::vector<Element>& elements, Convert convert) {
  return Output::List{elements.size(), [&elements, convert](std::size_t i) -> Output { return convert(elements[i]); }};
}

// Returns the error for a field that the schema has and its resolver lacks.
inline Output unresolved(std::string_view field) {
  return QueryError{"the server has no resolver for the field " + in_quotes(field), internal_error};
}

}  // namespace hansa::graphql
