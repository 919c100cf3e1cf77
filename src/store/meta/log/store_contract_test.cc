// Runs the MetadataStore contract suite on log::Store, as the only node and as one that forwards its batches.
#include "store/meta/testing/store_contract.h"

#include "store/meta/log/testing/log_cluster.h"

namespace hansa::meta::sqlite::testing::store_contract_test {
namespace {

class LogFixture final : public WorldFixture {
 public:
  explicit LogFixture(bool forwards) : WorldFixture(24) {
    if (forwards) HANSA_ASSERT(writer_.start(), "the store gets ready");
    HANSA_ASSERT(node_.start(), "the store gets ready");
    if (!forwards) return;
    for (auto* node : {&writer_, &node_}) {
      node->peer = std::make_unique<sim::SimPeer>(network_, node->id, node->executor);
      node->peer->serve([node](io::NodeId, io::PeerRequest request) { return node->store->handle_peer(request); });
      const auto ranked = [this] { return std::vector{writer_.id, node_.id}; };
      node->store->set_peers({.network = node->peer.get(), .self = node->id, .ranked = ranked});
    }
  }
  MetadataStore& store() override { return *node_.store; }

 private:
  object_store::MemoryStore bucket_;
  sim::SimNetwork network_{world_};
  log::testing::TestNode writer_{world_, bucket_, "writer"};
  log::testing::TestNode node_{world_, bucket_, "node"};
};

std::unique_ptr<Fixture> alone() {
  return std::make_unique<LogFixture>(false);
}
std::unique_ptr<Fixture> forwarding() {
  return std::make_unique<LogFixture>(true);
}
INSTANTIATE_TEST_SUITE_P(Stores, MetaContract,
                         ::testing::Values(Kind{"CommitLog", alone}, Kind{"CommitLogThroughAPeer", forwarding}),
                         [](const auto& kind) { return std::string(kind.param.name); });

}  // namespace
}  // namespace hansa::meta::sqlite::testing::store_contract_test
