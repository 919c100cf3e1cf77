#include "base/strings.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace hansa::strings::strings_test {
namespace {

using namespace std::string_view_literals;

TEST(Strings, OnlyAsciiLettersHaveACase) {
  EXPECT_EQ(lower("A\u00c4-z"), "a\u00c4-z");
  EXPECT_EQ(upper("a\u00e4-Z"), "A\u00e4-Z");
  EXPECT_TRUE(equal_ignoring_case("Admins", "aDMINS"));
  EXPECT_FALSE(equal_ignoring_case("admins", "admin"));
  EXPECT_FALSE(equal_ignoring_case("a\0b"sv, "a\0c"sv));
}

TEST(Strings, TrimRemovesOnlyOuterCharacters) {
  EXPECT_EQ(trim(" \ta b\r\n"), "a b");
  EXPECT_EQ(trim("//", "/"), "");
  EXPECT_EQ(trim_end("/a/b//", "/"), "/a/b");
}

TEST(Strings, SplitKeepsEmptyParts) {
  EXPECT_EQ(split("a,,b,", ','), (std::vector{"a"sv, ""sv, "b"sv, ""sv}));
  EXPECT_EQ(split({}, ',').size(), 1U);
}

TEST(Strings, JoinsAndReplaces) {
  std::string list;
  for (const char* item : {"a", "b"}) append_item(list, ", ", item);
  EXPECT_EQ(list, "a, b");
  EXPECT_EQ(join(std::vector<std::string>{"a", "", "b"}, "/"), "a//b");
  EXPECT_EQ(replace_all("aaa.aa", "aa", "a"), "aa.a");
}

TEST(Strings, NumberMustBeTheWholeText) {
  EXPECT_EQ(parse_number<std::uint8_t>("ff", 16), 255);
  for (const char* text : {"", " 1", "1 ", "+1", "-1", "1x", "256"})
    EXPECT_FALSE(parse_number<std::uint8_t>(text)) << text;
}

}  // namespace
}  // namespace hansa::strings::strings_test
