// A GraphQL request, as the GraphQL over HTTP specification encodes it.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "extensions/search/graphql/value.h"

namespace hansa::graphql {

struct Request {
  std::string document;
  std::string operation_name = {};  // May be empty if the document has one operation.
  Value variables = {};             // An object or null.
};

// Both functions fail with ErrorCode::invalid if the JSON is malformed, has the wrong shape or exceeds a limit.

// Reads the body of a POST request: {"query": ..., "operationName": ..., "variables": ...}.
Result<Request> parse_request(std::string_view json);
// Reads the parameter `variables` of a GET request, which may be empty.
Result<Value> parse_variables(std::string_view json);

}  // namespace hansa::graphql
