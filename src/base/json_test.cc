// Tests of the bounds on the structure of JSON documents.
#include "base/json.h"

#include <gtest/gtest.h>

#include <string>

namespace hansa::json_test {
namespace {

std::string nested_lists(std::size_t depth) {
  return std::string(depth, '[') + std::string(depth, ']');
}

TEST(ParseJson, RefusesOneLevelBeyondTheDefaultDepth) {
  constexpr std::size_t depth = JsonLimits{}.depth;
  EXPECT_TRUE(parse_json(nested_lists(depth)).is_array());
  EXPECT_TRUE(parse_json(nested_lists(depth + 1)).is_discarded());
  EXPECT_TRUE(parse_json(R"({"a":)" + nested_lists(depth) + "}").is_discarded());
}

TEST(ParseJson, RefusesOneValueBeyondTheLimit) {
  EXPECT_TRUE(parse_json(R"([1,{"a":2,"b":3}])", {.values = 4}).is_array());
  EXPECT_TRUE(parse_json(R"([1,{"a":2,"b":3},4])", {.values = 4}).is_discarded());
}

TEST(ParseJson, StringsNeitherAddNorHideStructure) {
  EXPECT_TRUE(parse_json(R"(["[[,\"{{,"])", {.depth = 1, .values = 1}).is_array());
  EXPECT_TRUE(parse_json(R"(["]",[]])", {.depth = 1}).is_discarded());
  EXPECT_TRUE(parse_json(R"(["\\",[]])", {.depth = 1}).is_discarded());
}

}  // namespace
}  // namespace hansa::json_test
