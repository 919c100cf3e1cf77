#include "net/cloud/guarded_client.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace hansa::cloud::guarded_client_test {
namespace {

using enum io::AddressClass;

const OutgoingPolicy verified{.origins = {"https://reg"}, .allowed_hosts = {"s3:9000", "[::1]:443"}, .key = "KEY"};
const OutgoingPolicy unverified{.origins = {"https://reg"}, .verifies_tls = false};
const OutgoingPolicy plain{.origins = {"http://reg"}, .allowed_hosts = {"auth:80"}, .key = "KEY"};

io::AddressClass deepest(std::string_view url, const OutgoingPolicy& policy, io::AddressClass service) {
  return deepest_address_for(parse_url(url).value(), policy, service);
}

Result<void> log_in_at(std::string_view url, const OutgoingPolicy& policy) {
  return check_credentials_endpoint(parse_url(url).value(), policy);
}

TEST(OutgoingPolicy, OnlyTheOperatorNamesALocalAddress) {
  for (const char* url : {"https://reg/a", "https://REG:443", "http://s3:9000/a", "https://[::1]/"}) {
    EXPECT_EQ(deepest(url, verified, public_network), local) << url;
  }
  for (const char* url : {"https://reg:444", "https://s3", "https://other"}) {
    EXPECT_EQ(deepest(url, verified, public_network), public_network) << url;
    EXPECT_EQ(deepest(url, verified, local), private_network) << url;
  }
}

TEST(OutgoingPolicy, APrivateServiceNamesPrivateTargetsOnlyOverVerifiedTls) {
  EXPECT_EQ(deepest("https://other", verified, private_network), private_network);
  EXPECT_EQ(deepest("http://other", verified, private_network), public_network);
  EXPECT_EQ(deepest("https://other", unverified, private_network), public_network);
  EXPECT_EQ(deepest("https://other", plain, private_network), public_network);
}

TEST(OutgoingPolicy, CredentialsGoToAnotherHostOnlyOverVerifiedTlsOrIfItIsListed) {
  EXPECT_TRUE(log_in_at("https://auth/token", verified));
  EXPECT_TRUE(log_in_at("http://reg/token", plain));
  EXPECT_TRUE(log_in_at("http://auth/token", plain));
  EXPECT_FALSE(log_in_at("https://auth/token", unverified));
  EXPECT_THAT(log_in_at("https://auth/token", plain).error().message, ::testing::EndsWith(R"(add "auth:443" to KEY)"));
}

}  // namespace
}  // namespace hansa::cloud::guarded_client_test
