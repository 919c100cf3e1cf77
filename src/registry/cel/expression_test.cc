#include "registry/cel/expression.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <string>

namespace hansa::cel::expression_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

Result<Value> run(std::string_view source, const Value& claims = {}) {
  HANSA_TRY(const auto expression, Expression::compile(source, {"claims"}));
  return expression.evaluate({{"claims", claims}});
}

std::string outcome(const Result<Value>& result) {
  if (!result) return result.error().subject == Subject::config ? "refused" : "error";
  if (!result->is(Kind::boolean)) return std::string(to_string(result->kind()));
  return result->as<bool>() ? "true" : "false";
}

std::string refusal(std::string_view source) {
  const auto expression = Expression::compile(source, {"req.tag", "req.user.name", "req.user.groups", "req.claims"});
  return expression ? "accepted" : expression.error().message;
}

std::string repeated(std::string_view text, std::size_t count) {
  std::string out;
  while (count-- > 0) out += text;
  return out;
}

TEST(Expression, GivesTheOutcomesOfTheTable) {
  const char* generated = std::getenv("HANSA_CEL_CASES");  // Set by tests/system/clients/cel_go_test.py.
  std::ifstream table(generated != nullptr ? generated : HANSA_SOURCE_DIRECTORY "/tests/tools/cel/cases.txt");
  Value claims;
  std::size_t cases = 0;
  for (std::string line; std::getline(table, line);) {
    if (line.empty() || line.starts_with('#')) continue;
    const std::string expected = line.substr(0, line.find_first_of(" /"));
    const std::string source = line.substr(line.find(' '));
    if (expected == "claims") {
      claims = from_json(source).value();
      continue;
    }
    const auto result = run(source, claims);
    EXPECT_EQ(outcome(result), expected) << source << (result ? "" : ": " + result.error().message);
    ++cases;
  }
  EXPECT_GT(cases, 200U);
}

TEST(Expression, RefusalsNameThePosition) {
  EXPECT_EQ(refusal(""), "line 1, column 1: expected a value or a name");
  EXPECT_EQ(refusal("(req.tag = 'a')"), "line 1, column 10: = is not an operator; use ==");
  EXPECT_THAT(refusal("req.tag.startswith('v')"), HasSubstr("is not supported; use .startsWith()"));
  EXPECT_EQ(refusal("req.tag 'a'"), "line 1, column 9: expected an operator or the end of the expression");
  EXPECT_EQ(refusal("true &&\n  ('ü' == req.tag"), "line 2, column 18: expected )");
  EXPECT_EQ(refusal("req.tag == 'a"), "line 1, column 12: the string has no closing quote");
  EXPECT_EQ(refusal("req.tag.isIP()"), "line 1, column 9: the function .isIP() is not supported");
  EXPECT_EQ(refusal("req.tag.startsWith(1)"), "line 1, column 9: \"startsWith\" does not accept these arguments");
  EXPECT_THAT(refusal("true || timestamp('2030-12-31') > req.tag"),
              HasSubstr("column 9: the string is not a timestamp"));
  EXPECT_THAT(refusal("req.tag.matches('(')"), HasSubstr("column 9: the regular expression is invalid"));
}

TEST(Expression, OnlyDeclaredNamesAndFieldsExist) {
  EXPECT_EQ(refusal("request.tag"), "line 1, column 1: \"request\" does not exist; use req");
  EXPECT_EQ(refusal("req.user.group"),
            "line 1, column 10: \"req.user.group\" does not exist; use req.user.name, req.user.groups");
  for (const char* source : {"has(req.tags)", "req['tags']", "req.?tags", "(req).tags", "req['user.name']"}) {
    EXPECT_THAT(refusal(source), HasSubstr("does not exist")) << source;
  }
  EXPECT_EQ(refusal("req.claims.any.thing"), "accepted");
  EXPECT_EQ(refusal("[{'x': 1}].all(req, req.x == 1)"), "accepted");
}

TEST(Expression, KnowsWhichFieldsItMayRead) {
  const auto reads_tag = [](const char* source) { return Expression::compile(source, {"req"})->may_read("req.tag"); };
  for (const char* source : {"req.tag", "req['tag'].x", "req[req.key]", "[req].all(r, r.tag)", "has(req.tag)"}) {
    EXPECT_TRUE(reads_tag(source)) << source;
  }
  for (const char* source : {"req.tags", "req.user.tag == 'req.tag'"}) EXPECT_FALSE(reads_tag(source)) << source;
}

