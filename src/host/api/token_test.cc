#include "host/api/token.h"

#include <gtest/gtest.h>

#include "host/api/testing/fixture.h"
#include "host/api/testing/memory_registry.h"

namespace hansa::api::token_test {
namespace {

using testing::expect_error;
using testing::header;
using testing::text_of;

class TokenTest : public ::testing::Test {
 protected:
  TokenTest() {
    fixture.users.on = true;
    fixture.users.rights->anonymous_all = false;
    fixture.users.rights->anonymous_reads = true;
    fixture.set_routes({});
  }
  testing::MemoryRegistry registry;
  testing::Fixture fixture{registry};
};

TEST_F(TokenTest, IsIssuedWithAndWithoutLogin) {
  const auto response = fixture.get("/v2/_hansa/token?service=x&scope=a&scope=b", {{"Authorization", "alice"}});
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(header(response, "Cache-Control"), "no-store");
  EXPECT_EQ(text_of(response),
            R"({"token":"of alice for a for b","access_token":"of alice for a for b","expires_in":300})");
  EXPECT_EQ(text_of(fixture.get("/v2/_hansa/token")), R"({"token":"of ","access_token":"of ","expires_in":300})");
  expect_error(fixture.get("/v2/_hansa/token", {{"Authorization", "mallory"}}), 401, "UNAUTHORIZED");
}

}  // namespace
}  // namespace hansa::api::token_test
