#include "base/error.h"

#include <gtest/gtest.h>

namespace hansa::error_test {
namespace {

TEST(Errors, ContextKeepsTheCauseAndTheDetails) {
  const Error error = make_error(ErrorCode::denied, "inner")
                          .with_cause(ErrorCause::no_credentials)
                          .with_details({{"key", "value"}})
                          .with_context("outer");
  EXPECT_EQ(error.message, "outer: inner");
  EXPECT_EQ(error.cause, ErrorCause::no_credentials);
  ASSERT_NE(error.details, nullptr);
  EXPECT_EQ(error.details->size(), 1U);
  EXPECT_EQ(error.details->at("key"), "value");
}

}  // namespace
}  // namespace hansa::error_test
