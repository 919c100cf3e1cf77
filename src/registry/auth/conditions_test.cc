#include "registry/auth/conditions.h"

#include <gtest/gtest.h>

namespace hansa::auth::conditions_test {
namespace {

const Identity alice{.user = "alice", .groups = {"Dev"}};

oci::RepositoryName name(std::string_view text) {
  return oci::RepositoryName::parse(text).value();
}

// Grants all actions to alice. The message of each condition is its expression.
Grant grant_if(std::vector<std::string> expressions) {
  Grant grant{.users = {"alice"}, .groups = {}, .actions = {0xFF}};
  for (const auto& text : expressions) grant.conditions.push_back(compile_condition(text, text).value());
  return grant;
}

RepositoryPolicy pattern(std::string text, std::vector<Grant> grants) {
  return {.pattern = std::move(text), .policies = std::move(grants), .default_actions = {}, .anonymous_actions = {}};
}

std::shared_ptr<const ConfiguredPolicy> policy_of(std::vector<RepositoryPolicy> patterns, Grant admin = {}) {
  PolicyOptions options;
  options.repositories = std::move(patterns);
  options.admin = std::move(admin);
  return ConfiguredPolicy::make(std::move(options)).value();
}

std::shared_ptr<const AccessPolicy> only_if(std::vector<std::string> expressions, RequestFacts facts = {}) {
  return for_request(policy_of({pattern("**", {grant_if(std::move(expressions))})}), std::move(facts));
}

TEST(Conditions, SeeTheRequestAndTheCaller) {
  Identity caller = alice;
  caller.claims = std::make_shared<const std::string>(R"({"ref": "main"})");
  const auto policy =
      only_if({"req.time == timestamp('1970-01-01T00:00:01.5Z')", "req.method == 'PUT' && req.userAgent == 'crane'",
               "req.action == 'delete' && req.repository == 'a/b'",
               "[req.reference, req.referenceType, req.tag, req.digest] == ['v1', 'tag', 'v1', '']",
               "req.user == {'username': 'alice', 'groups': ['Dev']}", "!req.auth.anonymous && !req.auth.admin",
               "req.client.ip == '10.0.0.5' && req.client.forwardedFor == ['192.0.2.1']",
               "req.tls.enabled && req.tls.version == '1.3'", "req.claims.ref == 'main'"},
              {.time = io::WallTime(std::chrono::milliseconds(1500)),
               .method = "PUT",
               .user_agent = "crane",
               .references = {"v1"},
               .peer_address = "10.0.0.5",
               .forwarded_for = {"192.0.2.1"},
               .tls_version = "1.3"});
  EXPECT_TRUE(policy->allows(caller, Action::remove, name("a/b")));
  EXPECT_EQ(policy->denial_message(caller, Action::remove, name("a/b")), "");
  EXPECT_FALSE(policy->allows(caller, Action::remove, name("a/c")));
  EXPECT_EQ(policy->denial_message(caller, Action::read, name("a/b")),
            "req.action == 'delete' && req.repository == 'a/b'");
}

TEST(Conditions, FailClosedAndWithoutAMessage) {
  for (const char* expression : {"req.claims.ref != 'main'", "req.claims", "req.client.forwardedFor[0] != ''"}) {
    EXPECT_FALSE(only_if({expression})->allows(alice, Action::read, name("a"))) << expression;
    EXPECT_EQ(only_if({expression})->denial_message(alice, Action::read, name("a")), "") << expression;
  }
  Identity damaged = alice;
  damaged.claims = std::make_shared<const std::string>("{");
  EXPECT_TRUE(only_if({"!has(req.claims.banned)"})->allows(alice, Action::read, name("a")));
  EXPECT_FALSE(only_if({"!has(req.claims.banned)"})->allows(damaged, Action::read, name("a")));
}

TEST(Conditions, MustBeBoolean) {
  for (const char* expression : {"req.tag", "req.user.groups", "size(req.tag)", "'true'"}) {
    EXPECT_FALSE(compile_condition(expression, "")) << expression;
  }
  for (const char* expression : {"req.tls.enabled", "req.claims.?admin.orValue('')", "int(req.tag) > 1"}) {
    EXPECT_TRUE(compile_condition(expression, "")) << expression;
  }
}

TEST(Conditions, GrantNothingWithoutARequestButStillRestrict) {
  const auto policy = policy_of({pattern("**", {grant_if({"true"})})});
  EXPECT_FALSE(policy->allows(alice, Action::read, name("a")));
  EXPECT_FALSE(policy->reads_everything(alice));
  EXPECT_FALSE(policy_of({}, grant_if({"true"}))->is_admin(alice));
  EXPECT_TRUE(only_if({"false"})->detects_collisions(alice, name("a")));
}

TEST(Conditions, AnotherGrantMayStillAllow) {
  const auto policy = for_request(policy_of({pattern("**", {grant_if({"false"}), grant_if({"true"})})}), {});
  EXPECT_TRUE(policy->allows(alice, Action::read, name("a")));
  EXPECT_EQ(policy->denial_message(alice, Action::read, name("a")), "");
}

TEST(Conditions, MustHoldForEveryReference) {
  const auto allows = [](std::vector<std::string> references) {
    const auto policy = only_if({"req.tag != 'prod'"}, {.references = std::move(references)});
    const bool first = policy->allows(alice, Action::create, name("a"));
    EXPECT_EQ(policy->allows(alice, Action::create, name("a")), first);
    return first;
  };
  EXPECT_TRUE(allows({"sha256:1", "a", "b"}));
  EXPECT_FALSE(allows({"sha256:1", "prod", "b"}));
}

TEST(Conditions, GuardTheAdminsActionsAndAdministration) {
  const auto configured = policy_of({}, grant_if({"req.auth.admin && req.tls.enabled"}));
  const auto secure = for_request(configured, {.tls_version = "1.2"});
  EXPECT_TRUE(secure->is_admin(alice) && secure->allows(alice, Action::read, name("a")));
  EXPECT_TRUE(secure->reads_everything(alice));
  const auto plain = for_request(configured, {});
  EXPECT_FALSE(plain->is_admin(alice) || plain->allows(alice, Action::read, name("a")));
  EXPECT_FALSE(plain->reads_everything(alice));
  EXPECT_EQ(plain->denial_message(alice, Action::read, {}), "req.auth.admin && req.tls.enabled");
}

TEST(Conditions, ArePartOfTheCanonicalEncoding) {
  const auto encoded = [](std::vector<std::string> texts) { return policy_of({}, grant_if(texts))->canonical(); };
  EXPECT_EQ(encoded({"true"}), encoded({"true"}));
  EXPECT_NE(encoded({"true"}), encoded({"false"}));
  EXPECT_NE(encoded({"true"}), encoded({}));
}

TEST(ReadSet, EverythingNeedsTheWidestPatternAndEveryOther) {
  const Grant always = grant_if({});
  EXPECT_TRUE(allow_everything()->reads_everything({}));
  EXPECT_TRUE(policy_of({}, always)->reads_everything(alice));
  EXPECT_TRUE(policy_of({pattern("**", {always}), pattern("a/*", {always})})->reads_everything(alice));
  EXPECT_FALSE(policy_of({})->reads_everything(alice));
  EXPECT_FALSE(policy_of({pattern("a/*", {always})})->reads_everything(alice));
  EXPECT_FALSE(policy_of({pattern("**", {always}), pattern("a/*", {})})->reads_everything(alice));
  EXPECT_FALSE(policy_of({pattern("**", {always}), pattern("${username}/*", {})})->reads_everything(alice));
}

TEST(ReadSet, KeysAreEqualOnlyForEqualSets) {
  const Identity bob{.user = "bob", .groups = {}};
  const Identity carol{.user = "carol", .groups = {}};
  const auto teams = policy_of({pattern("a/*", {grant_if({})})});
  EXPECT_NE(teams->read_set_key(alice), teams->read_set_key(bob));
  EXPECT_EQ(teams->read_set_key(bob), teams->read_set_key(carol));
  EXPECT_NE(teams->read_set_key(alice), policy_of({pattern("b/*", {grant_if({})})})->read_set_key(alice));
  RepositoryPolicy own = pattern("${username}/**", {});
  own.default_actions.add(Action::read);
  EXPECT_NE(policy_of({own})->read_set_key(bob), policy_of({own})->read_set_key(carol));
}

TEST(ReadSet, HasAKeyUnlessAConditionReadsTheRepository) {
  const auto key = [](const char* address) {
    const auto policy = policy_of({pattern("a/*", {grant_if({"req.client.ip == '::1'"})})});
    return for_request(policy, {.peer_address = address})->read_set_key(alice);
  };
  EXPECT_NE(key("::1"), key("::2"));
  EXPECT_EQ(key("::2"), key("::3"));
  EXPECT_NE(key("::2"), "");
  EXPECT_EQ(only_if({"req.repository != 'a'"})->read_set_key(alice), "");
  EXPECT_FALSE(only_if({"req.repository != 'a'"})->reads_everything(alice));
}

}  // namespace
}  // namespace hansa::auth::conditions_test
