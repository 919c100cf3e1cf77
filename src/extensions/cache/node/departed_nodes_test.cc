#include "extensions/cache/node/departed_nodes.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <string>

#include "extensions/cache/protocol.h"

namespace hansa::cache::departed_nodes_test {
namespace {

TEST(DepartedNodes, OnlyThePreviousNodeOfTheRingProbesADepartedOne) {
  DepartedNodes nodes("m");
  nodes.update({"a", "n", "z"});
  EXPECT_EQ(nodes.next_to_probe(), std::nullopt);
  nodes.update({"n", "z"});
  EXPECT_EQ(nodes.next_to_probe(), std::nullopt);  // "z" is before "a".
  nodes.update({});
  EXPECT_EQ(nodes.next_to_probe(), "a");
  nodes.update({"a", "z"});
  EXPECT_EQ(nodes.next_to_probe(), "n");
  nodes.update({"a", "n", "z"});
  EXPECT_EQ(nodes.next_to_probe(), std::nullopt);
}

TEST(DepartedNodes, StoppedNodesDoNotHideADisconnectedOneAndAreForgotten) {
  DepartedNodes nodes("a");
  nodes.update({"b", "c", "d"});
  nodes.update({});
  const auto probe = [&] {
    const std::string url = nodes.next_to_probe().value_or("");
    nodes.note_probe(url, url == "c");
    return url;
  };
  EXPECT_EQ(probe(), "b");
  EXPECT_EQ(probe(), "c");
  nodes.update({"d"});
  for (unsigned i = 0; i < 2 * max_missed_probes; ++i) EXPECT_EQ(probe(), "c");
  nodes.update({"c", "d"});
  for (unsigned i = 2; i < max_missed_probes; ++i) EXPECT_EQ(probe(), "b");
  EXPECT_EQ(probe(), "");
}

TEST(DepartedNodes, ForgetsTheEarliestBeyondItsLimit) {
  DepartedNodes nodes("a");
  for (std::size_t i = 0; i <= max_site_nodes; ++i) nodes.update({std::to_string(1000 + i)});
  nodes.update({});
  EXPECT_EQ(nodes.next_to_probe(), "1001");
}

}  // namespace
}  // namespace hansa::cache::departed_nodes_test
