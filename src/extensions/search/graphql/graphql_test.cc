// tests/system/extensions/search/graphql_reference_test.py compares the verdicts of validation with those of
// graphql-js.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>
#include <vector>

#include "extensions/search/graphql/introspection.h"
#include "extensions/search/graphql/limits.h"
#include "extensions/search/graphql/operation.h"
#include "extensions/search/graphql/response.h"

namespace hansa::graphql::graphql_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr std::string_view test_schema = R"(
type Query { node: Node, strict: Node!, echo(text: String, texts: [String], page: Page, count: Int! = 7): String }
type Node {
  name: String, bytes: String, large: String, broken: String, fatal: String!, next: Node, all: [Node], each: [Node!]
}
input Page { limit: Int, order: Order = UP }
enum Order { UP DOWN }
)";

std::string repeated(std::string_view text, std::size_t count) {
  std::string result;
  for (std::size_t i = 0; i < count; ++i) result += text;
  return result;
}

std::string aliases(std::string_view field, std::size_t count) {
  std::string result;
  for (std::size_t i = 0; i < count; ++i) result += " a" + std::to_string(i) + ':' + std::string(field);
  return result;
}

std::string spelled(const Value& value) {
  if (value.is_null()) return "null";
  if (value.kind != Value::Kind::list && value.kind != Value::Kind::object) return value.text;
  std::string text;
  for (const Value& item : value.items) {
    text += (text.empty() ? "" : " ") + (item.name.empty() ? "" : item.name + '=') + spelled(item);
  }
  return '(' + text + ')';
}

class GraphQlTest : public ::testing::Test {
 protected:
  // Only the second element of a list has a field `fatal` that fails.
  Output node(bool healthy) {
    return object([this, healthy](std::string_view field) -> Output {
      resolved.emplace_back(field);
      if (field == "name" || (field == "fatal" && healthy)) return "n";
      if (field == "bytes") return "\"\\\n\x01\xff";
      if (field == "large") return large;
      if (field == "next") return node(false);
      if (field == "all" || field == "each") return Output::List{2, [this](std::size_t i) { return node(i == 0); }};
      return QueryError{"failed", "X"};
    });
  }

  std::string run(std::string document, std::string_view variables = {}, std::string name = {}) {
    const Request request{std::move(document), std::move(name), *parse_variables(variables)};
    const auto fields = prepare(*schema, request);
    if (!fields) return request_error_response(fields.error());
    ResponseWriter writer(request.document, may_grow);
    for (const Field& field : *fields) {
      writer.add(field, is_introspection(field)  ? introspect(*schema, field)
                        : field.name() == "echo" ? Output(spelled(field.arguments))
                                                 : node(false));
    }
    return std::move(writer).finish();
  }

  std::string arguments(std::string document, std::string_view variables = {}) {
    const auto fields = prepare(*schema, {std::move(document), {}, *parse_variables(variables)});
    return fields ? spelled(fields->front().arguments) : fields.error().front().message;
  }

  const std::unique_ptr<const Schema> schema = *Schema::parse(test_schema);
  const std::string large = std::string(1 * MiB, 'x');
  std::vector<std::string> resolved;
  ResponseWriter::MayGrow may_grow;
};

TEST_F(GraphQlTest, MergesFieldsInTheirOrderAndResolvesOnlyThose) {
  EXPECT_EQ(run("{ node { b: name ...F } __typename node { ... { __typename b: name } } } "
                "fragment F on Node { next { name } }"),
            R"({"data":{"node":{"b":"n","next":{"name":"n"},"__typename":"Node"},"__typename":"Query"}})");
  EXPECT_THAT(resolved, ElementsAre("name", "next", "name"));
}

TEST_F(GraphQlTest, SkipWinsOverInclude) {
  EXPECT_EQ(run("query($on: Boolean!) { node { a: name @include(if: $on) b: name @include(if: $on) @skip(if: $on) "
                "... @include(if: false) { c: name } ...F @skip(if: true) ...F } } fragment F on Node { d: name }",
                R"({"on": true})"),
            R"({"data":{"node":{"a":"n","d":"n"}}})");
}

