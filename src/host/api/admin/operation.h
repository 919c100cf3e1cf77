// The one declaration of an operation of the admin API. Its route (host/api/admin/route.h), its command
// (host/cli/call.h) and the OpenAPI file (host/api/admin/openapi.h) follow from it. A feature declares its operations
// in a header named operations.h:
//
//   namespace hansa::operations {
//   inline constexpr api::Operation<requests::Rename, answers::Thing> rename_thing{{
//       .id = "renameThing",
//       .tag = api::Tag::administration,
//       .method = http::Method::patch,
//       .path = "/v2/_hansa/admin/things/{thing}",
//       .need = api::Need::full_admin,
//       .modes = catalog::modes::writable,
//       .summary = "Renames a thing.",
//       .example = R"({"thing": "old", "name": "new"})",
//   }};
//   }
//
// The request (base/request.h) has a field for each parameter of the path. The answer is a struct of base/answer.h.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/answer.h"
#include "base/request.h"
#include "host/api/route.h"

namespace hansa::api {

// The sections of the OpenAPI file.
enum class Tag : std::uint8_t { health, status, administration, users, namespaces, content, history, account };

// Where the fields of a request are, other than the parameters of the path.
enum class Input : std::uint8_t {
  usual,     // In the query of a GET or a DELETE, and otherwise in a JSON body.
  query,     // In the query, whatever the method.
  raw_body,  // In the query. The body is not JSON, and the handler reads AdminCall::text.
};

struct OperationInfo {
  const char* id = "";
  Tag tag = Tag::administration;
  http::Method method = http::Method::get;
  const char* path = "";  // A pattern of host/api/route.h.
  Need need = Need::undeclared;
  catalog::Modes modes;
  const char* summary = "";       // One or two sentences.
  const char* details = nullptr;  // More sentences.
  // A request as one JSON object, with a raw body as the member "body". A test sends each complete example.
  const char* example = nullptr;

  Input input = Input::usual;
  int status = 200;                     // Of a success.
  std::size_t body_limit = small_body;  // In bytes.
  bool ignores_unknown = false;         // Fields that the request does not declare are accepted, as zot does.
  bool read_only = false;               // It changes nothing although its method is not GET, as for a preview.
  bool first_loop = false;              // The handler runs on the first event loop, like the node's background tasks.
  bool own_account = false;  // For Need::user: it acts on the caller's account, which the local operator lacks.
  bool logged = true;        // Requests appear in the access log.
  bool takes_turn = true;    // False only if the handler waits for another server, and limits those waits itself.

  bool has_json_body() const {
    return input == Input::usual && method != http::Method::get && method != http::Method::del;
  }
};

// Returns the names in the braces of a path, in order.
std::vector<std::string> parameters_of(std::string_view path);

template <class RequestStruct, class AnswerStruct>
struct Operation : OperationInfo {
  using Request = RequestStruct;
  using Answer = AnswerStruct;
};

// A request or an answer without fields.
struct Nothing {};
void for_fields(Is<Nothing> auto&, auto) {}

// The answer of a long operation (host/api/admin/progress.h), with the types in its lines. `void` means no such line.
template <class ResultStruct, class ItemType = void, class StateType = void>
struct Stream {
  using Result = ResultStruct;
  using Item = ItemType;
  using State = StateType;
};

// Answers that are not JSON. Their handlers return the response.
struct TextAnswer {
  static constexpr const char* media_type = "text/plain";
};
struct BinaryAnswer {
  static constexpr const char* media_type = "application/octet-stream";
};

}  // namespace hansa::api
