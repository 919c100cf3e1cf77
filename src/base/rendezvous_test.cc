#include "base/rendezvous.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

namespace hansa::rendezvous::rendezvous_test {
namespace {

TEST(Rendezvous, SpreadsKeysEvenlyAndANewNodeMovesOnlyItsOwn) {
  std::map<std::string, int> owned;
  for (int key = 0; key < 2000; ++key) {
    const auto owner = [key](std::vector<std::string> nodes) {
      return ranked(std::move(nodes), std::to_string(key), std::identity()).front();
    };
    const std::string after = owner({"d", "c", "b", "a"});
    EXPECT_TRUE(after == "d" || after == owner({"a", "b", "c"}));
    ++owned[after];
  }
  for (const char* node : {"a", "b", "c", "d"}) EXPECT_NEAR(owned[node], 500, 75);
}

}  // namespace
}  // namespace hansa::rendezvous::rendezvous_test
