#include "host/api/admin/openapi.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/strings.h"
#include "base/version.h"

namespace hansa::api {
namespace {

struct TagText {
  const char* name;
  const char* description;
};

// In the order of Tag.
constexpr std::array<TagText, 8> tag_texts = {{
    {"health", "Probes and metrics."},
    {"status", "For administrators and readers of the metrics."},
    {"administration", "For administrators."},
    {"users", "For administrators, with http.auth.localUsers. A key with scopes can only read."},
    {"namespaces",
     "A namespace that the caller may not see gets 404, like one that does not exist. A change needs a login without "
     "scopes, and holds on every node once it is acknowledged. A refusal names the field in `detail.field`."},
    {"content", "For those who may read the repository."},
    {"history", "The history of tags and the activity log. Each caller sees a part of it."},
    {"account", "The caller's own identity and credentials."},
}};

constexpr const char* api_description =
    "The routes that Hansa adds to the OCI distribution specification. Every node of a cluster serves all of them. "
    "api.md describes the registry routes and the browser login, and search.md the GraphQL API. An operation with "
    "`x-local` exists only on the admin socket, and returns 404 on the network. Later versions may add fields to a "
    "response.";

constexpr const char* openapi_frame = R"({
  "openapi": "3.0.3",
  "info": {"title": "Hansa", "license": {"name": "Apache-2.0"}},
  "servers": [{"url": "http://localhost:5000"}],
  "security": [{"password": []}, {"token": []}, {"session": []}, {}],
  "components": {
    "securitySchemes": {
      "password": {"type": "http", "scheme": "basic", "description": "A user with a password or an API key."},
      "token": {"type": "http", "scheme": "bearer"},
      "session": {"type": "apiKey", "in": "cookie", "name": "session",
                  "description": "Requests must also have the header `X-ZOT-API-CLIENT: zot-ui`."}},
    "responses": {"Error": {
      "description": "An error in the format of the distribution specification, or text if no route was reached.",
      "content": {"text/plain": {"schema": {"type": "string"}}, "application/json": {"schema": {
        "type": "object", "required": ["errors"],
        "properties": {"errors": {"type": "array", "items": {
          "type": "object", "required": ["code", "message"],
          "properties": {
            "code": {"type": "string"},
            "message": {"type": "string"},
            "detail": {"type": "object", "properties": {
              "description": {"type": "string", "description": "Says what to do. Its wording may change."},
              "field": {"type": "string", "description": "The field of the request that was refused."},
              "state": {"type": "string", "enum": ["starting"]},
              "refusedBy": {"type": "string", "enum": ["lint", "policy", "quota"]}}}}}}}}}}}}}})";

// Removes a member from an object, and returns it or null.
Json take_member(Json& object, const std::string& name) {
  Json member = json_member(object, name);
  object.erase(name);
  return member;
}

// Moves a field from the schema of a request, and from its example, into a parameter.
Json take_parameter(const std::string& name, const char* place, Json& request, Json& example) {
  Json schema = take_member(request["properties"], name);
  HANSA_ASSERT(schema.is_object(), "the request has a field for each parameter of the path");
  Json parameter = {{"name", name}, {"in", place}};
  std::vector<std::string> required = json_strings(request, "required");
  if (std::erase(required, name) > 0 || std::string_view(place) == "path") parameter["required"] = true;
  request["required"] = required;
  if (required.empty()) request.erase("required");
  if (schema.contains("description")) parameter["description"] = take_member(schema, "description");
  if (example.contains(name)) parameter["example"] = take_member(example, name);
  parameter["schema"] = std::move(schema);
  return parameter;
}

// Returns the members `parameters` and `requestBody` of an operation.
Json inputs_of(const OperationInfo& operation, Json request) {
  Json example = parse_json(operation.example != nullptr ? operation.example : "{}");
  HANSA_ASSERT(example.is_object() && request.contains("properties"), "a request is a struct of hansa::requests");
  Json inputs = Json::object();
  for (const std::string& name : parameters_of(operation.path)) {
    inputs["parameters"].push_back(take_parameter(name, "path", request, example));
  }
  while (!operation.has_json_body() && !request["properties"].empty()) {
    const std::string name = request["properties"].begin().key();
    inputs["parameters"].push_back(take_parameter(name, "query", request, example));
  }
  if (operation.ignores_unknown) request.erase("additionalProperties");
  if (operation.input == Input::raw_body) {
    Json content = {{"schema", {{"type", "string"}, {"format", "binary"}}}};
    if (example.contains("body")) content["example"] = example["body"];
    inputs["requestBody"] = {{"required", true}, {"content", {{BinaryAnswer::media_type, std::move(content)}}}};
  } else if (!request["properties"].empty()) {
    Json content = {{"schema", request}};
    if (!example.empty()) content["example"] = example;
    inputs["requestBody"] = {{"required", request.contains("required")},
                             {"content", {{"application/json", std::move(content)}}}};
  }
  return inputs;
}

}  // namespace

Json OpenApi::json_response(Json schema) const {
  const std::string reference = json_string(schema, "$ref");
  const Json& resolved = reference.empty() ? schema : schemas_.named().at(reference.substr(reference.rfind('/') + 1));
  const std::string description = find_json_string(resolved, "description").value_or("Success.");
  return {{"description", description}, {"content", {{"application/json", {{"schema", std::move(schema)}}}}}};
}

Json OpenApi::plain_response(std::string_view media_type) {
  Json schema = {{"type", "string"}};
  if (media_type == BinaryAnswer::media_type) schema["format"] = "binary";
  return {{"description", "Success."}, {"content", {{media_type, {{"schema", std::move(schema)}}}}}};
}

Json OpenApi::streamed_response(Json result, Json item, Json state) {
  Json response = plain_response("application/x-ndjson");
  response["description"] =
      "One JSON object per line, of which the last has `result` or `error`. `x-lines` has the schemas of their "
      "members. See \"Long operations\" in api.md.";
  response["x-lines"]["result"] = std::move(result);
  if (!item.is_null()) response["x-lines"]["item"] = std::move(item);
  if (!state.is_null()) response["x-lines"]["progress"] = std::move(state);
  return response;
}

void OpenApi::add_operation(const OperationInfo& operation, Json request, Json response) {
  Json described = inputs_of(operation, std::move(request));
  described["operationId"] = operation.id;
  described["tags"] = Json::array({tag_texts.at(std::to_underlying(operation.tag)).name});
  described["summary"] = operation.summary;
  if (operation.details != nullptr) described["description"] = operation.details;
  if (operation.need == Need::local) described["x-local"] = true;
  const bool is_probe = operation.tag == Tag::health && operation.need == Need::nothing;
  if (is_probe) described["security"] = Json::array();
  Json& failure = described["responses"]["default"];
  failure = is_probe ? response : Json{{"$ref", "#/components/responses/Error"}};
  if (is_probe) failure["description"] = "The reason of the failure.";
  described["responses"][std::to_string(operation.status)] = std::move(response);
  Json& place = paths_[operation.path][strings::lower(http::to_string(operation.method))];
  HANSA_ASSERT(place.is_null(), "no two operations have the same method and path");
  place = std::move(described);
}

Json OpenApi::document() const {
  Json all = parse_json(openapi_frame);
  all["info"]["version"] = program_version;
  all["info"]["description"] = api_description;
  for (const TagText& tag : tag_texts) all["tags"].push_back({{"name", tag.name}, {"description", tag.description}});
  all["paths"] = paths_;
  all["components"]["schemas"] = schemas_.named();
  return all;
}

}  // namespace hansa::api
