#include "auth/token.h"

#include <gtest/gtest.h>

#include "sim/ports/random.h"

namespace hansa::auth {
namespace {

constexpr std::string_view login = "Basic of alice!";  // This length leaves no unused bits in the base64 token.
const std::string key(token_key_size, 'k');
const io::WallTime now{std::chrono::sys_days(std::chrono::year(2026) / 11 / 25)};

std::string seal(std::string_view text) {
  sim::SimRandom random{7};
  return seal_login(key, text, now, random);
}

std::string open(std::string_view token, io::WallTime when = now, const std::string& with = key) {
  const auto opened = open_login(with, token, when);
  return opened ? *opened : std::string(to_string(opened.error().code));
}

TEST(Token, RoundTripsLoginUntilExpiry) {
  EXPECT_EQ(open(seal(login)), login);
  EXPECT_EQ(open(seal("")), "");
  EXPECT_EQ(open(seal(login), now + token_lifetime + token_leeway), login);
  EXPECT_EQ(open(seal(login), now + token_lifetime + token_leeway + std::chrono::seconds(1)), "unauthenticated");
}

TEST(Token, RejectsModifiedOrTruncatedTokenAndWrongKey) {
  const std::string good = seal(login);
  ASSERT_FALSE(good.ends_with('='));
  for (std::size_t i = 0; i < good.size(); ++i) {
    std::string bad = good;
    bad[i] = bad[i] == 'A' ? 'B' : 'A';
    EXPECT_EQ(open(bad), "unauthenticated") << i;
    EXPECT_EQ(open(good.substr(0, i)), "unauthenticated") << i;
  }
  EXPECT_EQ(open(good, now, std::string(token_key_size, 'x')), "unauthenticated");
  EXPECT_EQ(open(std::string(100'000, 'A')), "unauthenticated");
}

}  // namespace
}  // namespace hansa::auth
