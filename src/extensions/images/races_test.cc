// Another client acts between two requests of an Agent.
#include <gtest/gtest.h>

#include "extensions/images/copy.h"
#include "extensions/images/deletion.h"
#include "host/node/components.h"
#include "host/node/testing/fixture.h"

namespace hansa::images::races_test {
namespace {

using namespace node::testing;

class Races : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(fixture.try_push_blob("app", "{}"));
    ASSERT_TRUE(fixture.put("app", digest(platform).text(), platform) && fixture.put("app", "v1", root));
  }

  // Returns an agent that runs `other` before the `count`th request whose method and reference are `request`.
  Agent agent(std::string request = "", int count = 0, std::function<io::Task<void>()> other = nullptr) {
    auto access = [=, this](std::string method, std::string reference) mutable -> io::Task<Result<auth::Access>> {
      if (method + " " + reference == request && --count == 0) co_await other();
      co_return fixture.alice();
    };
    return {fixture.node->catalog(), fixture.registry(), fixture.node->components().hooks, access};
  }
  std::function<io::Task<void>()> tagging_the_platform(std::string as) {
    return [this, as]() -> io::Task<void> {
      const auto pushed =
          co_await fixture.registry().put_manifest(fixture.alice(), name("app"), Fixture::manifest(as, platform));
      EXPECT_TRUE(pushed);
    };
  }

  Fixture fixture{small_options()};
  const std::string platform = image("{}", {});
  const std::string root = index({platform});
  const ImageDeletion deletion{name("app"), digest(root)};
};

TEST_F(Races, APlatformThatIsTaggedJustBeforeItsDeleteStays) {
  const Agent racing = agent("DELETE " + digest(platform).text(), 2, tagging_the_platform("new"));
  EXPECT_EQ(fixture.run(delete_image(racing, deletion)).value().manifests, 1U);
  EXPECT_EQ(fixture.pull("app", "new"), platform);
}

TEST_F(Races, ATagThatMovesJustBeforeItsDeleteStays) {
  for (std::size_t i = 0; i < registry::max_tags_per_push; ++i)
    ASSERT_TRUE(fixture.put("app", "w" + std::to_string(i), root));
  const auto deleted =
      fixture.run(delete_repositories(agent("DELETE v1", 1, tagging_the_platform("v1")), {name("app")}));
  ASSERT_FALSE(deleted);
  EXPECT_EQ(fixture.pull("app", "v1"), platform);
}

TEST_F(Races, AnImageThatIsDeletedDuringItsPromotionIsRefused) {
  const Agent plain = agent();
  const Agent racing = agent("GET " + digest(platform).text(), 1, [&]() -> io::Task<void> {
    const auto deleted = co_await delete_image(plain, deletion);
    EXPECT_TRUE(deleted);
  });
  const auto copied = fixture.run(copy_image(racing, {name("app"), digest(root), name("prod")}));
  ASSERT_FALSE(copied);
  EXPECT_EQ(copied.error().code, ErrorCode::wrong_state);
}

}  // namespace
}  // namespace hansa::images::races_test
