#include "sim/ports/bucket_model.h"

#include <memory>
#include <string>

#include "sim/ports/world.h"
#include "store/object_store/testing/object_store_contract.h"

namespace hansa::object_store::testing::bucket_model_test {
namespace {

class ModelFixture final : public StoreFixture {
 public:
  static std::unique_ptr<StoreFixture> make(const std::string&) { return std::make_unique<ModelFixture>(); }
  ModelFixture() { bucket_.set_faults({.max_latency = io::Duration::zero()}); }
  ObjectStore& store() override { return client_; }
  io::Executor& executor() override { return loops_.executor(0); }

 private:
  io::asio::EventLoops loops_{1};
  sim::BucketModel bucket_{loops_.executor(0), 1};
  sim::BucketClient client_{bucket_, "client"};
};

INSTANTIATE_TEST_SUITE_P(Model, ObjectStoreContract,
                         ::testing::Values(StoreKind{
                             .name = "model", .variable = nullptr, .make = ModelFixture::make}));

TEST(BucketModel, LateWriteTakesEffectAfterItsClientIsGone) {
  sim::World world;
  sim::SimExecutor executor(world, "bucket");
  sim::BucketModel bucket(executor, 1);
  bucket.set_faults({.late_per_mille = 1000, .max_delay = std::chrono::hours(1)});
  {
    sim::BucketClient client(bucket, "client");
    EXPECT_EQ(sim::run(world, executor, client.create("key", io::share_bytes("text"))).error().code,
              ErrorCode::timeout);
  }
  EXPECT_TRUE(bucket.objects().empty());
  world.run_until_idle();
  EXPECT_TRUE(bucket.objects().contains("key"));
}

}  // namespace
}  // namespace hansa::object_store::testing::bucket_model_test
