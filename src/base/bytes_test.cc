#include "base/bytes.h"

#include <gtest/gtest.h>

namespace hansa::bytes_test {
namespace {

TEST(Utf8, AcceptsOnlyWellFormedSequences) {
  for (const std::string_view good : {"", "alice", "m\xC3\xBCller", "\xE0\xA0\x80", "\xED\x9F\xBF", "\xEF\xBF\xBF",
                                      "\xF0\x90\x80\x80", "\xF4\x8F\xBF\xBF", "\x7F"}) {
    EXPECT_TRUE(is_utf8(good)) << hex_encode(as_bytes(good));
  }
  for (const std::string_view bad :
       {"m\xFCller", "\x80", "\xC3", "\xC0\xAF", "\xC1\xBF", "\xE0\x9F\xBF", "\xE2\x82", "\xED\xA0\x80",
        "\xF0\x8F\xBF\xBF", "\xF4\x90\x80\x80", "\xF5\x80\x80\x80", "\xC3\xBC\xBC", "\xE2\x82z"}) {
    EXPECT_FALSE(is_utf8(bad)) << hex_encode(as_bytes(bad));
  }
}

}  // namespace
}  // namespace hansa::bytes_test
