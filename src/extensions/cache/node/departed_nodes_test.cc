#include "extensions/cache/node/departed_nodes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <string>

#include "extensions/cache/protocol.h"

namespace hansa::cache::departed_nodes_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST(DepartedNodes, OnlyThePreviousNodeOfTheRingProbesADepartedOne) {
  DepartedNodes nodes("m");
  nodes.update({"a", "n", "z"});
  EXPECT_THAT(nodes.next_to_probe(), IsEmpty());
  nodes.update({"n", "z"});
  EXPECT_THAT(nodes.next_to_probe(), IsEmpty());  // "z" is before "a".
  nodes.update({});
  EXPECT_THAT(nodes.next_to_probe(), ElementsAre("a", "n", "z"));
  nodes.update({"a", "z"});
  EXPECT_THAT(nodes.next_to_probe(), ElementsAre("n"));
}

TEST(DepartedNodes, ARestartedNodeLearnsFromTheRegistryWhomToProbe) {
  DepartedNodes nodes("a");
  nodes.update({"c"}, {"a", "b", "c", "d"});
  EXPECT_THAT(nodes.next_to_probe(), ElementsAre("b"));
  EXPECT_THAT(nodes.disconnected(), IsEmpty());
}

TEST(DepartedNodes, StoppedNodesDoNotHideDisconnectedOnesAndAreForgotten) {
  DepartedNodes nodes("a");
  nodes.update({"b", "c", "d", "e", "f", "g"});
  nodes.update({});
  const auto run_round = [&] {
    for (const std::string& url : nodes.next_to_probe()) nodes.note_probe(url, url >= "f");
  };
  run_round();
  EXPECT_THAT(nodes.disconnected(), IsEmpty());
  for (unsigned i = 0; i < 2 * max_missed_probes; ++i) {
    run_round();
    EXPECT_THAT(nodes.disconnected(), ElementsAre("f", "g"));
  }
  nodes.update({"g"});
  EXPECT_THAT(nodes.next_to_probe(), ElementsAre("f"));
}

TEST(DepartedNodes, ForgetsTheEarliestBeyondItsLimit) {
  DepartedNodes nodes("a");
  for (std::size_t i = 0; i <= max_site_nodes; ++i) nodes.update({std::to_string(1000 + i)});
  nodes.update({});
  EXPECT_THAT(nodes.next_to_probe(), ElementsAre("1001", "1002", "1003", "1004"));
}

}  // namespace
}  // namespace hansa::cache::departed_nodes_test
