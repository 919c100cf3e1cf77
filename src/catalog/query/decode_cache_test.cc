#include "catalog/query/decode_cache.h"

#include <gtest/gtest.h>

namespace hansa::catalog::decode_cache_test {
namespace {

std::string text_of_tick(TickNumber number) {
  TickRecord record;
  record.number = number;
  record.past.push_back({.number = number - 1, .mod = 7});
  return encode(record);
}

TEST(DecodeCache, DecodesCorrectlyAfterOtherAndInvalidTexts) {
  DecodeCaches cached;
  for (const TickNumber number : {5U, 5U, 6U, 5U}) {
    const auto record = cached.tick(text_of_tick(number));
    ASSERT_TRUE(record);
    EXPECT_EQ(record->number, number);
    EXPECT_EQ(record->past.size(), 1U);
  }
  for (const char* text : {"", "{", R"({"f":99})"}) {
    EXPECT_FALSE(cached.tick(text)) << text;
    EXPECT_EQ(cached.tick(text_of_tick(5))->number, 5U);
  }
}

// Returns how often it has been called.
Result<int> count_calls(std::string_view) {
  static int calls = 0;
  return ++calls;
}

TEST(DecodeCache, DecodesEachTextOnceUntilEvicted) {
  DecodeCache<int, count_calls> cached;
  const int one = *cached("one");
  const int other = *cached("other");
  EXPECT_EQ(*cached("one"), one);
  EXPECT_EQ(*cached("other"), other);

  const std::string long_text(max_cached_text_bytes + 1, 'x');
  const int first = *cached(long_text);
  EXPECT_EQ(*cached(long_text), first);
  EXPECT_NE(*cached("one"), one);
}

}  // namespace
}  // namespace hansa::catalog::decode_cache_test
