// Collects operations into the OpenAPI document that `hansa schema --openapi` prints.
//
// Thread safety: an object belongs to one thread.
#pragma once

#include <type_traits>

#include "base/json_schema.h"
#include "host/api/admin/operation.h"

namespace hansa::api {

class OpenApi {
 public:
  template <class... Operations>
  void add(const Operations&... declared) {
    (add_operation(declared, request_schema<typename Operations::Request>(), response<typename Operations::Answer>()),
     ...);
  }
  Json document() const;

 private:
  template <class Request>
  Json request_schema() {
    schemas_.describes_request = true;
    Json schema = schemas_.of<Request>();
    schemas_.describes_request = false;
    return schema;
  }

  template <class Line>
  Json line_schema() {
    if constexpr (std::is_void_v<Line>) {
      return nullptr;
    } else {
      return schemas_.of<Line>();
    }
  }

  template <class Answer>
  Json response() {
    if constexpr (requires { Answer::media_type; }) {
      return plain_response(Answer::media_type);
    } else if constexpr (requires { typename Answer::Item; }) {
      return streamed_response(line_schema<typename Answer::Result>(), line_schema<typename Answer::Item>(),
                               line_schema<typename Answer::State>());
    } else {
      return json_response(schemas_.of<Answer>());
    }
  }

  void add_operation(const OperationInfo& operation, Json request, Json response);
  Json json_response(Json schema) const;
  static Json plain_response(std::string_view media_type);
  static Json streamed_response(Json result, Json item, Json state);

  Schemas schemas_;
  Json paths_ = Json::object();
};

}  // namespace hansa::api
