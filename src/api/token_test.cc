#include "api/token.h"

#include <gtest/gtest.h>

#include "api/testing/fixture.h"
#include "api/testing/memory_registry.h"

namespace hansa::api {
namespace {

using testing::expect_error;
using testing::header;
using testing::text_of;

class TokenTest : public ::testing::Test {
 protected:
  TokenTest() {
    fixture.users.on = true;
    fixture.users.tokens = true;
    fixture.users.rights->anonymous_all = false;
    fixture.users.rights->anonymous_reads = true;
    const RouteHandler nothing = [](Call&) -> io::Task<Result<http::Response>> { co_return http::Response{}; };
    fixture.options.external_url = "https://hub.example";
    fixture.set_routes({{http::Method::put, "/v2/{name}/manifests/{reference}", Need::push, nothing}});
  }
  testing::MemoryRegistry registry;
  testing::Fixture fixture{registry};
};

TEST_F(TokenTest, IsIssuedWithAndWithoutLogin) {
  const auto response = fixture.get("/v2/_hansa/token?service=x&scope=repository:a:pull", {{"Authorization", "alice"}});
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(header(response, "Cache-Control"), "no-store");
  EXPECT_EQ(text_of(response), R"({"token":"of alice","access_token":"of alice","expires_in":300})");
  EXPECT_EQ(text_of(fixture.get("/v2/_hansa/token")), R"({"token":"of ","access_token":"of ","expires_in":300})");
  expect_error(fixture.get("/v2/_hansa/token", {{"Authorization", "mallory"}}), 401, "UNAUTHORIZED");
}

TEST_F(TokenTest, ChallengeDistinguishesInvalidTokenFromMissingPermission) {
  const std::string challenge = R"(Bearer realm="https://hub.example/v2/_hansa/token",service="hub.example")";
  const auto refused = [&](const testing::Fields& fields) {
    testing::Fields all = fields;
    all.emplace_back("Host", "127.0.0.1:5000");
    const auto response = fixture.send(http::Method::put, "/v2/a/manifests/v1", all);
    expect_error(response, 401, "UNAUTHORIZED");
    return header(response, "WWW-Authenticate");
  };
  EXPECT_EQ(refused({}), challenge);
  EXPECT_EQ(refused({{"Authorization", "mallory"}}), challenge + R"(,error="invalid_token")");
  fixture.users.tokens = false;
  EXPECT_EQ(refused({}), R"(Basic realm="here")");
}

// Some proxies put their own address in Host, and the client would send its password there.
TEST_F(TokenTest, HostHeaderIsNotUsedAsTokenRealm) {
  fixture.options.external_url = "";
  fixture.set_routes({});
  const auto response = fixture.get("/v2/_hansa/token", {{"Authorization", "mallory"}, {"Host", "127.0.0.1:5000"}});
  EXPECT_EQ(header(response, "WWW-Authenticate"), R"(Basic realm="here")");
}

}  // namespace
}  // namespace hansa::api
