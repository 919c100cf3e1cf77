#include "store/object_store/testing/memory_store.h"

#include <memory>
#include <string>

#include "store/object_store/testing/object_store_contract.h"

namespace hansa::object_store::testing::memory_store_test {
namespace {

class MemoryFixture final : public StoreFixture {
 public:
  static std::unique_ptr<StoreFixture> make(const std::string&) { return std::make_unique<MemoryFixture>(); }
  ObjectStore& store() override { return store_; }
  io::Executor& executor() override { return loops_.executor(0); }

 private:
  MemoryStore store_;
  io::asio::EventLoops loops_{1};
};

INSTANTIATE_TEST_SUITE_P(Memory, ObjectStoreContract,
                         ::testing::Values(StoreKind{
                             .name = "memory", .variable = nullptr, .make = MemoryFixture::make}));

}  // namespace
}  // namespace hansa::object_store::testing::memory_store_test
