// Turns a request into the tree of fields that the response will have. A server answers a request in three steps:
//
//   auto operation = prepare(schema, request);      // On failure, send request_error_response(operation.error()).
//   ResponseWriter writer(request.document);
//   for (const Field& field : *operation) writer.add(field, resolve(field));  // See response.h.
//
// The module performs no I/O. The caller resolves the top-level fields, and may wait while it does so.
#pragma once

#include <cstddef>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "extensions/search/graphql/error.h"
#include "extensions/search/graphql/schema.h"
#include "extensions/search/graphql/value.h"

namespace hansa::graphql {

// A GraphQL request, as the GraphQL over HTTP specification encodes it.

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

// A field of the response. Fragments are expanded, directives are applied, and fields with the same key are merged.
struct Field {
  std::string key;
  const FieldDefinition* definition = nullptr;
  Value arguments;  // An object whose members have their declared types. Variables and defaults are filled in.
  std::vector<Field> fields;
  Offset offset = 0;

  const std::string& name() const { return definition->name; }
  // Returns whether a field with this name is selected anywhere below this one, so that a resolver can avoid work.
  bool selects(std::string_view descendant) const;
};

// Returns roughly how many bytes the fields occupy.
std::size_t memory_of(const std::vector<Field>& fields);

// Parses and validates the document, chooses the operation and coerces its variables. Returns the top-level fields,
// which refer to `schema`, or at least one error.
std::expected<std::vector<Field>, std::vector<QueryError>> prepare(const Schema& schema, const Request& request);

}  // namespace hansa::graphql
