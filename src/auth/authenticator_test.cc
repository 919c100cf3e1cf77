#include <gtest/gtest.h>
#include <openssl/evp.h>

#include <map>

#include "auth/basic_authenticator.h"
#include "auth/token.h"
#include "io/scope.h"
#include "sim/ports/clock.h"
#include "sim/ports/random.h"
#include "sim/ports/world.h"

namespace hansa::auth {
namespace {

// alice:secret and bob:hunter2 use bcrypt, five:secret5 and six:secret6 use SHA-crypt. mallory uses MD5 and is ignored.
constexpr std::string_view kFile =
    "alice:$2y$04$SJI9409nQupzPbMMsBb31.EmEoB8mFS4.93FG99bC9QMhZEXZ6pWG\n"
    "bob:$2y$04$X1H03q.HscZjbCaUbbEffu51gfrvhWF.8UAn.ZkA0dCd7nkp6Htcm\r\n"
    "five:$5$abcdefgh$AVKsPBNtNFkXXKvvkrPMobKUZbm0i7P2XfVbwGW9BS/\n"
    "a line without a colon\n"
    "mallory:$apr1$avbLTEQW$i4NcO8QfsbAgAqZ.Yyyi//\n"
    "six:$6$abcdefgh$xCmU6eXePqd8uT3.jYlk3Fgv/roflqiCi/twHrvHhPTT4qT0rTqu/3ZTFEf6uqFcl7eKyk81ngZEadU/ehEy51\n";

constexpr const char* kAlice = "Basic YWxpY2U6c2VjcmV0";            // alice:secret
constexpr const char* kAliceWrong = "Basic YWxpY2U6d3Jvbmc=";       // alice:wrong
constexpr const char* kUnknownUser = "Basic c3RyYW5nZXI6c2VjcmV0";  // stranger:secret

std::string basic(const std::string& user_and_password) {
  const auto* plain = reinterpret_cast<const unsigned char*>(user_and_password.data());
  std::string text(2 * user_and_password.size() + 8, '\0');
  const int length =
      EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()), plain, static_cast<int>(user_and_password.size()));
  return "Basic " + text.substr(0, static_cast<std::size_t>(length));
}

AuthSettings with_users() {
  AuthSettings settings;
  settings.users = Htpasswd::parse(kFile);
  return settings;
}

std::shared_ptr<const ConfiguredPolicy> policy(bool anonymous, bool named) {
  PolicyOptions options;
  RepositoryPolicy all{.pattern = "**", .policies = {}, .default_actions = {}, .anonymous_actions = {}};
  if (anonymous) all.anonymous_actions.add(Action::read);
  if (named) all.default_actions.add(Action::read);
  options.repositories = {all};
  options.groups = {{"dev", {"alice"}}};
  return *ConfiguredPolicy::make(options);
}

class Authentication : public testing::Test {
 protected:
  sim::World world;
  sim::SimExecutor executor{world, "node"};
  sim::SimClock clock{world, "node"};
  sim::SimRandom random{7};

  Result<Access> ask(BasicAuthenticator& authenticator, Credentials credentials) {
    return sim::run(world, executor, authenticator.authenticate(std::move(credentials)));
  }
  Result<Access> ask(BasicAuthenticator& authenticator, const char* field) {
    return ask(authenticator, Credentials{.authorization = field, .certificate_name = {}, .user_agent = {}});
  }
  static std::string name_of(const Result<Access>& access) {
    return access ? "user:" + access->identity().user : std::string(to_string(access.error().code));
  }
};

TEST(Htpasswd, AcceptsOnlyBcryptAndShaCrypt) {
  const Htpasswd file = Htpasswd::parse(kFile);
  EXPECT_EQ(file.size(), 4U);
  ASSERT_EQ(file.warnings().size(), 1U);
  EXPECT_NE(file.warnings()[0].find("mallory"), std::string::npos);
  EXPECT_EQ(file.warnings()[0].find("apr1"), std::string::npos);
  EXPECT_TRUE(file.verify("alice", "secret", 0));
  EXPECT_TRUE(file.verify("bob", "hunter2", 0));
  EXPECT_TRUE(file.verify("five", "secret5", 0));
  EXPECT_TRUE(file.verify("six", "secret6", 0));
  EXPECT_FALSE(file.verify("alice", "hunter2", 0));
  EXPECT_FALSE(file.verify("mallory", "x", 0));
  EXPECT_FALSE(file.verify("alice", std::string("secret\0tail", 11), 0));
  EXPECT_FALSE(file.verify("alice", "", 0));
  for (std::uint64_t salt = 0; salt < 8; ++salt) EXPECT_FALSE(file.verify("stranger", "secret", salt));
}

