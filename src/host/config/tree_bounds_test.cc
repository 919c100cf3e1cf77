#include "host/config/tree_bounds.h"

#include <gtest/gtest.h>

#include <string>

namespace hansa::config::tree_bounds_test {
namespace {

std::string times(std::size_t count, const std::string& text) {
  std::string all;
  for (std::size_t i = 0; i < count; ++i) all += text;
  return all;
}

std::string refusal_of(const Result<Value>& parsed) {
  return parsed ? "" : parsed.error().message;
}

TEST(TreeBounds, LevelsInKeysCountLikeBrackets) {
  const auto nested = [](std::size_t in_key, std::size_t lists) {
    return "{\"" + times(in_key - 1, "a::") + "a\": " + times(lists, "[") + "1" + times(lists, "]") + "}";
  };
  for (const auto parse : {&config::parse_json, &parse_yaml}) {
    for (const std::size_t lists : {std::size_t{0}, max_config_depth / 2, max_config_depth - 1}) {
      EXPECT_EQ(refusal_of(parse(nested(max_config_depth - lists, lists))), "");
      EXPECT_TRUE(refusal_of(parse(nested(max_config_depth - lists + 1, lists))).contains("32 levels"));
    }
    EXPECT_TRUE(refusal_of(parse(nested(1, max_config_depth + 1))).contains("32 levels"));
  }
}

TEST(TreeBounds, ValuesAreCounted) {
  for (const auto parse : {&config::parse_json, &parse_yaml}) {
    EXPECT_EQ(refusal_of(parse("[" + times(max_config_values - 2, "1,") + "1]")), "");
    EXPECT_TRUE(refusal_of(parse("[" + times(max_config_values - 1, "1,") + "1]")).contains("the limit is 20000"));
  }
}

TEST(TreeBounds, TheTextOfAnAliasCountsWhereItIsUsed) {
  const std::string full = "- &a " + std::string(max_config_text / 64, 'x') + "\n" + times(63, "- *a\n");
  EXPECT_EQ(refusal_of(parse_yaml(full)), "");
  EXPECT_TRUE(refusal_of(parse_yaml(full + "- x\n")).contains("too much text"));
}

}  // namespace
}  // namespace hansa::config::tree_bounds_test
