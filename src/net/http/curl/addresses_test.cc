#include "net/http/curl/addresses.h"

#include <gtest/gtest.h>

namespace hansa::http::curl::addresses_test {
namespace {

using enum io::AddressClass;

TEST(AddressClasses, FollowTheRegistryOfSpecialAddresses) {
  for (const std::string text : {"1.1.1.1", "172.32.0.1", "100.128.0.1", "2001:db8::1", "::ffff:1.1.1.1"}) {
    EXPECT_EQ(class_of(text), public_network) << text;
  }
  for (const std::string text : {"10.0.0.1", "172.16.0.1", "172.31.0.1", "192.168.0.1", "100.64.0.1", "fd00::1",
                                 "::ffff:10.0.0.1", "64:ff9b::10.0.0.1", "2002:a00:1::"}) {
    EXPECT_EQ(class_of(text), private_network) << text;
  }
  for (const std::string text : {"127.0.0.2", "0.0.0.0", "169.254.1.1", "224.0.0.1", "::1", "::", "fe80::1", "name"}) {
    EXPECT_EQ(class_of(text), local) << text;
  }
  EXPECT_EQ(resolve_class("localhost"), local);
  EXPECT_EQ(resolve_class("10.0.0.1"), private_network);
}

}  // namespace
}  // namespace hansa::http::curl::addresses_test