TEST(Htpasswd, LastLineWinsAndEmptyFileRejectsAll) {
  const Htpasswd twice = Htpasswd::parse(
      "a:$2y$04$SJI9409nQupzPbMMsBb31.EmEoB8mFS4.93FG99bC9QMhZEXZ6pWG\n"
      "a:$5$abcdefgh$AVKsPBNtNFkXXKvvkrPMobKUZbm0i7P2XfVbwGW9BS/");
  EXPECT_TRUE(twice.verify("a", "secret5", 0));
  EXPECT_FALSE(twice.verify("a", "secret", 0));
  const Htpasswd none = Htpasswd::parse("");
  EXPECT_FALSE(none.warnings().empty());
  EXPECT_FALSE(none.verify("a", "secret", 0));
}

TEST(Htpasswd, InvalidHashLocksUserOutAndTrailingCommentIsIgnored) {
  const std::string hash = "$2y$04$SJI9409nQupzPbMMsBb31.EmEoB8mFS4.93FG99bC9QMhZEXZ6pWG";
  const Htpasswd file =
      Htpasswd::parse("a:" + hash + "\nb:" + hash + " \nc:" + hash + ":the robot\na:!\nd:" + hash + "LOCKED");
  EXPECT_FALSE(file.verify("a", "secret", 0));
  EXPECT_FALSE(file.verify("d", "secret", 0));
  EXPECT_TRUE(file.verify("b", "secret", 0));
  EXPECT_TRUE(file.verify("c", "secret", 0));
}

TEST(Htpasswd, SkipsNonUtf8NamesWithWarning) {
  const std::string hash = ":$2y$04$SJI9409nQupzPbMMsBb31.EmEoB8mFS4.93FG99bC9QMhZEXZ6pWG\n";
  const Htpasswd file = Htpasswd::parse("m\xC3\xBCller" + hash + "m\xFCller" + hash);
  EXPECT_EQ(file.size(), 1U);
  EXPECT_TRUE(file.verify("m\xC3\xBCller", "secret", 0));
  ASSERT_EQ(file.warnings().size(), 1U);
  EXPECT_TRUE(file.warnings()[0].starts_with("line 2: "));
}

TEST(BasicField, IsParsedStrictly) {
  const auto good = parse_basic("bAsIc  YWxpY2U6c2VjOnJldA==");  // alice:sec:ret, the scheme in any case
  ASSERT_TRUE(good);
  EXPECT_EQ(good->user, "alice");
  EXPECT_EQ(good->password, "sec:ret");
  EXPECT_EQ(parse_basic("Basic bcO8bGxlcjpzZWNyZXQ=")->user, "m\xC3\xBCller");
  EXPECT_FALSE(parse_basic("Basic bfxsbGVyOnNlY3JldA=="));  // the same name in Latin-1
  const std::string limit(max_authorization, 'A');
  for (const std::string& field : {std::string("Bearer abc"), std::string("Basic"), std::string("Basic !!!!"),
                                   std::string("Basic YWxpY2U="), std::string("Basic A"), "Basic " + limit}) {
    const auto refused = parse_basic(field);
    ASSERT_FALSE(refused) << field;
    EXPECT_EQ(refused.error().code, ErrorCode::unauthenticated);
  }
  EXPECT_EQ(quoted("my \"realm\"\n"), "\"my \\\"realm\\\" \"");
}

TEST_F(Authentication, CachesOnlyCorrectPasswordsForLimitedTime) {
  BasicAuthenticator authenticator(clock, random, with_users());
  EXPECT_TRUE(authenticator.enabled());
  EXPECT_EQ(authenticator.challenge(), "Basic realm=\"Authorization Required\"");
  EXPECT_EQ(name_of(ask(authenticator, kAlice)), "user:alice");
  EXPECT_EQ(name_of(ask(authenticator, kAlice)), "user:alice");
  EXPECT_EQ(authenticator.hashes_computed(), 1U);
  EXPECT_EQ(name_of(ask(authenticator, kAliceWrong)), "unauthenticated");
  EXPECT_EQ(name_of(ask(authenticator, kAliceWrong)), "unauthenticated");
  EXPECT_EQ(authenticator.hashes_computed(), 3U);
  world.run_for(password_cache_ttl);
  EXPECT_EQ(name_of(ask(authenticator, kAlice)), "user:alice");
  EXPECT_EQ(authenticator.hashes_computed(), 4U);
}