TEST(Expression, SizeAndDepthAreLimited) {
  EXPECT_THAT(refusal(repeated(" ", max_source_size) + "1"), HasSubstr("at most 8192 bytes"));
  for (const char* part : {"(", "[", "!", "1+", "true?1:", "size(", "{1:"}) {
    EXPECT_THAT(refusal(repeated(part, 1000) + "1"), HasSubstr("nested more than")) << part;
  }
  EXPECT_THAT(refusal("req.claims" + repeated(".a", 1000)), HasSubstr("nested more than"));
  EXPECT_EQ(outcome(run(repeated("false || ", 500) + "true")), "true");
}

TEST(Expression, CostIsLimitedAndNoOperatorHidesTheFailure) {
  const Value claims = Value::object(
      {{"list", Value::list(List(1000, Value::integer(1)))}, {"text", Value::string(std::string(16384, 'a'))}});
  for (const std::string& source : std::vector<std::string>{
           "claims.list.all(a, claims.list.all(b, true))",
           "claims.list.exists(a, claims.list.exists(b, 1 / 0 == 1))",
           "claims.text.replace('a', claims.text) == ''",
           "claims.list.map(a, claims.text).join() == ''",
           "'%s'.format([claims.list.map(a, claims.text)]) == ''",
           "sets.intersects(claims.list, claims.list.map(a, 2))",
           "claims.list.all(a, 'a'.matches(claims.text.charAt(0)))",
           "['ab']" + repeated(".map(s, s + s)", 40) + " == []",
           "[1]" + repeated(".map(x, [x, x])", 40) + ".all(x, x == x)",
       }) {
    const auto result = run("(" + source + ") || true", claims);
    ASSERT_FALSE(result) << source;
    EXPECT_EQ(result.error().code, ErrorCode::too_large) << source;
  }
  EXPECT_EQ(outcome(run("claims.list.all(a, a == 1)", claims)), "true");
}

TEST(Expression, AComputedPatternCostsLittleUnlessItExpands) {
  List groups;
  for (int i = 1; i <= 500; ++i) groups.push_back(Value::string("team" + std::to_string(i)));
  const Value claims = Value::list(groups);
  EXPECT_EQ(outcome(run("claims.exists(g, 'team500/app'.matches('^' + g + '/'))", claims)), "true");
  EXPECT_EQ(outcome(run("claims.exists(g, 'team500/app'.matches('^' + g + '/[a-z0-9]+$'))", claims)), "true");
  for (const std::string part : {"(a{1000}){0}", R"(\\pL[)", "(?i)[a-z]"}) {
    const auto result = run("claims.exists(g, ''.matches(g + '" + part + "'))", claims);
    ASSERT_FALSE(result) << part;
    EXPECT_EQ(result.error().code, ErrorCode::too_large) << part;
  }
}

TEST(Expression, ANamedGroupWorksOrItsRefusalShowsTheOtherForm) {
  EXPECT_THAT(refusal("req.tag.matches('(?<name>a)')"), testing::AnyOf("accepted", HasSubstr("(?P<name>...)")));
  EXPECT_EQ(refusal("req.tag.matches('(?P<name>a)')"), "accepted");
  EXPECT_THAT(refusal("req.tag.matches('(?<=a)b')"), testing::AllOf(HasSubstr("invalid"), Not(HasSubstr("named"))));
}

TEST(Expression, ErrorsDoNotQuoteVariables) {
  const Value claims = Value::string("(secret");
  for (const char* source : {"int(claims)", "timestamp(claims)", "{'a': 1}[claims]", "''.matches(claims)"}) {
    EXPECT_THAT(run(source, claims).error().message, Not(HasSubstr("secret"))) << source;
  }
}

TEST(Expression, TypedResultsRejectOtherTypes) {
  const auto compiled = [](const char* source) { return Expression::compile(source, {}).value(); };
  EXPECT_EQ(compiled("'a' + 'b'").evaluate_string({}).value(), "ab");
  EXPECT_THAT(compiled("'a,b'.split(',')").evaluate_strings({}).value(), ElementsAre("a", "b"));
  EXPECT_FALSE(compiled("'true'").evaluate_bool({}).has_value());
  EXPECT_FALSE(compiled("b'a'").evaluate_string({}));
  EXPECT_FALSE(compiled("'a'").evaluate_strings({}));
  EXPECT_FALSE(compiled("['a', 1]").evaluate_strings({}));
}

TEST(Value, InvalidTextIsRepairedAndDeepJsonIsRefused) {
  EXPECT_EQ(Value::string("ü\xFF"
                          "a\xC3")
                .text(),
            "ü\uFFFDa\uFFFD");
  EXPECT_TRUE(from_json(repeated("[", max_json_depth) + repeated("]", max_json_depth)));
  EXPECT_FALSE(from_json(repeated("[", max_json_depth + 1) + repeated("]", max_json_depth + 1)));
  EXPECT_FALSE(from_json("{"));
}

}  // namespace
}  // namespace hansa::cel::expression_test
