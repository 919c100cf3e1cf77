#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "base/crypto/mac.h"
#include "base/io/asio/testing/run_task.h"
#include "base/io/scope.h"
#include "net/cloud/testing/scripted_server.h"
#include "net/cloud/testing/test_ports.h"
#include "net/http/testing/certificates.h"
#include "net/jose/issuer.h"
#include "net/jose/sign.h"
#include "net/jose/testing/signer.h"

namespace hansa::jose::jose_test {
namespace {

using namespace std::chrono_literals;
using crypto::base64url_encode;
using io::testing::must;
using io::testing::outcome;
using nlohmann::json;
using ::testing::HasSubstr;
using testing::jwks;
using testing::Signer;
using ::testing::StartsWith;

const json some_claims = {{"sub", "alice"}};

const Signer& rsa_signer() {
  static const Signer signer("rsa", 2048);
  return signer;
}

std::string verified(const std::string& compact, const std::string& keys) {
  const Result<Token> token = parse_token(compact);
  return token ? outcome(verify_signature(*token, must(parse_keys(keys)))) : outcome(token);
}

TEST(Signature, RefusalSaysThatNotAllKeysWereTried) {
  const Signer signer("a");
  std::string others;
  for (std::size_t i = 1; i < max_keys_tried; ++i) others += Signer("a").pem();
  EXPECT_EQ(verified(signer.sign(some_claims), others + signer.pem()), "ok");
  EXPECT_THAT(verified(signer.sign(some_claims), others + Signer("a").pem() + signer.pem()), HasSubstr("first 8 keys"));
}

TEST(Signature, IsAcceptedOnlyFromTheKeyAndForTheSameText) {
  for (const Signer& signer : {Signer("a"), rsa_signer()}) {
    const std::string token = signer.sign(some_claims);
    EXPECT_EQ(verified(token, signer.pem()), "ok");
    EXPECT_EQ(verified(token, jwks({Signer("b").jwk(), signer.jwk()})), "ok");
    const std::string other = signer.sign({{"sub", "admin"}});
    EXPECT_THAT(verified(other.substr(0, other.rfind('.')) + token.substr(token.rfind('.')), signer.pem()),
                HasSubstr("wrong signature"));
    EXPECT_THAT(verified(token.substr(0, token.rfind('.') + 1), signer.pem()), HasSubstr("wrong signature"));
  }
  EXPECT_THAT(verified(Signer("a").sign(some_claims), jwks({Signer("a").jwk()})), HasSubstr("wrong signature"));
}

TEST(Signature, OfTheExampleInRfc8037IsValid) {
  const KeySet keys =
      must(parse_jwks(R"({"keys":[{"kty":"OKP","crv":"Ed25519","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]})"));
  const auto signature = crypto::base64url_decode(
      "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg");
  const std::string text = "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc";
  EXPECT_TRUE(keys.at(0).verifies(Algorithm::eddsa, text, signature.value()));
  EXPECT_FALSE(keys.at(0).verifies(Algorithm::eddsa, text + "x", signature.value()));
}

TEST(Signature, Ed25519HasTwoNames) {
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"),
                                                                EVP_PKEY_free);
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  PEM_write_bio_PrivateKey(out.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  std::string pem(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), pem.data(), static_cast<int>(pem.size()));
  std::string point(32, '\0');
  std::size_t size = point.size();
  EVP_PKEY_get_raw_public_key(key.get(), reinterpret_cast<unsigned char*>(point.data()), &size);
  for (const char* of_token : {"EdDSA", "Ed25519"}) {
    const std::string token = must(sign_token(of_token, pem, "", some_claims.dump()));
    for (const char* of_key : {"EdDSA", "Ed25519"}) {
      const json jwk = {{"kty", "OKP"}, {"crv", "Ed25519"}, {"alg", of_key}, {"x", base64url_encode(point)}};
      EXPECT_EQ(verified(token, jwks({jwk})), "ok") << of_token << " " << of_key;
    }
  }
}

