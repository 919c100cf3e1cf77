// The JSON Schema of the files of `hansa apply`. Retention and rules come from the table of configuration keys, by
// which the server reads them too. A test compares the other fields with those that the server's parser names.
#include <string>
#include <utility>

#include "extensions/namespaces/edits.h"
#include "extensions/namespaces/setup/restrictions_reader.h"
#include "extensions/namespaces/setup/team_files.h"
#include "host/config/key_table.h"

namespace hansa::cli {
namespace {

Json typed_schema(Json type, const char* description) {
  return {{"type", std::move(type)}, {"description", description}};
}

// The command reads a number such as 2024 as text, and null as empty text.
Json text_schema(const char* description, std::size_t max_length = max_field_bytes) {
  Json schema = typed_schema(Json::array({"string", "number", "null"}), description);
  schema["maxLength"] = max_length;
  return schema;
}

Json pattern_schema(const char* pattern, const char* description) {
  return {{"type", "string"}, {"pattern", pattern}, {"description", description}};
}

Json name_schema() {
  Json schema = pattern_schema(R"(^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*$)", "Like one component of a repository's name");
  schema["type"] = Json::array({"string", "integer"});
  schema["maxLength"] = namespaces::max_name_bytes;
  return schema;
}

Json object_schema(Json properties, Json required = Json::array()) {
  return {{"type", "object"},
          {"additionalProperties", false},
          {"required", std::move(required)},
          {"properties", std::move(properties)}};
}

Json list_schema(Json item, std::size_t max_items) {
  return {{"type", Json::array({"array", "null"})}, {"maxItems", max_items}, {"items", std::move(item)}};
}

Json either_field(const char* one, const char* other) {
  return Json::array({Json{{"required", Json::array({one})}}, Json{{"required", Json::array({other})}}});
}

Json member_schema() {
  Json schema = object_schema(
      {{"user", text_schema("A user, or robot/NAMESPACE/NAME", namespaces::max_member_name_bytes)},
       {"group", text_schema("A group", namespaces::max_member_name_bytes)},
       {"source", typed_schema("string",
                               "Such as local, ldap or openid:PROVIDER. A group needs it, and so does a user "
                               "who has not logged in yet.")},
       {"issuer", typed_schema("string", "With the source workload, the URL of the issuer that the role is for.")},
       {"role", {{"enum", {"reader", "writer", "maintainer", "owner"}}}},
       {"stale", typed_schema("boolean", "From an export. The member is kept but never added.")},
       {"suspended", typed_schema("boolean", "From an export. The role stays suspended.")},
       {"pending", typed_schema("boolean", "From an export. It has no effect.")}},
      Json::array({"role"}));
  schema["oneOf"] = either_field("user", "group");
  return schema;
}

Json robot_schema() {
  Json secret = object_schema({{"file", typed_schema("string", "A file with the secret or its hash")},
                               {"env", typed_schema("string", "An environment variable with the secret or its hash")}});
  secret["oneOf"] = either_field("file", "env");
  const Json scope = pattern_schema(R"(^repository:.+:(pull|push|delete|\*)(,(pull|push|delete|\*))*$)",
                                    "Such as repository:team/app:pull,push");
  Json scopes = list_schema(scope, accounts::max_scopes);
  scopes.update({{"type", "array"}, {"minItems", 1}});
  return object_schema(
      {{"name", name_schema()},
       {"role", {{"enum", {"reader", "writer", "maintainer"}}}},
       {"description", text_schema("The purpose of the robot", namespaces::max_description_bytes)},
       {"scopes", std::move(scopes)},
       {"disabled", typed_schema("boolean", "If it is omitted, the robot keeps its state.")},
       {"expiresAt", typed_schema(Json::array({"string", "null"}), "A date or an RFC 3339 time")},
       {"secret", std::move(secret)},
       {"secretHash", pattern_schema("^sha256:[0-9a-f]{64}$", "The hash of the secret")},
       {"keepOldFor", typed_schema("string", "How long the old secret stays valid after a change, such as 7d")}},
      Json::array({"name", "role"}));
}

Json restrictions_schema(const Json& configuration, const char* pointer) {
  Json item = configuration.at(Json::json_pointer(pointer));
  item["properties"].erase("exemptGroups");
  return list_schema(std::move(item), config::max_namespace_rules);
}

Json namespace_schema() {
  const Json configuration = parse_json(config::print_json_schema());
  const Json size = typed_schema(Json::array({"string", "integer"}), "Bytes, or a size such as 100GiB");
  Json quota = object_schema({{"maxBytes", size}});
  quota.update(typed_schema(Json::array({"object", "string", "integer", "null"}),
                            "A size such as 100GiB. Null removes it. If it is omitted, it stays."));
  Json history = object_schema({{"keepContentFor", text_schema("A duration such as 14d")}});
  history["type"] = Json::array({"object", "null"});
  return object_schema(
      {{"name", name_schema()},
       {"visibility", {{"enum", {"private", "internal", "public", nullptr}}}},
       {"publicSuspended", typed_schema("boolean", "From an export. Public access stays suspended.")},
       {"description", text_schema("The purpose of the namespace", namespaces::max_description_bytes)},
       {"managedBy", text_schema("The source that the web UI shows. The default is the name of the file.",
                                 namespaces::max_managed_by_bytes)},
       {"history", std::move(history)},
       {"quota", std::move(quota)},
       {"retention",
        restrictions_schema(configuration, "/properties/storage/properties/retention/properties/policies/items")},
       {"rules", restrictions_schema(configuration, "/properties/extensions/properties/policy/properties/rules/items")},
       {"members", list_schema(member_schema(), namespaces::max_members)},
       {"robots", list_schema(robot_schema(), namespaces::max_robots)}},
      Json::array({"name"}));
}

}  // namespace

Json team_file_schema() {
  const Json one = {{"$ref", "#/definitions/namespace"}};
  return {{"$schema", "http://json-schema.org/draft-07/schema#"},
          {"title", "A document for hansa apply"},
          {"type", "object"},
          {"if", {{"required", Json::array({"namespaces"})}}},
          {"then", object_schema({{"namespaces", list_schema(one, namespaces::max_applied_namespaces)}})},
          {"else", one},
          {"definitions", {{"namespace", namespace_schema()}}}};
}

}  // namespace hansa::cli
