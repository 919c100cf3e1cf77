// Runs the BlobStore contract suite on the real disk and on the simulated one.
#include "store/blob/disk/testing/fixture.h"

namespace hansa::blob::disk::contract_test {
namespace {

using RealStore = StoreHarness<sim::RealHarness>;
INSTANTIATE_TYPED_TEST_SUITE_P(OnTheRealDisk, BlobStoreContract, RealStore);

// Fails the test if the store calls the disk from the event loop.
class SimStore : public StoreHarness<SimPorts> {
 public:
  SimStore() { ports().sim_disk.forbid_on_loop(); }
};
INSTANTIATE_TYPED_TEST_SUITE_P(OnTheSimulatedDisk, BlobStoreContract, SimStore);

}  // namespace
}  // namespace hansa::blob::disk::contract_test
