#include <gtest/gtest.h>

#include <chrono>
#include <set>
#include <string>
#include <vector>

#include "extensions/openid/client.h"
#include "extensions/openid/login_state.h"
#include "extensions/openid/profile.h"
#include "extensions/openid/provider.h"
#include "extensions/openid/return_url.h"

namespace hansa::openid::openid_test {
namespace {

using std::chrono::seconds;

const auth::SigningKey test_key{.id = "k1", .secret = "first secret"};
const LoginState test_login{
    .provider = "oidc", .seed = "0123", .return_to = "/a?b=c.d", .expires = std::chrono::sys_seconds(seconds(1000))};

TEST(LoginState, CookieIsValidUntilItExpires) {
  const std::string sealed = seal(test_login, test_key);
  EXPECT_EQ(sealing_key_id(sealed), "k1");
  EXPECT_EQ(unseal(sealed, test_key, io::WallTime(seconds(999))), test_login);
  EXPECT_FALSE(unseal(sealed, test_key, io::WallTime(seconds(1000))));
}

TEST(LoginState, CookieDetectsEveryChangeAndAnotherKey) {
  const std::string sealed = seal(test_login, test_key);
  EXPECT_FALSE(unseal(sealed, {.id = "k1", .secret = "second secret"}, {}));
  for (std::size_t i = 0; i < sealed.size(); ++i) {
    std::string changed = sealed;
    changed[i] ^= 1;
    EXPECT_FALSE(unseal(changed, test_key, {})) << i;
    EXPECT_FALSE(unseal(sealed.substr(0, i), test_key, {})) << i;
  }
}

TEST(LoginState, LongestReturnUrlFitsIntoTheCookie) {
  LoginState login = test_login;
  login.return_to = std::string(max_return_url_bytes, '/');
  EXPECT_EQ(unseal(seal(login, test_key), test_key, {}), login);
}

TEST(LoginState, DerivedValuesDifferFromEachOtherAndBetweenLogins) {
  LoginState other = test_login;
  other.seed = "4567";
  std::set<std::string> values;
  for (const LoginState& login : {test_login, other}) {
    values.insert({login.state(), login.nonce(), login.code_verifier(), login.code_challenge()});
  }
  EXPECT_EQ(values.size(), 8U);
}

TEST(ReturnUrl, KeepsPathsAndPermittedOrigins) {
  for (const char* url : {"", "/", "/image/a%2Fb?tag=1#layers", "/?next=https://other.example", "https://ui.example",
                          "HTTPS://UI.example:443/home", "https://ui.example?a=@b", "http://[::1]:3000/"}) {
    EXPECT_EQ(safe_return_url(url, {"https://ui.example", "http://[::1]:3000"}), url);
  }
}

TEST(ReturnUrl, ReplacesEverythingElse) {
  for (const char* url :
       {"//other.example", "/\\other.example", "/\t/other.example", " //other.example", "home", "/a\r\nb",
        "https://other.example", "http://ui.example", "https://ui.example:8443", "https://ui.example.other.example",
        "https://ui.example@other.example", "https://other.example\\@ui.example", "https://other.example#@ui.example",
        "https:other.example", "https:///ui.example", "://ui.example", "ftp://ui.example"}) {
    EXPECT_EQ(safe_return_url(url, {"https://ui.example"}), "/") << url;
  }
  EXPECT_EQ(safe_return_url("/" + std::string(max_return_url_bytes, 'a'), {}), "/");
}

// Returns the user's name and groups, or the name of the failure.
std::string mapped(const std::string& token, const std::string& userinfo, const ClaimMapping& mapping = {}) {
  const auto with_subject = [](const std::string& members) { return R"({"sub":"1",)" + members + "}"; };
  const auto profile = read_profile(with_subject(token), userinfo.empty() ? "" : with_subject(userinfo), mapping);
  if (!profile) return profile.error().message;
  const auto user = user_of(*profile, mapping);
  if (!user) return std::string(to_string(user.error().failure));
  std::string text = user->name;
  for (const std::string& group : user->groups) text += " " + group;
  return text;
}

const std::string verified_email = R"("email":"a@example.org","email_verified":true)";

TEST(Profile, EmailAddressMustBeVerified) {
  EXPECT_EQ(mapped(verified_email, ""), "a@example.org");
  EXPECT_EQ(mapped(R"("email":"a@example.org","email_verified":"true")", ""), "a@example.org");
  EXPECT_EQ(mapped(R"("email":"a@example.org","email_verified":"false")", ""), "unverified_email");
  EXPECT_EQ(mapped(R"("email":"a@example.org")", ""), "unverified_email");
  EXPECT_EQ(mapped(R"("email":"a@example.org")", "", {.allow_unverified_email = true}), "a@example.org");
}

TEST(Profile, VerificationAppliesOnlyToTheAddressBesideIt) {
  EXPECT_EQ(mapped(verified_email, R"("email":"a@example.org")"), "a@example.org");
  EXPECT_EQ(mapped(verified_email, R"("email":"b@example.org")"), "unverified_email");
}

TEST(Profile, MissingClaimFallsBackToTheVerifiedAddress) {
  const ClaimMapping mapping{.username = "login"};
  EXPECT_EQ(mapped(R"("login":"old")", R"("login":"new")", mapping), "new");
  EXPECT_EQ(mapped(verified_email, R"("login":"")", mapping), "a@example.org");
  EXPECT_EQ(mapped(R"("email":"a@example.org")", "", mapping), "unverified_email");
}

TEST(Profile, UnusableNamesAreRefused) {
  const ClaimMapping mapping{.username = "login", .username_prefix = "sso/"};
  for (const std::string& name : std::vector<std::string>{R"("")", "null", R"(["a"])", R"("a:b")", R"("a\nb")",
                                                          '"' + std::string(253, 'a') + '"'}) {
    EXPECT_EQ(mapped(R"("login":)" + name, "", mapping), "no_username") << name;
  }
}

TEST(Profile, GroupsOfBothSourcesAreMergedAndPrefixed) {
  EXPECT_EQ(mapped(verified_email + R"(,"roles":"b")", R"("roles":["c",7,"b","",null,{}],"groups":["x"])",
                   {.groups = "roles", .username_prefix = "u/", .groups_prefix = "g/"}),
            "u/a@example.org g/7 g/b g/c");
}

TEST(Profile, UserinfoMustBeAboutTheSubjectOfTheToken) {
  EXPECT_TRUE(read_profile(R"({"sub":"1"})", R"({"sub":"1"})", {}));
  for (const char* userinfo : {R"({"sub":"2"})", "{}", "[]", "a.b.c"}) {
    EXPECT_FALSE(read_profile(R"({"sub":"1"})", userinfo, {})) << userinfo;
  }
  EXPECT_FALSE(read_profile("{}", "", {}));
}

TEST(Github, AccessTokenGoesToTheApiOfTheSiteThatIssuedIt) {
  EXPECT_EQ(github_api_url("https://github.com/login/oauth/access_token"), "https://api.github.com");
  EXPECT_EQ(github_api_url("https://acme.ghe.com/login/oauth/access_token"), "https://api.acme.ghe.com");
  EXPECT_EQ(github_api_url("https://git.example:8443/login/oauth/access_token"), "https://git.example:8443/api/v3");
}

TEST(Client, KeepsTheQueryOfAnEndpoint) {
  EXPECT_EQ(with_query("https://a.example/auth?p=1", {{"scope", "a b"}}), "https://a.example/auth?p=1&scope=a%20b");
}

}  // namespace
}  // namespace hansa::openid::openid_test
