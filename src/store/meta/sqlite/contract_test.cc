// Runs the MetadataStore contract suite on SQLite with a real and a simulated disk, and on the simulator's in-memory
// store.
#include "store/meta/testing/store_contract.h"

namespace hansa::meta::sqlite::testing::contract_test {
namespace {

template <class B>
std::unique_ptr<Fixture> make_fixture() {
  return std::make_unique<B>();
}

INSTANTIATE_TEST_SUITE_P(Stores, MetaContract,
                         ::testing::Values(Kind{"SqliteOnRealDisk", make_fixture<RealFixture>},
                                           Kind{"SqliteOnSimDisk", make_fixture<SimFixture>},
                                           Kind{"InMemory", make_fixture<MemoryFixture>}),
                         [](const auto& kind) { return std::string(kind.param.name); });

}  // namespace
}  // namespace hansa::meta::sqlite::testing::contract_test
