// Value completion and the JSON of a response (sections 6.4.3, 6.4.4 and 7 of the specification).
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "extensions/search/graphql/error.h"
#include "extensions/search/graphql/limits.h"
#include "extensions/search/graphql/operation.h"
#include "extensions/search/graphql/output.h"

namespace hansa::graphql {

// Returns {"errors":[...],"data":null} for a request that was not executed. The specification omits "data" here, but
// zot sends it.
std::string request_error_response(const std::vector<QueryError>& errors);

// Writes a response while it resolves the selected fields. Invalid UTF-8 in a string becomes U+FFFD.
// Thread safety: one thread at a time.
class ResponseWriter {
 public:
  // Returns whether the response may grow to `bytes`. A refusal ends it as max_response_bytes does.
  using MayGrow = std::function<bool(std::size_t bytes)>;

  // `document` is the request's text, which must outlive the writer. `may_grow` is asked for every
  // response_step_bytes after the first. The response exceeds what was granted by at most one scalar.
  explicit ResponseWriter(std::string_view document, MayGrow may_grow = nullptr)
      : document_(document), may_grow_(std::move(may_grow)) {}

  // Writes a top-level field. An error makes its field null, or else the nearest parent that may be null.
  void add(const Field& field, const Output& output);
  // Returns whether "data" is null, so that further fields need not be resolved. This is also the case after
  // max_response_bytes have been written.
  bool failed() const { return failed_; }
  std::string finish() &&;  // Takes little time, even for a large response.

 private:
  // These return false if the value is null because of an error that the parent must handle.
  bool write_member(const Field& field, const Output& output);
  bool write_value(const Field& field, Type type, const Output& output);
  bool write_present(const Field& field, Type type, const Output& output);
  bool write_object(const Field& field, const TypeDefinition& type, const Output::Object& resolve);
  bool write_list(const Field& field, Type element, const Output::List& elements);
  bool fail(const Field& field, QueryError error);
  bool may_continue();

  std::string_view document_;
  MayGrow may_grow_;
  std::size_t granted_ = response_step_bytes;
  bool too_large_ = false;
  std::string data_ = R"({"data":{)";
  std::size_t discarded_ = 0;  // Bytes that were written and then replaced by null.
  std::string errors_;         // The elements of "errors".
  std::size_t error_count_ = 0;
  std::vector<std::variant<std::string_view, std::size_t>> path_;
  bool failed_ = false;
};

}  // namespace hansa::graphql
