#include "net/pki/authority.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/wait.h>

#include "net/pki/files.h"
#include "sim/ports/testing/harnesses.h"

namespace hansa::pki::authority_test {
namespace {

using namespace std::chrono_literals;

// Runs openssl and returns true if it succeeds.
bool openssl(std::vector<std::string> words) {
  words.insert(words.begin(), "openssl");
  std::vector<char*> arguments;
  for (auto& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  pid_t pid = 0;
  int status = -1;
  return ::posix_spawnp(&pid, "openssl", nullptr, nullptr, arguments.data(), environ) == 0 &&
         ::waitpid(pid, &status, 0) == pid && status == 0;
}

class AuthorityTest : public testing::Test {
 protected:
  std::string put(const std::string& name, const std::string& text) {
    const std::string path = harness.directory() + "/" + name;
    EXPECT_TRUE(replace_file(harness.disk(), path, text, io::OpenMode::create_private));
    return path;
  }
  std::string issue(const std::string& node, std::vector<std::string> hosts) {
    return issue_certificate(authority, {.node = node, .hosts = std::move(hosts)}, public_key_of(key).value(), now)
        .value();
  }

  sim::RealHarness harness;
  const io::WallTime now = harness.clock().wall();
  const CertificateAuthority authority = create_ca(now).value();
  const std::string key = make_key().value();
};

TEST_F(AuthorityTest, OpensslAcceptsNodeCertificateForServerAndClientUse) {
  const auto ca = put("ca.crt", authority.certificate);
  const auto node = put("node.crt", issue("a1", {"alpha.example", "192.0.2.7", "2001:db8::7"}));
  for (const char* purpose : {"sslserver", "sslclient"}) {
    EXPECT_TRUE(openssl({"verify", "-x509_strict", "-purpose", purpose, "-CAfile", ca, node})) << purpose;
  }
  for (const char* host : {"alpha.example", "a1.node.hansa"}) {
    EXPECT_TRUE(openssl({"verify", "-CAfile", ca, "-verify_hostname", host, node})) << host;
  }
  EXPECT_TRUE(openssl({"verify", "-CAfile", ca, "-verify_ip", "192.0.2.7", node}));
  EXPECT_FALSE(openssl({"verify", "-CAfile", ca, "-verify_hostname", "b2.node.hansa", node}));
}

TEST_F(AuthorityTest, OtherCaDoesNotVerifyCertificate) {
  const auto other = put("other.crt", create_ca(now).value().certificate);
  EXPECT_FALSE(openssl({"verify", "-CAfile", other, put("node.crt", issue("a1", {}))}));
}

TEST_F(AuthorityTest, CaCreatedWithClockAheadIsValidAfterCorrection) {
  const CertificateAuthority ahead = create_ca(now + 24h * 365).value();
  const auto chain = issue_certificate(ahead, {.node = "a1", .hosts = {}}, public_key_of(key).value(), now).value();
  EXPECT_TRUE(openssl({"verify", "-CAfile", put("ahead.crt", ahead.certificate), put("node.crt", chain)}));
}

TEST_F(AuthorityTest, NodeCertificateCannotIssueCertificates) {
  const CertificateAuthority member{.certificate = issue("a1", {}), .key = key};
  const auto ca = put("ca.crt", authority.certificate);
  const auto forged = issue_certificate(member, {.node = "b2", .hosts = {}}, public_key_of(key).value(), now);
  ASSERT_TRUE(forged);
  EXPECT_FALSE(
      openssl({"verify", "-CAfile", ca, "-untrusted", put("a.crt", member.certificate), put("b.crt", *forged)}));
}

TEST_F(AuthorityTest, ChainIncludesCaCertificate) {
  const std::string chain = issue("a1", {});
  EXPECT_EQ(ca_fingerprint(chain.substr(chain.rfind("-----BEGIN"))).value(),
            ca_fingerprint(authority.certificate).value());
  EXPECT_EQ(ca_fingerprint(authority.certificate)->size(), 64U);
}

TEST_F(AuthorityTest, RenewalIsDueWithAThirdOfLifetimeLeft) {
  const auto info = inspect_certificate(issue("a1", {"alpha.example", "192.0.2.7"})).value();
  EXPECT_THAT(info.names, testing::ElementsAre("a1.node.hansa", "alpha.example", "192.0.2.7"));
  EXPECT_FALSE(renewal_due(info, now));
  EXPECT_FALSE(renewal_due(info, now + certificate_lifetime * 2 / 3 - clock_skew));
  EXPECT_TRUE(renewal_due(info, now + certificate_lifetime * 2 / 3 + 2h));
  EXPECT_TRUE(renewal_due(info, now + certificate_lifetime + 2h));
  EXPECT_TRUE(renewal_due(info, now - 48h));
}

TEST_F(AuthorityTest, RenewalWithAWrongClockKeepsTheValidity) {
  const auto before = inspect_certificate(issue("a1", {})).value();
  for (const int days : {-3000, 70, 400}) {
    const io::WallTime wrong = now + std::chrono::days(days);
    const auto pem =
        issue_certificate(authority, {.node = "a1", .hosts = {}}, public_key_of(key).value(), wrong, &before);
    const auto after = inspect_certificate(pem.value()).value();
    EXPECT_LE(after.from, before.from);
    EXPECT_GE(after.until, before.until);
    EXPECT_FALSE(renewal_due(after, now));
    EXPECT_FALSE(renewal_due(after, wrong));
  }
}

TEST_F(AuthorityTest, DetectsHostsMissingFromCertificate) {
  const auto pem = issue("a1", {"localhost", "alpha.example", "192.0.2.7", "2001:db8::7"});
  EXPECT_TRUE(is_valid_for_hosts(pem, {}).value());
  EXPECT_TRUE(is_valid_for_hosts(pem, {"localhost", "alpha.example", "192.0.2.7", "2001:db8:0::7"}).value());
  EXPECT_FALSE(is_valid_for_hosts(pem, {"localhost", "192.0.2.8"}).value());
  EXPECT_FALSE(is_valid_for_hosts(pem, {"beta.example"}).value());
  EXPECT_EQ(is_valid_for_hosts("no certificate", {"localhost"}).error().code, ErrorCode::corrupt);
}

TEST_F(AuthorityTest, RefusesNamesAndKeysThatCannotBeUsed) {
  const std::string fit = public_key_of(key).value();
  EXPECT_FALSE(issue_certificate(authority, {.node = "a1", .hosts = {"a b"}}, fit, now));
  EXPECT_FALSE(issue_certificate(authority, {.node = "a1", .hosts = {""}}, fit, now));
  EXPECT_FALSE(issue_certificate(authority, {.node = "a1", .hosts = {}}, "no key", now));
  EXPECT_EQ(inspect_certificate("no certificate").error().code, ErrorCode::corrupt);
}

}  // namespace
}  // namespace hansa::pki::authority_test