TEST_F(Authentication, UnknownUserAlsoCostsOneHash) {
  BasicAuthenticator authenticator(clock, random, with_users());
  EXPECT_EQ(name_of(ask(authenticator, kUnknownUser)), "unauthenticated");
  EXPECT_EQ(authenticator.hashes_computed(), 1U);
}

TEST_F(Authentication, ReloadClearsPasswordCache) {
  BasicAuthenticator authenticator(clock, random, with_users());
  EXPECT_EQ(name_of(ask(authenticator, kAlice)), "user:alice");
  AuthSettings without_alice;
  without_alice.users = Htpasswd::parse("bob:$2y$04$X1H03q.HscZjbCaUbbEffu51gfrvhWF.8UAn.ZkA0dCd7nkp6Htcm\n");
  authenticator.replace(without_alice);
  EXPECT_EQ(name_of(ask(authenticator, kAlice)), "unauthenticated");
}

TEST_F(Authentication, AnonymousAccessRequiresPolicyOrDisabledAuthentication) {
  Credentials none;
  Credentials empty{.authorization = "Basic Og==", .certificate_name = {}, .user_agent = {}};
  AuthSettings settings;
  BasicAuthenticator open(clock, random, settings);
  EXPECT_FALSE(open.enabled());
  EXPECT_EQ(name_of(ask(open, none)), "user:");
  EXPECT_EQ(name_of(ask(open, kAliceWrong)), "user:");  // With authentication disabled, credentials are ignored.
  BasicAuthenticator closed(clock, random, with_users());
  EXPECT_EQ(name_of(ask(closed, none)), "unauthenticated");
  EXPECT_EQ(name_of(ask(closed, empty)), "unauthenticated");
  settings = with_users();
  settings.policy = policy(true, true);
  BasicAuthenticator mixed(clock, random, settings);
  EXPECT_EQ(name_of(ask(mixed, none)), "user:");
  EXPECT_EQ(name_of(ask(mixed, empty)), "user:");
  EXPECT_EQ(name_of(ask(mixed, kAliceWrong)), "unauthenticated");  // Wrong credentials are never anonymous.
  settings.policy = policy(false, true);
  BasicAuthenticator named(clock, random, settings);
  EXPECT_EQ(name_of(ask(named, none)), "unauthenticated");
}

TEST_F(Authentication, AnonymousMetricsGrantNoOtherAccess) {
  PolicyOptions options;
  options.metrics_anonymous = true;
  AuthSettings settings = with_users();
  settings.policy = *ConfiguredPolicy::make(options);
  BasicAuthenticator authenticator(clock, random, settings);
  EXPECT_EQ(name_of(ask(authenticator, Credentials{})), "unauthenticated");
  EXPECT_EQ(name_of(ask(authenticator, Credentials{.metrics = true})), "user:");
}

TEST_F(Authentication, DockerPingIsRejectedUnderMixedPolicy) {
  Credentials ping{.authorization = {}, .certificate_name = {}, .user_agent = "docker/24.0.5 go/go1.20", .ping = true};
  AuthSettings settings = with_users();
  settings.policy = policy(true, true);
  BasicAuthenticator mixed(clock, random, settings);
  EXPECT_EQ(name_of(ask(mixed, ping)), "unauthenticated");
  ping.ping = false;
  EXPECT_EQ(name_of(ask(mixed, ping)), "user:");
  for (const char* agent : {"Helm/3.14.0", "oras/1.1.0", "regclient/regctl"}) {
    ping = {.authorization = {}, .certificate_name = {}, .user_agent = agent, .ping = true};
    EXPECT_EQ(name_of(ask(mixed, ping)), "unauthenticated") << agent;
  }
  for (const char* agent : {"skopeo/1.9", "kube-probe/1.30", "harbor-registry-client"}) {
    ping = {.authorization = {}, .certificate_name = {}, .user_agent = agent, .ping = true};
    EXPECT_EQ(name_of(ask(mixed, ping)), "user:") << agent;
  }
}

