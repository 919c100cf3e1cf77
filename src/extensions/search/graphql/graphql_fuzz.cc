// Checks that any request gets a response that is valid JSON. Input that starts with {" is the body of a POST request,
// and other input is a document. Introspection provides objects and lists of every shape.
#include <simdjson.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/assert.h"
#include "extensions/search/graphql/introspection.h"
#include "extensions/search/graphql/operation.h"
#include "extensions/search/graphql/response.h"

namespace hansa::graphql {
namespace {

std::string respond(const Request& request) {
  static const auto schema = *Schema::parse(R"(
    type Query { echo(text: String, lists: [[Int!]], page: Page, count: Int! = 7): String, failing: Node! }
    type Node { name: String }
    input Page { order: Order = UP, inner: [Page!], flag: Boolean! }
    enum Order { UP DOWN })");
  const auto fields = prepare(*schema, request);
  if (!fields) return request_error_response(fields.error());
  ResponseWriter writer(request.document);
  for (const Field& field : *fields) {
    writer.add(field, is_introspection(field) ? introspect(*schema, field) : Output(field.arguments["text"].text));
  }
  return std::move(writer).finish();
}

}  // namespace
}  // namespace hansa::graphql

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace hansa::graphql;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const hansa::Result<Request> request = text.starts_with("{\"") ? parse_request(text) : Request{std::string(text)};
  if (!request) return 0;
  simdjson::dom::parser parser;
  const simdjson::padded_string response(respond(*request));
  HANSA_ASSERT(parser.parse(response).error() == simdjson::SUCCESS, "the response is not valid JSON");
  return 0;
}
