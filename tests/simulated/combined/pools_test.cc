// Tests that no query of a reader can delay a push (P11), because the two share no pool of threads.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "extensions/history/lists.h"
#include "extensions/policy/quotas.h"
#include "host/node/components.h"
#include "host/node/testing/fixture.h"

namespace hansa::pools_test {
namespace {

using namespace node::testing;

// Notes the pools that the tasks on it use.
struct PoolRecorder final : io::Executor {
  explicit PoolRecorder(io::Executor& of) : inner(of) {}
  void post(io::Work work) override { inner.post(std::move(work)); }
  io::TimerId start_timer(io::Duration delay, io::Work fire) override {
    return inner.start_timer(delay, std::move(fire));
  }
  void cancel_timer(io::TimerId id) override { inner.cancel_timer(id); }
  bool on_this_thread() const override { return inner.on_this_thread(); }
  void run_blocking(io::Pool pool, io::Work work) override {
    used.insert(pool);
    inner.run_blocking(pool, std::move(work));
  }

  io::Executor& inner;
  std::set<io::Pool> used;
};

TEST(Pools, APushUnderAQuotaSharesNoneWithTheListsOfTheHistory) {
  policy::Settings limits;
  limits.max_repository_bytes["default"] = MiB;
  const policy::CurrentSettings settings(limits);
  policy::Quotas quotas(settings);
  Fixture fixture;
  fixture.node->components().hooks.add(quotas);
  PoolRecorder reader(fixture.executor);
  PoolRecorder writer(fixture.executor);
  {
    const history::Manager manager(fixture.node->catalog(), {});
    const history::Caller bob{.access = fixture.bob()};
    fixture.push_blob("app", "{}");
    auto push = fixture.registry().put_manifest(fixture.alice(), name("app"), Fixture::manifest("v1", image("{}", {})));
    EXPECT_TRUE(sim::run(fixture.world, writer, std::move(push)));
    EXPECT_TRUE(sim::run(fixture.world, reader, history::list_activity(manager, bob, {})));
    EXPECT_TRUE(sim::run(fixture.world, reader, history::list_untagged(manager, bob, {.repository = name("app")})));
  }
  fixture.stop();
  EXPECT_THAT(reader.used, ::testing::ElementsAre(io::Pool::query));
  EXPECT_THAT(writer.used, ::testing::Contains(io::Pool::commit));
  EXPECT_FALSE(writer.used.contains(io::Pool::query));
}

}  // namespace
}  // namespace hansa::pools_test