TEST(Signature, UsesOnlyAlgorithmsThatTheKeyPermits) {
  const Signer& rsa = rsa_signer();
  for (const char* name : {"none", "None", "HS256", "rs256", ""}) {
    const std::string text = base64url_encode(json{{"alg", name}}.dump()) + "." + base64url_encode("{}");
    EXPECT_THAT(verified(text + ".", rsa.pem()), HasSubstr("is not signed with")) << name;
    EXPECT_THAT(verified(text + "." + base64url_encode(crypto::hmac_sha256(rsa.pem(), text)), rsa.pem()),
                HasSubstr("is not signed with"));
  }
  const Signer elliptic;
  for (const char* name : {"RS256", "ES384", "EdDSA", "Ed25519"}) {
    EXPECT_THAT(verified(elliptic.sign(some_claims, {{"alg", name}}), elliptic.pem()), HasSubstr("no known key"));
  }
  json restricted = rsa.jwk();
  restricted["alg"] = "RS256";
  const std::string pss = rsa.sign(some_claims, {{"alg", "PS256"}});
  EXPECT_EQ(verified(pss, jwks({rsa.jwk()})), "ok");
  EXPECT_THAT(verified(pss, jwks({restricted})), HasSubstr("no known key"));
}

TEST(Signature, IgnoresKeysInTheTokenAndRefusesExtensions) {
  const Signer trusted;
  const Signer stranger;
  EXPECT_THAT(verified(stranger.sign(some_claims, {{"jwk", stranger.jwk()}}), trusted.pem()),
              HasSubstr("wrong signature"));
  EXPECT_THAT(verified(trusted.sign(some_claims, {{"crit", {"exp"}}}), trusted.pem()), HasSubstr("extension"));
}

TEST(Token, MustBeWellFormed) {
  const Signer signer;
  const std::string good = signer.sign(some_claims);
  json deep = 1;
  for (int level = 0; level < 40; ++level) deep = json{{"a", deep}};
  for (const std::string& text :
       {std::string(), std::string(".."), good + ".", good + "=", " " + good, signer.sign(json::array()),
        signer.sign({{"exp", "never"}}), signer.sign({{"aud", {1}}}), signer.sign({{"iss", 1}}), signer.sign(deep),
        signer.sign(some_claims, {{"kid", 1}}), signer.sign({{"pad", std::string(max_token_bytes, 'x')}})}) {
    EXPECT_THAT(outcome(parse_token(text)), StartsWith("unauthenticated")) << text.substr(0, 200);
  }
}

TEST(Claims, AreCheckedForIssuerAudienceAndTime) {
  const Signer signer;
  const auto checked = [&signer](const json& changes) {
    json claims = {{"iss", "i"}, {"aud", "a"}, {"exp", 1001}};
    claims.merge_patch(changes);
    return outcome(check_claims(must(parse_token(signer.sign(claims))).claims,
                                {.issuers = {"i"}, .audiences = {"a", "b"}}, numeric_date(1000)));
  };
  EXPECT_EQ(checked({{"aud", {"x", "b"}}, {"nbf", 1060}, {"iat", 1060}}), "ok");
  EXPECT_EQ(checked({{"exp", 1e300}}), "ok");
  EXPECT_THAT(checked({{"iss", "i/"}}), HasSubstr("another issuer"));
  EXPECT_THAT(checked({{"iss", nullptr}}), HasSubstr("another issuer"));
  EXPECT_THAT(checked({{"aud", "ab"}}), HasSubstr("another audience"));
  EXPECT_THAT(checked({{"aud", nullptr}}), HasSubstr("another audience"));
  EXPECT_THAT(checked({{"exp", 1000}}), HasSubstr("has expired"));
  EXPECT_THAT(checked({{"exp", -1e300}}), HasSubstr("has expired"));
  EXPECT_THAT(checked({{"exp", nullptr}}), HasSubstr("no expiry"));
  EXPECT_THAT(checked({{"nbf", 1061}}), HasSubstr("not valid yet"));
  EXPECT_THAT(checked({{"iat", 1061}}), HasSubstr("not valid yet"));
}

TEST(KeySet, SkipsUnusableKeys) {
  const auto changed = [](json key, const json& changes) {
    key.merge_patch(changes);
    return key;
  };
  const json good = Signer("good").jwk();
  const KeySet keys = must(parse_jwks(
      jwks({json{{"kty", "oct"}, {"k", "c2VjcmV0"}}, Signer("short", 1024).jwk(),
            changed(rsa_signer().jwk(), {{"e", "AQ"}}), changed(good, {{"use", "enc"}}),
            changed(good, {{"key_ops", {"encrypt"}}}), changed(good, {{"d", "AQ"}}), changed(good, {{"alg", "HS256"}}),
            changed(good, {{"alg", "ES384"}}), changed(good, {{"y", good["x"]}}), json(7), good})));
  ASSERT_EQ(keys.size(), 1U);
  EXPECT_EQ(keys[0].id, "good");
  EXPECT_THAT(outcome(parse_jwks(jwks(std::vector<json>(max_keys + 1, good)))), StartsWith("too_large"));
  for (const char* text : {"", "{}", R"({"keys":[]})", "secret"}) {
    EXPECT_THAT(outcome(parse_keys(text)), StartsWith("invalid")) << text;
  }
}

