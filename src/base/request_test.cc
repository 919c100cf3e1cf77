#include "base/request.h"

#include <gtest/gtest.h>

#include "base/json_schema.h"

namespace hansa::answers {

struct SampleLink {
  static constexpr const char* about = "A link.";
  std::string url = {};
};
void for_fields(Is<SampleLink> auto& self, auto field) {
  field("url", self.url);
}

}  // namespace hansa::answers

namespace hansa::request_test {
namespace {

struct Part {
  std::string role = {};
};
void for_fields(Is<Part> auto& self, auto field) {
  field("role", self.role, {.choices = "reader writer owner"});
}

struct Order {
  std::string name = {};
  std::optional<std::string> note = {};
  std::optional<std::optional<std::string>> expires_at = {};
  bool dry_run = false;
  unsigned copies = 2;
  std::size_t size = 10;
  std::vector<Part> parts = {};
  std::vector<std::string> tags = {};
};
void for_fields(Is<Order> auto& self, auto field) {
  field("name", self.name, {.about = "A name.", .format = FieldFormat::line, .max = 5});
  field.sparse("note", self.note, {.format = FieldFormat::text});
  field.sparse("expiresAt", self.expires_at, {.format = FieldFormat::time});
  field.sparse("dryRun", self.dry_run);
  field.sparse("copies", self.copies, 2U, {.min = 1, .max = 3});
  field.sparse("n", self.size, 10U, {.format = FieldFormat::page_size, .max = 50});
  field.sparse("parts", self.parts, {.max = 2, .nullable = true});
  field.sparse("tags", self.tags, {.format = FieldFormat::line, .min = 1});
}

// Returns the request as a command would send it, or the error.
std::string decoded(const std::string& text, const Decoding& how = {}) {
  Order order;
  const auto done = decode_request(parse_json(text), order, how);
  return done ? encode_fields(order) : done.error().message;
}

TEST(Request, KeepsAbsentEmptyAndNullApart) {
  for (const char* same : {R"({"name":"a"})", R"({"name":"a","note":""})", R"({"expiresAt":null,"name":"a"})",
                           R"({"copies":3,"dryRun":true,"expiresAt":"x","name":"a","parts":[{"role":"owner"}]})"}) {
    EXPECT_EQ(decoded(same), same);
  }
  EXPECT_EQ(decoded(R"({"name":"a","note":null,"parts":null})"), R"({"name":"a","note":""})");
  EXPECT_EQ(decoded(R"({"name":"a","n":51})"), R"({"n":50,"name":"a"})");
}

TEST(Request, NamesTheWrongFieldAndItsRule) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"("name":"")", "name: must not be empty"},
      {R"("name":"sixsix")", "name: must not be longer than 5 bytes"},
      {R"("name":"a\nb")", "name: must be one line"},
      {R"("name":1)", "name: must be a string"},
      {R"("note":"")", "name: is required"},
      {R"("name":"a","note":"\u001b")", "note: must not contain control characters"},
      {R"("name":"a","dryRun":null)", "dryRun: must be true or false"},
      {R"("name":"a","dryRun":"true")", "dryRun: must be true or false"},
      {R"("name":"a","copies":0)", "copies: must be from 1 to 3"},
      {R"("name":"a","copies":4)", "copies: must be from 1 to 3"},
      {R"("name":"a","copies":4294967297)", "copies: must be a whole number that is not negative"},
      {R"("name":"a","n":0)", "n: must be a positive number"},
      {R"("name":"a","parts":[{},{},{}])", "parts: must be a list of at most 2 items"},
      {R"("name":"a","parts":[{"role":"owner"},{"role":"x"}])", "parts[1].role: must be reader, writer or owner"},
      {R"("name":"a","parts":[{"rule":"owner"}])", "parts[0].rule: is unknown; the fields are role"},
      {R"("name":"a","parts":[1])", "parts[0]: must be a JSON object"},
      {R"("name":"a","tags":[])", "tags: must not be empty"},
      {R"("name":"a","tags":["a\tb"])", "tags: must be one line"},
      {R"("name":"a","tags":[1])", "tags: must be a list of strings"},
  };
  for (const auto& [fields, message] : cases) EXPECT_EQ(decoded("{" + fields + "}"), message);
}

TEST(Request, ReportsAMisspeltFieldBeforeAMissingOne) {
  EXPECT_TRUE(decoded(R"({"nmae":"a"})").starts_with("nmae: is unknown; the fields are name, note,"));
  EXPECT_EQ(decoded(R"({"name":"a","other":1})", {.ignores_unknown = true}), R"({"name":"a"})");
}

TEST(Request, ReadsNumbersAndFlagsFromAQuery) {
  EXPECT_EQ(decoded(R"({"name":"1","copies":"3","dryRun":"true","n":"7"})", {.is_query = true}),
            R"({"copies":3,"dryRun":true,"n":7,"name":"1"})");
}

TEST(Request, CommandLeavesTheRulesToTheServer) {
  EXPECT_EQ(decoded(R"({"copies":9})", {.checks_only_types = true}), R"({"copies":9,"name":""})");
}

TEST(Request, SchemaStatesTheRulesThatAreEnforced) {
  Schemas schemas;
  schemas.describes_request = true;
  EXPECT_EQ(schemas.of<Order>(), parse_json(R"({
    "type": "object", "additionalProperties": false, "required": ["name"], "properties": {
      "name": {"type": "string", "description": "A name.", "minLength": 1, "maxLength": 5},
      "note": {"type": "string", "maxLength": 1024},
      "expiresAt": {"type": "string", "format": "date-time", "nullable": true},
      "dryRun": {"type": "boolean"},
      "copies": {"type": "integer", "minimum": 1, "maximum": 3, "default": 2},
      "n": {"type": "integer", "minimum": 1, "maximum": 50, "default": 10},
      "parts": {"type": "array", "maxItems": 2, "nullable": true, "items": {
        "type": "object", "additionalProperties": false, "required": ["role"],
        "properties": {"role": {"type": "string", "enum": ["reader", "writer", "owner"]}}}},
      "tags": {"type": "array", "minItems": 1, "items": {"type": "string", "minLength": 1, "maxLength": 1024}}}})"));
}

TEST(Request, SchemaNamesAnAnswerUnlessItMayBeNull) {
  Schemas schemas;
  Json link = parse_json(
      R"({"type": "object", "description": "A link.", "required": ["url"],
          "properties": {"url": {"type": "string"}}})");
  EXPECT_EQ(schemas.of<answers::SampleLink>(), parse_json(R"({"$ref": "#/components/schemas/SampleLink"})"));
  EXPECT_EQ(schemas.named().at("SampleLink"), link);
  link["nullable"] = true;
  EXPECT_EQ(schemas.of<std::optional<answers::SampleLink>>(), link);
}

}  // namespace
}  // namespace hansa::request_test