TEST_F(Authentication, DockerGetsTokenWithOrWithoutLogin) {
  AuthSettings settings = with_users();
  settings.policy = policy(true, true);
  BasicAuthenticator mixed(clock, random, settings);
  const auto docker = [](std::optional<std::string> field) {
    return Credentials{.authorization = std::move(field), .user_agent = "docker/24.0.5 go/go1.20", .ping = true};
  };
  const auto with_token = [&](const char* login) { return docker("Bearer " + mixed.token(login).value()); };
  EXPECT_TRUE(mixed.wants_token(docker({})));
  EXPECT_EQ(name_of(ask(mixed, with_token(""))), "user:");
  EXPECT_EQ(name_of(ask(mixed, with_token(kAlice))), "user:alice");
  EXPECT_EQ(name_of(ask(mixed, docker("Bearer nonsense"))), "unauthenticated");
  EXPECT_TRUE(mixed.wants_token(docker("Bearer nonsense")));
  EXPECT_FALSE(mixed.token(*with_token(kAlice).authorization)) << "a token must not be exchangeable for another";
  // Other clients and requests still get the Basic challenge.
  EXPECT_FALSE(mixed.wants_token(docker(kAliceWrong)));
  EXPECT_FALSE(mixed.wants_token({.user_agent = "skopeo/1.9", .ping = true}));
  EXPECT_FALSE(mixed.wants_token({.user_agent = "docker/24.0.5 go/go1.20"}));
  settings.policy = policy(false, true);
  EXPECT_FALSE(BasicAuthenticator(clock, random, settings).wants_token(docker({})));
  EXPECT_FALSE(BasicAuthenticator(clock, random, with_users()).wants_token(docker({})));
}

TEST_F(Authentication, TokenIsValidOnNodesWithSameSecretUntilPasswordChanges) {
  AuthSettings settings = with_users();
  BasicAuthenticator one(clock, random, settings, "the cluster's");
  // The same password, hashed with another salt.
  settings.users = Htpasswd::parse("alice:$2y$04$p6T7xBs1DnVm/XqOZFjckewdpxUJOtOOt/kd9vlsMx8PA16dNbkCy\n");
  BasicAuthenticator other(clock, random, settings, "the cluster's");
  BasicAuthenticator stranger(clock, random, settings);
  const std::string field = "Bearer " + one.token(kAlice).value();
  EXPECT_EQ(name_of(ask(one, field.c_str())), "user:alice");
  EXPECT_EQ(name_of(ask(other, field.c_str())), "user:alice");
  EXPECT_EQ(name_of(ask(stranger, field.c_str())), "unauthenticated");
  settings.users = Htpasswd::parse("alice:$5$abcdefgh$AVKsPBNtNFkXXKvvkrPMobKUZbm0i7P2XfVbwGW9BS/\n");
  other.replace(settings);
  EXPECT_EQ(name_of(ask(other, field.c_str())), "unauthenticated");
  world.run_for(token_lifetime + token_leeway + std::chrono::seconds(1));
  EXPECT_EQ(name_of(ask(one, field.c_str())), "unauthenticated");
}

TEST_F(Authentication, RejectsMultipleAuthorizationFields) {
  BasicAuthenticator authenticator(clock, random, with_users());
  Credentials twice{.authorization = kAlice, .several = true, .certificate_name = {}, .user_agent = {}};
  EXPECT_EQ(name_of(ask(authenticator, twice)), "unauthenticated");
}

TEST_F(Authentication, ClientCertificateIdentifiesUser) {
  AuthSettings settings;
  settings.client_certificates = true;
  settings.policy = policy(false, true);
  BasicAuthenticator authenticator(clock, random, settings);
  const auto access =
      ask(authenticator, Credentials{.authorization = {}, .certificate_name = "alice", .user_agent = {}});
  ASSERT_EQ(name_of(access), "user:alice");
  EXPECT_EQ(access->identity().groups, std::vector<std::string>{"dev"});
  EXPECT_EQ(name_of(ask(authenticator, Credentials{})), "unauthenticated");
}