TEST(KeySet, TakesOnlyTheFirstCertificateOfAChain) {
  const http::test::Directory directory;
  const auto pem = [&directory](const http::test::Identity& identity) {
    identity.write(directory / "cert.pem", directory / "key.pem");
    std::ifstream file(directory / "cert.pem");
    return std::string(std::istreambuf_iterator<char>(file), {});
  };
  const http::test::Identity authority("authority");
  const std::string leaf = pem(http::test::Identity("tokens", &authority));
  EXPECT_EQ(must(parse_keys(leaf + pem(authority))), must(parse_keys(leaf)));
  EXPECT_EQ(must(parse_keys(Signer().pem() + leaf + Signer().pem())).size(), 3U);
}

TEST(Discovery, RequiresTheSameIssuerAndEncryptedUrls) {
  const auto parsed = [](const std::string& issuer, const std::string& keys) {
    return parse_discovery(json{{"issuer", issuer}, {"jwks_uri", keys}, {"token_endpoint", "http://i/token"}}.dump(),
                           {.issuer = "https://i"});
  };
  EXPECT_EQ(must(parsed("https://i", "https://other/keys")).token_endpoint, "");
  EXPECT_THAT(outcome(parsed("https://i/", "https://i/keys")), HasSubstr("names the issuer"));
  for (const char* keys : {"http://i/keys", "file:///keys", "/keys", ""}) {
    EXPECT_THAT(outcome(parsed("https://i", keys)), HasSubstr("no jwks_uri")) << keys;
  }
}

class IssuerTest : public ::testing::Test {
 protected:
  // Answers one more fetch.
  void publish(const std::vector<json>& keys) {
    server.answer(200, json{{"issuer", server.url()},
                            {"jwks_uri", server.url() + "/keys"},
                            {"id_token_signing_alg_values_supported", {"ES256"}}}
                           .dump());
    server.answer(200, jwks(keys));
  }
  Token token_of(const Signer& signer) const {
    return must(parse_token(signer.sign({{"iss", server.url()}, {"aud", "hansa"}, {"exp", 8e9}})));
  }
  std::string login(const Signer& signer) {
    const Token token = token_of(signer);
    return outcome(ports.run(issuer.verify(token, audiences)));
  }
  std::size_t requests() { return server.requests().size(); }

  const std::vector<std::string> audiences = {"hansa"};
  const Signer old_key{"old"};
  const Signer new_key{"new"};
  cloud::testing::ScriptedServer server;
  cloud::testing::TestPorts ports;
  NullLogger log;
  Issuer issuer{ports.net.client(), ports.clock, log, {.issuer = server.url()}};
};

TEST_F(IssuerTest, AnUnknownKeyCausesAFetchAtALimitedRate) {
  publish({old_key.jwk()});
  EXPECT_EQ(login(old_key), "ok");
  publish({new_key.jwk()});
  ports.clock.advance(demand_interval);
  EXPECT_EQ(login(new_key), "ok");
  const io::MonotonicTime start = ports.clock.monotonic();
  for (int attempt = 0; attempt < 10; ++attempt) EXPECT_THAT(login(old_key), HasSubstr("no known key"));
  // A stalled test machine may let further intervals pass.
  EXPECT_LE(requests(), 5U + static_cast<std::size_t>((ports.clock.monotonic() - start) / demand_interval));
}

TEST_F(IssuerTest, KeysOutlastAnOutageButNotTheirWithdrawal) {
  publish({old_key.jwk()});
  const auto first = must(ports.run(issuer.provider()));
  server.answer(503);
  ports.clock.advance(48h);
  EXPECT_EQ(login(old_key), "ok");
  EXPECT_EQ(requests(), 3U);

  publish({old_key.jwk()});
  ports.clock.advance(issuer_refresh_interval);
  EXPECT_EQ(issuer.fresh_provider(), nullptr);
  EXPECT_EQ(must(ports.run(issuer.provider())), first);

  publish({});
  ports.clock.advance(issuer_refresh_interval);
  EXPECT_THAT(login(old_key), HasSubstr("no known key"));
}

