// Runs the contract for blobs that are not stored yet on a cache node.
#include "store/blob/testing/read_contract.h"

#include "tests/simulated/cache_nodes/fleet.h"

namespace hansa::blob::read_contract {
namespace {

class SimulatedCacheNode final : public ReadingNode {
 public:
  SimulatedCacheNode() { fleet_.limit_links(origin_rate); }

  sim::World& world() override { return fleet_.world; }
  sim::SimDisk& disk() override { return machine_.disk; }
  void publish(std::size_t size) override { blob_ = &fleet_.push(size); }
  void damage() override { fleet_.store_host.bodies_to_damage = 1000; }
  void repair() override { fleet_.store_host.bodies_to_damage = 0; }
  void set_origin_away(bool is_away) override { is_away ? fleet_.kill_store() : fleet_.start_store(); }
  std::function<Progress()> begin_pull(const std::string& repository) override {
    return [&pull = fleet_.begin_pull(machine_, *blob_, {.repository = repository})] {
      return Progress{
          .received = pull.received, .has_wrong_bytes = pull.has_wrong_bytes, .has_ended = pull.took.has_value()};
    };
  }

 private:
  cache_nodes::Fleet fleet_;
  cache_nodes::Machine& machine_ = fleet_.add("a");
  const cache_nodes::Blob* blob_ = nullptr;
};

INSTANTIATE_TEST_SUITE_P(, ReadContract, ::testing::Values(node_kind<SimulatedCacheNode>("CacheNode")),
                         ::testing::PrintToStringParamName());
INSTANTIATE_TEST_SUITE_P(, OutageContract, ::testing::Values(node_kind<SimulatedCacheNode>("CacheNode")),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace hansa::blob::read_contract