TEST_F(GraphQlTest, ErrorMakesTheNearestNullableParentNull) {
  EXPECT_EQ(run("{node{\n  all{fatal}}}"),
            R"({"data":{"node":{"all":[{"fatal":"n"},null]}},"errors":[{"message":"failed",)"
            R"("path":["node","all",1,"fatal"],"locations":[{"line":2,"column":7}],"extensions":{"code":"X"}}]})");
  EXPECT_THAT(run("{node{broken name}}"), StartsWith(R"({"data":{"node":{"broken":null,"name":"n"}},"errors")"));
  EXPECT_THAT(run("{node{each{fatal} name}}"), StartsWith(R"({"data":{"node":{"each":null,"name":"n"}},"errors")"));
  EXPECT_THAT(run("{node{name} strict{fatal}}"), ::testing::EndsWith(R"(}],"data":null})"));
}

TEST_F(GraphQlTest, WritesAnyBytesAsValidJson) {
  EXPECT_EQ(run("{node{bytes}}"), R"({"data":{"node":{"bytes":"\"\\\u000a\u0001\ufffd"}}})");
}

TEST_F(GraphQlTest, DecodesStrings) {
  EXPECT_EQ(arguments(R"({echo(text: "a\n\"\u0041\u00e9\u20ac\uD83D\ude00")})"), "(text=a\n\"Aé€😀 count=7)");
  EXPECT_EQ(arguments("{echo(text: \"\"\"\r\n    a\\n\n\n      \\\"\"\"b\n  \"\"\")}"),
            "(text=a\\n\n\n  \"\"\"b count=7)");
}

TEST_F(GraphQlTest, CoercesListsDefaultsAndVariables) {
  EXPECT_EQ(arguments(R"({echo(texts: "a", page: {})})"), "(texts=(a) page=(order=UP) count=7)");
  const std::string query = "query($p: Page, $c: Int, $t: String = \"d\") {echo(page: $p, count: $c, texts: [$t])}";
  EXPECT_EQ(arguments(query), "(texts=(d) count=7)");
  EXPECT_EQ(arguments(query, R"({"p": {"limit": 2.0}, "c": 1, "t": null})"),
            "(texts=(null) page=(limit=2 order=UP) count=1)");
  EXPECT_EQ(arguments(query, R"({"c": null})"), R"(the variable "$c" must not be null here)");
  EXPECT_THAT(arguments(query, R"({"p": {"order": "up"}})"), StartsWith(R"(variable "$p": expected a value of type)"));
}

TEST_F(GraphQlTest, ChoosesTheNamedOperation) {
  const std::string document = "query A { a: __typename } query B { b: __typename }";
  EXPECT_EQ(run(document, {}, "B"), R"({"data":{"b":"Query"}})");
  EXPECT_THAT(run(document), HasSubstr("choose one with operationName"));
  EXPECT_THAT(run(document, {}, "C"), HasSubstr("has no operation"));
}

TEST_F(GraphQlTest, LocatesASyntaxErrorInCodePoints) {
  EXPECT_EQ(run("{\r\n echo(text: \"é\" count: ) }"),
            R"x({"errors":[{"message":"syntax error: unexpected \")\"","locations":[{"line":2,"column":24}],)x"
            R"("extensions":{"code":"GRAPHQL_PARSE_FAILED"}}],"data":null})");
}