TEST_F(IssuerTest, IsUnavailableUntilTheFirstFetchSucceeds) {
  server.answer(500);
  EXPECT_THAT(login(old_key), ::testing::AllOf(StartsWith("unavailable"), HasSubstr("status 500")));
  server.answer(302, "", "Location: /moved\r\n");
  publish({old_key.jwk(), rsa_signer().jwk()});
  ports.clock.advance(retry_interval);
  EXPECT_EQ(login(old_key), "ok");
  EXPECT_THAT(server.requests().at(2), StartsWith("GET /moved "));
  EXPECT_THAT(login(rsa_signer()), HasSubstr("does not list"));
}

TEST_F(IssuerTest, SendsTheCurrentTokenOfAFileButNotAfterARedirect) {
  const std::string file = ports.write_file("token", "first\n");
  Issuer private_issuer(ports.net.client(), ports.clock, log, {.issuer = server.url(), .token_file = file},
                        &ports.ports().disk);
  publish({old_key.jwk()});
  must(ports.run(private_issuer.provider()));
  EXPECT_THAT(server.requests(), ::testing::Each(HasSubstr("Authorization: Bearer first\r\n")));

  ports.write_file("token", "second");
  server.answer(302, "", "Location: /moved\r\n");
  publish({new_key.jwk()});
  ports.clock.advance(issuer_refresh_interval);
  must(ports.run(private_issuer.provider()));
  EXPECT_THAT(server.requests().at(2), HasSubstr("Authorization: Bearer second\r\n"));
  EXPECT_THAT(server.requests().at(3), ::testing::Not(HasSubstr("Authorization")));
  EXPECT_THAT(server.requests().at(4), HasSubstr("Authorization: Bearer second\r\n"));
}

TEST_F(IssuerTest, KeepsItsTokenFromAnotherOriginThatTheDocumentNames) {
  cloud::testing::ScriptedServer other;
  server.answer(200, json{{"issuer", server.url()}, {"jwks_uri", other.url() + "/keys"}}.dump());
  other.answer(403);
  Issuer private_issuer(ports.net.client(), ports.clock, log,
                        {.issuer = server.url(),
                         .token_file = ports.write_file("token", "secret"),
                         .allowed_hosts = {other.url().substr(other.url().rfind('/') + 1)}},
                        &ports.ports().disk);
  EXPECT_THAT(outcome(ports.run(private_issuer.provider())), HasSubstr("403 to a request without a token"));
  EXPECT_THAT(other.requests().at(0), ::testing::Not(HasSubstr("secret")));
}

TEST(IssuerToken, GoesToAnotherOriginOnlyUnderTheIssuersOwnAuthority) {
  IssuerOptions options{.issuer = "https://kubernetes.default.svc"};
  EXPECT_TRUE(may_receive_token("https://kubernetes.default.svc:443/keys", options));
  EXPECT_FALSE(may_receive_token("https://10.0.0.1:6443/keys", options));
  options.tls.system_authorities = false;
  EXPECT_TRUE(may_receive_token("https://10.0.0.1:6443/keys", options));
  EXPECT_FALSE(may_receive_token("http://10.0.0.1:6443/keys", options));
}

TEST_F(IssuerTest, ACancelledRefreshIsLeftToTheNextCaller) {
  const auto second_is_cancelled = [](int number) -> io::Task<Result<int>> {
    if (number == 2) co_return make_error(ErrorCode::cancelled, "the caller's deadline passed");
    co_return number;
  };
  int fetches = 0;
  RefreshingCache<int> cache(ports.clock, log, "server", 1h, [&] { return second_is_cancelled(++fetches); });
  EXPECT_EQ(*must(ports.run(cache.get())), 1);
  ports.clock.advance(1h);
  EXPECT_THAT(outcome(ports.run(cache.get())), StartsWith("cancelled"));
  EXPECT_EQ(*must(ports.run(cache.get())), 3);
}

io::Task<void> count_success(Issuer& issuer, int& successes) {
  const auto provider = co_await issuer.provider();
  successes += provider ? 1 : 0;
}

io::Task<int> ask_concurrently(Issuer& issuer, io::Executor& executor, int callers) {
  int successes = 0;
  io::TaskScope scope(executor);
  for (int caller = 0; caller < callers; ++caller) scope.spawn("caller", count_success(issuer, successes));
  co_await scope.join();
  co_return successes;
}

TEST_F(IssuerTest, ConcurrentCallersShareOneFetch) {
  publish({old_key.jwk()});
  EXPECT_EQ(ports.run(ask_concurrently(issuer, ports.net.executor(), 20)), 20);
  EXPECT_EQ(requests(), 2U);
}

}  // namespace
}  // namespace hansa::jose::jose_test
