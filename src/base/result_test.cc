#include "base/result.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <stdexcept>

namespace hansa::result_test {

Error failure() {
  return make_error(ErrorCode::timeout, "too late");
}

TEST(ResultTest, DestroysEachValueExactlyOnce) {
  const auto shared = std::make_shared<int>(1);
  {
    Result<std::shared_ptr<int>> first = shared;
    Result<std::shared_ptr<int>> second = failure();
    second = first;
    EXPECT_EQ(shared.use_count(), 3);
    first = failure();
    EXPECT_EQ(shared.use_count(), 2);
    second = *second;  // The new value may come from the old one.
    EXPECT_EQ(second, shared);
  }
  EXPECT_EQ(shared.use_count(), 1);
}

TEST(ResultTest, ErrorSurvivesConversionsAndMoves) {
  Result<int> source = failure();
  const Result<std::optional<int>> converted = std::move(source);
  EXPECT_EQ(converted.error().message, "too late");
  EXPECT_EQ(source.error().code, ErrorCode::timeout);
  EXPECT_EQ(source.value_or(7), 7);
  EXPECT_THROW(source.value(), std::logic_error);
}

TEST(ResultTest, FailedResultCanBeTheValueOfAnother) {
  const Result<Result<int>> outer = Result<int>(failure());
  ASSERT_TRUE(outer);
  EXPECT_FALSE(*outer);
}

}  // namespace hansa::result_test