TEST_F(GraphQlTest, BoundsTheDocument) {
  const auto nested = [](std::size_t depth) {
    return "{node" + repeated("{next", depth - 2) + "{name}" + repeated("}", depth - 1);
  };
  EXPECT_THAT(run(nested(max_depth)), StartsWith(R"({"data":{"node")"));
  EXPECT_THAT(run(nested(max_depth + 1)), HasSubstr("fields are nested more than"));
  EXPECT_THAT(run("{echo(texts: " + repeated("[", 1000)), HasSubstr("the document is nested more than"));
  EXPECT_THAT(run("{node{" + repeated("name ", max_tokens) + "}}"), HasSubstr("tokens"));
  EXPECT_THAT(run("{node{name}}" + repeated(" ", max_request_bytes)), HasSubstr("bytes"));
  EXPECT_THAT(run('{' + repeated("a", max_name_bytes) + ":echo}"), StartsWith(R"({"data":{"aaa)"));
  EXPECT_THAT(run('{' + repeated("a", max_name_bytes + 1) + ":echo}"), HasSubstr("a name has more than"));
  EXPECT_THAT(run('{' + aliases("echo", max_root_fields) + '}'), StartsWith(R"({"data":{"a0")"));
  EXPECT_THAT(run('{' + aliases("echo", max_root_fields + 1) + '}'), HasSubstr("top-level fields"));
}

TEST_F(GraphQlTest, CostCountsExpandedFragments) {
  std::string document = "{node{...F0}} fragment F15 on Node {name}";
  for (int i = 0; i < 15; ++i) {
    document +=
        " fragment F" + std::to_string(i) + " on Node {" + aliases("next{...F" + std::to_string(i + 1) + '}', 10) + '}';
  }
  EXPECT_THAT(run(document), HasSubstr("selections after its fragments are expanded"));
}

TEST_F(GraphQlTest, BoundsTheCopiesOfAVariable) {
  EXPECT_THAT(arguments("query($t: String) {echo(texts: [" + repeated("$t ", 100) + "])}",
                        R"({"t": ")" + std::string(max_argument_bytes / 50, 'x') + "\"}"),
              HasSubstr("the arguments need more than"));
}

TEST_F(GraphQlTest, StopsAtTheResponseLimitAlsoIfValuesAreDiscarded) {
  for (const char* field : {"next{large}", "next{large fatal}"}) {
    resolved.clear();
    EXPECT_THAT(run("{node{" + aliases(field, 200) + "}}"), HasSubstr("request a smaller page"));
    EXPECT_LT(resolved.size(), 200U);
  }
}

TEST_F(GraphQlTest, AsksForMemoryWhileItWritesOneField) {
  may_grow = [](std::size_t) { return false; };
  EXPECT_EQ(run("{node{name}}"), R"({"data":{"node":{"name":"n"}}})") << "a small response needs no permission";
  may_grow = [](std::size_t bytes) { return bytes < 3 * MiB; };
  EXPECT_GT(run("{node{" + aliases("large", 2) + "}}").size(), 2 * MiB);
  resolved.clear();
  EXPECT_THAT(run("{node{" + aliases("large", 20) + "}}"), HasSubstr("request a smaller page"));
  EXPECT_EQ(resolved.size(), 4U);
}

TEST(GraphQlRequestTest, RejectsMalformedAndExcessiveJson) {
  EXPECT_EQ(parse_request(R"({"query": "{a}", "operationName": null, "variables": null})")->document, "{a}");
  for (const std::string& json :
       std::vector<std::string>{"", "[]", "{", R"({"query": 1})", R"({"variables": []})", "{\"query\": \"\xff\"}",
                                "{\"a\":" + repeated("[", 100) + repeated("]", 100) + '}',
                                "{\"a\":[" + repeated("0,", max_tokens) + "0]}"}) {
    EXPECT_FALSE(parse_request(json)) << json.substr(0, 40);
  }
}

TEST(GraphQlSchemaTest, NamesWhatIsWrong) {
  EXPECT_THAT(Schema::parse("type Query {\n a: }").error().message, StartsWith("line 2 of the schema"));
  EXPECT_THAT(Schema::parse("type Query { a: Missing }").error().message, HasSubstr("the type of \"a\""));
  EXPECT_THAT(Schema::parse("interface Query { a: Int }").error().message, HasSubstr("unsupported"));
}

}  // namespace
}  // namespace hansa::graphql::graphql_test
