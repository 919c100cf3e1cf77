#include "registry/auth/chain.h"

#include <gtest/gtest.h>

#include "registry/auth/certificate_method.h"
#include "registry/auth/cookie.h"
#include "registry/auth/testing/chain_fixture.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth::testing::chain_test {
namespace {

using ChainTest = ChainFixture;

Credentials ping_by(std::string user_agent) {
  return {.target = {.kind = Resource::Kind::ping}, .user_agent = std::move(user_agent)};
}

Credentials with_certificate(ClientCertificate certificate) {
  return {.certificate = std::make_shared<ClientCertificate>(std::move(certificate))};
}

TEST_F(ChainTest, FirstKindOfCredentialsDecides) {
  auto sessions = std::make_shared<ScriptedMethod>(login_of("sam", Method::session));
  settings.sessions = sessions;
  settings.certificates = *make_certificate_method({});
  settings.token_methods = {std::make_shared<ScriptedMethod>(std::nullopt),
                            std::make_shared<ScriptedMethod>(login_of("job", Method::workload))};
  settings.policy = make_policy(true);
  apply();
  Credentials all = with_certificate({.common_name = "carol"});
  all.cookies = "session=1";
  all.authorization = "Bearer jwt";
  EXPECT_EQ(ask(all), "workload:job");
  all.authorization = basic("alice:secret").authorization;
  EXPECT_EQ(ask(all), "htpasswd:alice");
  all.authorization = basic("alice:wrong").authorization;
  EXPECT_EQ(ask(all), "unauthenticated");
  all.authorization.reset();
  EXPECT_EQ(ask(all), "session:sam");
  sessions->answer = make_error(ErrorCode::unavailable, "no quorum");
  EXPECT_EQ(ask(all), "unavailable");
  sessions->answer = std::nullopt;
  EXPECT_EQ(ask(all), "certificate:carol");
  all.certificate = nullptr;
  EXPECT_EQ(ask(all), "anonymous:");
}

TEST_F(ChainTest, AnonymousAccessRequiresPolicyOrDisabledAuthentication) {
  EXPECT_EQ(ask({}), "unauthenticated");
  EXPECT_EQ(ask(basic(":")), "unauthenticated");
  settings.policy = make_policy(false);
  apply();
  EXPECT_EQ(ask({}), "unauthenticated");
  settings.policy = make_policy(true);
  apply();
  EXPECT_EQ(ask({}), "anonymous:");
  EXPECT_EQ(ask(basic(":")), "anonymous:");
  chain.replace({});
  EXPECT_FALSE(chain.enabled());
  EXPECT_EQ(ask(basic("alice:wrong")), "anonymous:");
}

TEST_F(ChainTest, WrongCredentialsGetOneMessageAfterTheFailDelayAndAreNeverAnonymous) {
  settings.policy = make_policy(true);
  settings.fail_delay = std::chrono::seconds(3);
  apply();
  const auto first = world.now();
  EXPECT_EQ(ask(basic("alice:secret")), "htpasswd:alice");
  EXPECT_LT(world.now() - first, settings.fail_delay);
  Credentials twice = basic("alice:secret");
  twice.several = true;
  for (const Credentials& wrong : {basic("alice:wrong"), basic("alice:"), basic("stranger:secret"), basic("no colon"),
                                   Credentials{"Bearer abc"}, Credentials{"Digest abc"}, twice}) {
    const auto start = world.now();
    const auto refused = admit(wrong);
    ASSERT_EQ(outcome_of(refused), "unauthenticated") << *wrong.authorization;
    EXPECT_EQ(refused.error().message, "the credentials are wrong or no longer valid");
    EXPECT_GE(world.now() - start, settings.fail_delay);
  }
}

TEST_F(ChainTest, AnonymousMetricsGrantNoOtherAccess) {
  PolicyOptions options;
  options.metrics_anonymous = true;
  settings.policy = make_policy(false, options);
  apply();
  EXPECT_EQ(ask({}), "unauthenticated");
  const auto scraper = admit({.target = {.kind = Resource::Kind::metrics}});
  ASSERT_TRUE(scraper);
  EXPECT_TRUE(scraper->privileges.metrics);
  EXPECT_FALSE(scraper->privileges.status);
}

TEST_F(ChainTest, OnlyClientsThatLogInByPingAreChallengedUnderMixedPolicy) {
  settings.policy = make_policy(true);
  apply();
  for (const char* agent : {"docker/24.0.5 go/go1.20", "Helm/3.14.0", "oras/1.1.0", "regclient/regctl"}) {
    EXPECT_EQ(ask(ping_by(agent)), "unauthenticated") << agent;
    EXPECT_EQ(ask({.user_agent = agent}), "anonymous:") << agent;
  }
  for (const char* agent : {"skopeo/1.9", "kube-probe/1.30"}) EXPECT_EQ(ask(ping_by(agent)), "anonymous:") << agent;
}

TEST_F(ChainTest, OwnTokensAreOfferedOnlyWhereBasicWouldBlockAnonymousPulls) {
  const std::string by_password = R"(Basic realm="Authorization Required")";
  const std::string by_token = R"(Bearer realm="https://hub/token",service="hub")";
  const auto challenge = [this](const Credentials& sent) { return chain.challenge(sent, Refusal::credentials); };
  settings.policy = make_policy(true);
  apply();
  EXPECT_EQ(challenge(ping_by("docker/24")), by_password);
  settings.own_token_service = TokenService{.realm = "https://hub/token", .service = "hub"};
  apply();
  EXPECT_EQ(challenge(ping_by("docker/24")), by_token);
  EXPECT_EQ(challenge(ping_by("skopeo/1.9")), by_password);
  EXPECT_EQ(challenge(basic("alice:wrong")), by_password);
  const Credentials push{.authorization = "Bearer old", .target = repository("a/b", Action::create)};
  EXPECT_EQ(challenge(push), by_token + R"(,scope="repository:a/b:pull,push",error="invalid_token")");
  EXPECT_EQ(chain.challenge(push, Refusal::permission), by_token + R"(,scope="repository:a/b:pull,push")");
  settings.policy = make_policy(false);
  apply();
  EXPECT_EQ(challenge(ping_by("docker/24")), by_password);
}

TEST_F(ChainTest, ConfiguredTokenServiceIsInEveryChallenge) {
  settings.token_service = TokenService{.realm = "https://auth", .service = "hub"};
  settings.policy = make_policy(true);
  apply();
  const std::string start = R"(Bearer realm="https://auth",service="hub")";
  EXPECT_EQ(ask(ping_by("skopeo/1.9")), "unauthenticated");
  EXPECT_EQ(chain.challenge(ping_by("skopeo/1.9"), Refusal::credentials), start);
  EXPECT_EQ(chain.challenge({.target = repository("a", Action::remove)}, Refusal::scope),
            start + R"(,scope="repository:a:delete",error="insufficient_scope")");
}

TEST_F(ChainTest, OnlyAPasswordFromTheWebInterfaceStartsASession) {
  auto keys = std::make_shared<ScriptedVerifier>();
  keys->method = Method::api_key;
  keys->password = "zak_1";
  settings.verifiers = {keys};
  settings.sessions = std::make_shared<ScriptedMethod>(std::nullopt);
  apply();
  const auto cookies = [this](Credentials credentials, bool from_ui) {
    credentials.from_ui = from_ui;
    credentials.target.kind = Resource::Kind::ping;
    return admit(credentials).value().set_cookies;
  };
  EXPECT_EQ(cookies(basic("alice:secret"), true), std::vector<std::string>{"session=of-alice"});
  EXPECT_TRUE(cookies(basic("alice:secret"), false).empty());
  EXPECT_TRUE(cookies(basic("alice:zak_1"), true).empty());
  Credentials poll = basic("alice:secret");
  poll.from_ui = true;
  poll.target = {};
  EXPECT_TRUE(admit(poll).value().set_cookies.empty());
}

TEST_F(ChainTest, MethodNarrowsOrReplacesThePolicy) {
  auto scope = std::make_shared<TokenScope>();
  scope->add("repository:a:*");
  Login login = login_of("bob", Method::bearer);
  login.policy = scope;
  login.rights = Rights::narrowed;
  auto method = std::make_shared<ScriptedMethod>(login);
  settings.token_methods = {method};
  settings.policy = make_policy(false);
  apply();
  const Credentials sent{.authorization = "Bearer x"};
  EXPECT_TRUE(may(sent, repository("a")));
  EXPECT_FALSE(may(sent, repository("b")));
  EXPECT_FALSE(may(sent, repository("a", Action::remove)));
  login.rights = Rights::replaced;
  method->answer = login;
  EXPECT_TRUE(may(sent, repository("a", Action::remove)));
  EXPECT_FALSE(may(sent, repository("b")));
  // A token server's subject is not the local user of the same name.
  login.identity.user = "alice";
  method->answer = login;
  const Admission namesake = admit(sent).value();
  EXPECT_TRUE(namesake.access.identity().groups.empty());
  EXPECT_FALSE(namesake.privileges.account || namesake.privileges.admin || namesake.privileges.status);
}

TEST_F(ChainTest, PrivilegesFollowTheConfiguration) {
  const auto privileges = [this](const Credentials& credentials) {
    const Privileges has = admit(credentials).value().privileges;
    return std::string(has.metrics ? "metrics " : "") + (has.status ? "status " : "") + (has.admin ? "admin" : "");
  };
  EXPECT_EQ(privileges(basic("alice:secret")), "metrics status ");
  PolicyOptions options;
  options.metrics_users = {"watcher"};
  settings.policy = make_policy(true, options);
  settings.verifiers = {std::make_shared<ScriptedVerifier>()};
  apply();
  EXPECT_EQ(privileges(basic("alice:secret")), "status admin");
  EXPECT_EQ(privileges(basic("watcher:right")), "metrics status ");
  EXPECT_EQ(privileges(basic("bob:right")), "");
  EXPECT_EQ(privileges({}), "");
  chain.replace({});
  EXPECT_EQ(privileges({}), "metrics status ");
}

TEST_F(ChainTest, FirstCertificateAttributeWithAValueNamesTheUser) {
  using enum CertificateAttribute;
  const Credentials sent = with_certificate({.subject = "O=Example",
                                             .uris = {"https://x", "spiffe://example.org/workload/alice"},
                                             .dns_names = {"a.example", "b.example"},
                                             .emails = {"a@example"}});
  const auto name = [&](CertificateSettings mapping) {
    settings.certificates = *make_certificate_method(std::move(mapping));
    apply();
    return ask(sent);
  };
  const std::string workload = "spiffe://example.org/workload/(.*)";
  EXPECT_EQ(name({}), "unauthenticated");
  EXPECT_EQ(name({.attributes = {common_name, subject}}), "certificate:O=Example");
  EXPECT_EQ(name({.attributes = {uri}}), "certificate:https://x");
  EXPECT_EQ(name({.attributes = {uri, email}, .uri_pattern = workload}), "certificate:a@example");
  EXPECT_EQ(name({.attributes = {email, dns_name}, .dns_index = 1, .email_index = 1}), "certificate:b.example");
  settings.policy = make_policy(false);
  EXPECT_EQ(name({.attributes = {uri}, .uri_pattern = workload, .uri_index = 1}), "certificate:alice");
  EXPECT_TRUE(may(sent, repository("a", Action::remove))) << "the configured groups apply";
  EXPECT_FALSE(make_certificate_method({.uri_pattern = "no group"}));
  EXPECT_FALSE(make_certificate_method({.uri_pattern = "("}));
}

TEST(Cookies, AmbiguousCookieIsIgnoredAndValuesCannotAddAttributes) {
  EXPECT_EQ(find_cookie("xsession=1; flag; session=\"a=b\" ;user=u", "session"), "a=b");
  EXPECT_EQ(find_cookie("session=1; session=1", "session"), "1");
  EXPECT_EQ(find_cookie("session=1; session=2", "session"), std::nullopt);
  EXPECT_EQ(format_set_cookie({.name = "user", .value = "a; Domain=x\n", .secure = true}),
            "user=a%3B%20Domain=x%0A; Path=/; Max-Age=0; HttpOnly; Secure; SameSite=Lax");
}

}  // namespace
}  // namespace hansa::auth::testing::chain_test