TEST_F(Authentication, RejectionWaitsForFailDelay) {
  AuthSettings settings = with_users();
  settings.fail_delay = std::chrono::seconds(3);
  BasicAuthenticator authenticator(clock, random, settings);
  const auto start = world.now();
  EXPECT_EQ(name_of(ask(authenticator, kAlice)), "user:alice");
  EXPECT_LT(world.now() - start, std::chrono::seconds(1));
  EXPECT_EQ(name_of(ask(authenticator, kAliceWrong)), "unauthenticated");
  EXPECT_GE(world.now() - start, std::chrono::seconds(3));
}

TEST_F(Authentication, GuessingClientDoesNotBlockOtherLogins) {
  BasicAuthenticator authenticator(clock, random, with_users());
  std::map<std::string, std::size_t> seen;
  {
    io::TaskScope scope(executor);
    auto from = [&](std::string client, std::string field) -> io::Task<void> {
      const auto access = co_await authenticator.authenticate(
          {.authorization = std::move(field), .certificate_name = {}, .user_agent = {}, .client = client});
      ++seen[client + " " + name_of(access)];
    };
    for (std::size_t i = 0; i < max_password_checks; ++i) {
      scope.spawn("guess", from("guesser", basic("alice:" + std::to_string(i))));
    }
    scope.spawn("login", from("other", kAlice));
    ASSERT_TRUE(world.run_until([&] { return scope.running() == 0; }));
  }
  EXPECT_EQ(seen["guesser unauthenticated"], max_password_checks_per_client);
  EXPECT_EQ(seen["guesser too_many"], max_password_checks - max_password_checks_per_client);
  EXPECT_EQ(seen["other user:alice"], 1U);
  EXPECT_EQ(name_of(ask(authenticator, {.authorization = kAliceWrong, .client = "guesser"})), "unauthenticated");
}

TEST_F(Authentication, ConcurrentIdenticalLoginsShareOneHash) {
  BasicAuthenticator authenticator(clock, random, with_users());
  std::map<std::string, std::size_t> seen;
  {
    io::TaskScope staying(executor);
    io::TaskScope leaving(executor);
    auto log_in = [&](const char* field) -> io::Task<void> {
      const auto access = co_await authenticator.authenticate(
          {.authorization = field, .certificate_name = {}, .user_agent = {}, .client = "one address"});
      ++seen[name_of(access)];
    };
    auto leave = [&]() -> io::Task<void> {
      leaving.cancel();
      co_return;
    };
    // The first request computes the hash. Cancelling it must not affect the others.
    leaving.spawn("first", log_in(kAlice));
    leaving.spawn("second", log_in(kAlice));
    for (std::size_t i = 0; i < 2 * max_password_checks; ++i) staying.spawn("login", log_in(kAlice));
    staying.spawn("leave", leave());
    ASSERT_TRUE(world.run_until([&] { return staying.running() + leaving.running() == 0; }));
    EXPECT_EQ(seen["user:alice"], 2 * max_password_checks + 1);
    EXPECT_EQ(seen["cancelled"], 1U);
    EXPECT_EQ(authenticator.hashes_computed(), 1U);
    // Concurrent checks of a wrong password also share a hash, but the result is not cached.
    for (int i = 0; i < 3; ++i) staying.spawn("guess", log_in(kAliceWrong));
    ASSERT_TRUE(world.run_until([&] { return staying.running() == 0; }));
  }
  EXPECT_EQ(seen["unauthenticated"], 3U);
  EXPECT_EQ(authenticator.hashes_computed(), 2U);
  EXPECT_EQ(name_of(ask(authenticator, kAliceWrong)), "unauthenticated");
  EXPECT_EQ(authenticator.hashes_computed(), 3U);
}

TEST_F(Authentication, MetricsRequireLoginUnlessPolicySpecifiesReaders) {
  BasicAuthenticator open(clock, random, {});
  EXPECT_TRUE(open.may_read_metrics({}));
  BasicAuthenticator closed(clock, random, with_users());
  EXPECT_FALSE(closed.may_read_metrics({}));
  EXPECT_TRUE(closed.may_read_metrics({.user = "alice", .groups = {}}));
  AuthSettings settings = with_users();
  settings.policy = policy(true, true);
  BasicAuthenticator listed(clock, random, settings);
  EXPECT_FALSE(listed.may_read_metrics({.user = "alice", .groups = {}}));
}

}  // namespace
}  // namespace hansa::auth
