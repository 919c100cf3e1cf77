#include "extensions/ui/pages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "host/api/testing/fixture.h"
#include "host/api/testing/memory_registry.h"

namespace hansa::api::ui::pages_test {
namespace {

using api::testing::header;
using api::testing::text_of;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class UiPages : public ::testing::Test {
 protected:
  UiPages() { fixture.set_routes(page_routes(Pages::all)); }
  void require_login() {
    fixture.users.on = true;
    fixture.users.rights->anonymous_all = false;
  }
  static std::string path_of(const Asset& asset) { return "/v2/_hansa/assets/" + std::string(asset.name); }

  api::testing::MemoryRegistry registry;
  api::testing::Fixture fixture{registry};
};

TEST_F(UiPages, DeepLinksGetThePageWithoutALogin) {
  require_login();
  for (const char* path : {"/", "/explore", "/image/team/app:v1", "/login", "/user/apikey", "/cluster", "/cluster/"}) {
    const auto response = fixture.get(path, {{"Accept", "text/html"}});
    EXPECT_EQ(response.status, 200) << path;
    EXPECT_EQ(header(response, "Content-Type"), "text/html; charset=utf-8") << path;
    EXPECT_EQ(header(response, "Cache-Control"), "no-store");
    EXPECT_THAT(header(response, "Content-Security-Policy"), StartsWith("default-src 'none'; script-src 'self';"));
    EXPECT_THAT(header(response, "Content-Security-Policy"), Not(HasSubstr("unsafe")));
    EXPECT_THAT(text_of(response), Not(HasSubstr("{{")));
  }
}

TEST_F(UiPages, OtherPathsKeepTheirJsonError) {
  for (const char* path : {"/v2/nothing", "/zot/nothing", "/nothing", "/v2/_hansa/assets/index-0.js"}) {
    const auto response = fixture.get(path, {{"Accept", "text/html"}});
    EXPECT_EQ(response.status, 404) << path;
    EXPECT_THAT(header(response, "Content-Type"), StartsWith("application/json")) << path;
  }
}

TEST_F(UiPages, RootIsAHealthCheckForOtherClients) {
  EXPECT_EQ(text_of(fixture.get("/")), "ok");
}

TEST_F(UiPages, AssetsAreCachedForeverAndCompressedOnlyOnRequest) {
  require_login();
  int compressed = 0;
  for (const Asset& asset : assets()) {
    for (const char* refusal : {"identity", "gzip;q=0", "br, gzip; q=0.0"}) {
      const auto plain = fixture.get(path_of(asset), {{"Accept-Encoding", refusal}});
      EXPECT_TRUE(text_of(plain) == asset.content) << asset.name << " " << refusal;
      EXPECT_THAT(header(plain, "Cache-Control"), HasSubstr("immutable"));
      EXPECT_EQ(header(plain, "Vary"), "Accept-Encoding");
    }
    if (asset.gzip.empty()) continue;
    ++compressed;
    for (const char* wish : {"deflate, gzip", "GZIP;q=0.5"}) {
      const auto response = fixture.get(path_of(asset), {{"Accept-Encoding", wish}});
      EXPECT_EQ(header(response, "Content-Encoding"), "gzip") << wish;
      EXPECT_THAT(text_of(response).substr(0, 2), "\x1f\x8b");
    }
  }
  EXPECT_GE(compressed, 2);  // The script and the style sheet.
}

TEST_F(UiPages, WithoutTheExtensionOnlyTheClusterPageExistsAndNeedsThePermissionOfItsData) {
  fixture.set_routes(page_routes(Pages::cluster));
  require_login();
  EXPECT_EQ(header(fixture.get("/", {{"Accept", "text/html"}}), "Location"), "/cluster");
  EXPECT_EQ(fixture.get("/explore").status, 404);
  EXPECT_EQ(header(fixture.get("/cluster"), "WWW-Authenticate"), R"(Basic realm="here")");
  EXPECT_EQ(fixture.get("/cluster", {{"Authorization", "bob"}}).status, 403);
  EXPECT_THAT(text_of(fixture.get("/cluster", {{"Authorization", "alice"}})), HasSubstr(R"(content="cluster")"));
}

}  // namespace
}  // namespace hansa::api::ui::pages_test
