#include "base/oci/push_time.h"

#include <gtest/gtest.h>

namespace hansa::oci::push_time_test {
namespace {

std::string arriving(std::string_view stated, std::string_view stored = "") {
  return to_string(time_on_arrival(parse_push_time(stated).value(), 100, parse_push_time(stored)));
}

TEST(PushTime, OtherTextStatesNoTime) {
  for (const char* text : {"", "-1", "soon", "5;", "5;sure", ";guessed"}) EXPECT_FALSE(parse_push_time(text)) << text;
}

TEST(PushTime, IsNeverAfterTheArrival) {
  EXPECT_EQ(arriving("50"), "50");
  EXPECT_EQ(arriving("500"), "100");
  EXPECT_EQ(arriving("500;guessed"), "0;guessed");
}

TEST(PushTime, OnlyALaterRecordedPushReplacesAStoredTime) {
  EXPECT_EQ(arriving("50", "60"), "60");
  EXPECT_EQ(arriving("70;guessed", "60;confirmed"), "60;confirmed");
  EXPECT_EQ(arriving("70", "60;guessed"), "70");
}

}  // namespace
}  // namespace hansa::oci::push_time_test
