// Errors in GraphQL's response format (section 7.1.2 of the specification, October 2021).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/search/graphql/value.h"

namespace hansa::graphql {

// Values of extensions.code. The first two are customary among GraphQL servers.
inline constexpr std::string_view parse_failed = "GRAPHQL_PARSE_FAILED";
inline constexpr std::string_view validation_failed = "GRAPHQL_VALIDATION_FAILED";
inline constexpr std::string_view limit_exceeded = "LIMIT_EXCEEDED";
inline constexpr std::string_view internal_error = "INTERNAL_ERROR";

struct Location {
  std::size_t line = 1;
  std::size_t column = 1;  // Counted in code points.
};

Location locate(std::string_view document, Offset offset);

struct QueryError {
  std::string message;
  std::string_view code;  // Refers to a constant.
  std::optional<Location> location = std::nullopt;
};

// Collects the first max_errors errors of a document, which must outlive it.
class ErrorList {
 public:
  explicit ErrorList(std::string_view document) : document_(document) {}
  void add(std::string message, std::optional<Offset> offset, std::string_view code = validation_failed);
  bool empty() const { return errors_.empty(); }
  std::vector<QueryError> take() { return std::move(errors_); }

 private:
  std::string_view document_;
  std::vector<QueryError> errors_;
};

// Returns a client's text in quotation marks for a message, shortened if it is long.
std::string in_quotes(std::string_view text);

}  // namespace hansa::graphql
