#include "registry/auth/token.h"

#include <gtest/gtest.h>

#include "registry/auth/testing/chain_fixture.h"
#include "registry/auth/token_scope.h"

namespace hansa::auth::testing::token_test {
namespace {

const SigningKey first_key{.id = "k1", .secret = "first"};
const io::WallTime noon{std::chrono::sys_days(std::chrono::year(2026) / 11 / 25)};

TEST(TokenFormat, KeepsClaimsWhileItIsValid) {
  const Identity bob{.user = "3:b.b", .groups = {"cn=a,dc=b", ""}, .method = Method::ldap};
  const std::string token = sign_token({.identity = bob, .scope = "s", .issued = noon}, first_key);
  EXPECT_EQ(key_id_of_token(token).value(), "k1");
  const auto last = noon + token_lifetime + token_leeway;
  const TokenClaims claims = verify_token(token, first_key, last).value();
  EXPECT_EQ(claims.identity.user, bob.user);
  EXPECT_EQ(claims.identity.groups, bob.groups);
  EXPECT_EQ(claims.scope, "s");
  EXPECT_FALSE(verify_token(token, first_key, last + std::chrono::seconds(1)));
  EXPECT_FALSE(verify_token(token, first_key, noon - token_leeway - std::chrono::seconds(1)));
}

TEST(TokenFormat, TokenOfAWorkloadKeepsItsClaimsAndEndsWithoutLeeway) {
  Identity job{.user = "job", .groups = {}, .method = Method::workload};
  job.claims = std::make_shared<const std::string>(R"({"ref":"main"})");
  const std::string token = sign_token({.identity = job, .issued = noon, .lifetime = max_exchange_lifetime}, first_key);
  EXPECT_EQ(*verify_token(token, first_key, noon + max_exchange_lifetime).value().identity.claims, *job.claims);
  EXPECT_FALSE(verify_token(token, first_key, noon + max_exchange_lifetime + std::chrono::milliseconds(1)));
}

TEST(TokenFormat, RejectsModifiedOrTruncatedTokenAndWrongKey) {
  const std::string good = sign_token({.identity = {}, .issued = noon}, first_key);
  ASSERT_TRUE(verify_token(good, first_key, noon));
  for (std::size_t i = 0; i < good.size(); ++i) {
    std::string bad = good;
    bad[i] = bad[i] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(verify_token(bad, first_key, noon)) << i;
    EXPECT_FALSE(verify_token(good.substr(0, i), first_key, noon)) << i;
  }
  EXPECT_FALSE(verify_token(good, {.id = "k1", .secret = "second"}, noon));
}

TEST(TokenScopes, KeepOnlyWhatTheGrammarKnows) {
  TokenScope scope;
  scope.add("repository:b:push,fly repository(plugin):a:* repository:UPPER:pull repository:c: other:d:pull");
  scope.add("registry:catalog:* repository:b:pull repository:*:pull");
  EXPECT_EQ(scope.text(), "registry:catalog:* repository:a:pull,push,delete repository:b:pull,push");
}

class OwnTokenTest : public ChainFixture {
 protected:
  OwnTokenTest() {
    settings.policy = make_policy(true);
    settings.signing_keys = std::make_shared<FixedSigningKey>(first_key);
    apply();
  }
  Result<IssuedToken> issue(const Admission& caller, std::string scope) {
    return sim::run(world, executor, chain.issue_token(caller, {std::move(scope)}));
  }
  Credentials token_for(const Credentials& login, std::string scope = "repository:a:*") {
    return {.authorization = "Bearer " + issue(admit(login).value(), std::move(scope)).value().token};
  }
};

TEST_F(OwnTokenTest, AllowsWhatBothItsScopeAndThePolicyAllow) {
  Credentials token = token_for(basic("alice:secret"), "repository:a:pull,push repository:b:delete");
  EXPECT_TRUE(may(token, repository("a", Action::create)));
  EXPECT_TRUE(may(token, repository("b", Action::remove)));
  EXPECT_FALSE(may(token, repository("a", Action::update)));  // The policy denies it.
  EXPECT_FALSE(may(token, repository("a", Action::remove)));
  EXPECT_FALSE(may(token, repository("c")));
  token.target = repository("c");
  EXPECT_TRUE(admit(token).value().needs_wider_token);
  token.target = repository("a", Action::create);
  const Admission admission = admit(token).value();
  EXPECT_FALSE(admission.needs_wider_token);
  EXPECT_FALSE(admission.privileges.account || admission.privileges.admin || admission.privileges.status);
  EXPECT_FALSE(issue(admission, "")) << "a token must not be exchangeable for another";
}

TEST_F(OwnTokenTest, CatalogScopeListsRepositoriesButDoesNotOpenThem) {
  Credentials listing = token_for(basic("alice:secret"), "registry:catalog:*");
  EXPECT_FALSE(may(listing, repository("a")));
  listing.target.kind = Resource::Kind::catalog;
  const Access access = admit(listing).value().access;
  EXPECT_TRUE(access.may_list_catalog() && access.may(Action::read, *oci::RepositoryName::parse("a")));
  Credentials other = token_for(basic("alice:secret"));
  other.target.kind = Resource::Kind::catalog;
  EXPECT_FALSE(admit(other).value().access.may_list_catalog());
}

TEST_F(OwnTokenTest, AnonymousTokenPassesThePingOnlyWhileThePolicyAdmitsAnonymousCallers) {
  Credentials token = token_for({});
  token.target.kind = Resource::Kind::ping;
  token.user_agent = "docker/24";
  EXPECT_EQ(ask(token), "anonymous:");
  settings.policy = make_policy(false);
  apply();
  EXPECT_EQ(ask(token), "unauthenticated");
}

TEST_F(OwnTokenTest, EndsWithItsHtpasswdEntryOrItsSigningKey) {
  const Credentials token = token_for(basic("alice:secret"));
  const AuthSettings original = settings;
  world.run_for(std::chrono::seconds(1));
  for (const char* file : {"alice:$5$abcdefgh$AVKsPBNtNFkXXKvvkrPMobKUZbm0i7P2XfVbwGW9BS/", ""}) {
    settings.users = Htpasswd::parse(file);
    apply();
    EXPECT_EQ(ask(token), "unauthenticated") << file;
  }
  settings = original;
  apply();
  EXPECT_EQ(ask(token), "htpasswd:alice");
  settings.signing_keys = std::make_shared<FixedSigningKey>(SigningKey{.id = "k2", .secret = first_key.secret});
  apply();
  EXPECT_EQ(ask(token), "unauthenticated");
}

TEST_F(OwnTokenTest, IsNotIssuedForAPasswordThatChangedDuringTheCheck) {
  const Admission checked = admit(basic("alice:secret")).value();
  settings.users = Htpasswd::parse("alice:$5$abcdefgh$AVKsPBNtNFkXXKvvkrPMobKUZbm0i7P2XfVbwGW9BS/");
  apply();
  EXPECT_FALSE(issue(checked, ""));
}

TEST_F(OwnTokenTest, IsValidOnANodeThatHashedThePasswordWithAnotherSalt) {
  settings.users = Htpasswd::parse("alice:$2y$04$p6T7xBs1DnVm/XqOZFjckewdpxUJOtOOt/kd9vlsMx8PA16dNbkCy\n");
  Chain other(clock, random, log, Audit(), settings);
  world.run_for(std::chrono::seconds(1));
  const Credentials token = token_for(basic("alice:secret"));
  world.run_for(std::chrono::seconds(1));
  other.replace(settings);  // A reload that leaves the entry as it is.
  EXPECT_EQ(outcome_of(sim::run(world, executor, other.authenticate(token))), "htpasswd:alice");
}

TEST_F(OwnTokenTest, EndsWithItsSessionOrKeyAndKeepsTheKeysRestriction) {
  auto scope = std::make_shared<TokenScope>();
  scope->add("repository:a:pull");
  Login key = login_of("bob", Method::api_key);
  key.rights = Rights::narrowed;
  key.policy = scope;
  auto records = std::make_shared<ScriptedMethod>(key);
  settings.sessions = records;
  settings.resolver = records;
  apply();
  const Credentials token = token_for({.cookies = "session=1"});
  EXPECT_TRUE(may(token, repository("a")));
  EXPECT_FALSE(may(token, repository("a", Action::create)));
  records->answer = std::nullopt;
  EXPECT_EQ(ask(token), "unauthenticated");
}

TEST_F(OwnTokenTest, CarriesTheDirectorysGroupsThatThePolicyUses) {
  auto directory = std::make_shared<ScriptedVerifier>();
  directory->groups.assign(max_token / 10, "cn=unused,ou=groups");
  directory->groups.emplace_back("dev");
  settings.verifiers = {directory};
  apply();
  EXPECT_TRUE(may(token_for(basic("bob:right")), repository("a", Action::remove)));
}

}  // namespace
}  // namespace hansa::auth::testing::token_test
