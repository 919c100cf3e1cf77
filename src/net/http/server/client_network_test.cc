#include "net/http/server/client_network.h"

#include <gtest/gtest.h>

namespace hansa::http::client_network_test {
namespace {

std::string client_of(std::string_view peer, std::initializer_list<const char*> fields) {
  const std::vector<AddressRange> trusted = {*AddressRange::parse("10.0.0.0/9"), *AddressRange::parse("fd00::1")};
  Headers headers;
  for (const char* field : fields) headers.add("x-forwarded-for", field);
  return client_address(peer, headers, trusted);
}

TEST(ClientAddress, IsTheLastEntryThatIsNotTrusted) {
  EXPECT_EQ(client_of("10.0.0.1", {"203.0.113.9, 192.0.2.7 ,10.127.0.2"}), "192.0.2.7");
  EXPECT_EQ(client_of("fd00::1", {"203.0.113.9", "10.128.0.1", "::ffff:10.0.0.2"}), "10.128.0.1");
  EXPECT_EQ(client_of("10.0.0.1", {"\"unfinished, 192.0.2.7:4711"}), "192.0.2.7");
  EXPECT_EQ(client_of("10.0.0.1", {"[2001:DB8:0::1]:4711"}), "2001:db8::1");
  EXPECT_EQ(client_of("10.0.0.1", {"10.0.0.3, 10.0.0.2"}), "10.0.0.3");
}

TEST(ClientAddress, IsThePeerUnlessATrustedProxyNamesAValidAddress) {
  EXPECT_EQ(client_of("192.0.2.1", {"10.0.0.2"}), "192.0.2.1");
  EXPECT_EQ(client_of("unix", {"10.0.0.2"}), "unix");
  EXPECT_EQ(client_of("10.0.0.1", {}), "10.0.0.1");
  for (const char* entry : {"", ",", "unknown", "admin socket", "192.0.2", "192.0.2.7:", "fe80::1%eth0", "[", "[]"}) {
    EXPECT_EQ(client_of("10.0.0.1", {"192.0.2.7", entry, "10.0.0.2"}), "10.0.0.1") << entry;
  }
}

TEST(AddressRange, RefusesMalformedTextAndKeepsTheFamiliesApart) {
  for (const char* text : {"", "proxy.example", "10.0.0.0/33", "10.0.0.0/", "10.0.0.0/-1", "::/129", "10/8"}) {
    EXPECT_FALSE(AddressRange::parse(text)) << text;
  }
  EXPECT_FALSE(AddressRange::parse("::/0")->contains(*IpAddress::parse("192.0.2.1")));
  EXPECT_FALSE(AddressRange::parse("0.0.0.0/0")->contains(*IpAddress::parse("::1")));
}

TEST(ClientNetwork, AnIPv4AddressIsOneClient) {
  EXPECT_EQ(client_network("192.0.2.1"), "192.0.2.1");
  EXPECT_NE(client_network("192.0.2.1"), client_network("192.0.2.2"));
}

TEST(ClientNetwork, IPv6ClientsAreKnownByTheirFirst64Bits) {
  EXPECT_EQ(client_network("2001:db8:0:1::1"), "2001:db8:0:1::/64");
  EXPECT_EQ(client_network("2001:db8:0:1:ffff:ffff:ffff:ffff"), "2001:db8:0:1::/64");
  EXPECT_NE(client_network("2001:db8:0:2::1"), client_network("2001:db8:0:1::1"));
  EXPECT_EQ(client_network("::1"), "::/64");
}

TEST(ClientNetwork, NonAddressIsReturnedUnchanged) {
  EXPECT_EQ(client_network(""), "");
  EXPECT_EQ(client_network("a:b"), "a:b");
}

}  // namespace
}  // namespace hansa::http::client_network_test
