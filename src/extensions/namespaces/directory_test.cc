// The node under test has a view of its own. In an outage it misses every later commit, which only its peer has.
#include "extensions/namespaces/directory.h"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "catalog/testing/fixture.h"
#include "catalog/testing/unreliable_store.h"
#include "extensions/accounts/testing/one_peer.h"
#include "extensions/namespaces/plans.h"

namespace hansa::namespaces::directory_test {
namespace {

class DirectoryTest : public ::testing::Test {
 protected:
  static constexpr io::Duration max_staleness = std::chrono::minutes(10);

  DirectoryTest() { peer_reader.serve(peer.dispatch); }

  template <class T>
  T run(io::Task<T> task) {
    return sim::run(local.world, local.executor, std::move(task));
  }
  void declare(catalog::testing::Fixture& where, const std::string& name, bool is_public) {
    const Edit edit{.kind = Edit::Kind::declare,
                    .name = name,
                    .visibility = is_public ? auth::Visibility::everyone : auth::Visibility::members};
    Outcome outcome;
    ASSERT_TRUE(run(where.catalog->submit([&](const catalog::Planning& planning) {
      return plan_edit(planning, edit, {.author = {}, .is_admin = true}, outcome);
    })));
  }
  // Returns "public", "private", "absent" or "unavailable".
  std::string state_of(const std::string& name) {
    const auto current = run(directory.current(std::nullopt));
    if (!current) return current.error().code == ErrorCode::unavailable ? "unavailable" : current.error().message;
    const auth::NamespaceRules* const rules = current->table ? current->table->find(name) : nullptr;
    return rules == nullptr ? "absent" : (rules->is_public() ? "public" : "private");
  }
  void begin_outage_with_public_team() {
    declare(local, "team", true);
    declare(remote, "team", true);
    ASSERT_EQ(state_of("team"), "public");
    store.reachable = false;
  }

  catalog::testing::Fixture local;
  catalog::testing::Fixture remote;
  catalog::testing::UnreliableStore store{*local.store};
  std::unique_ptr<catalog::Catalog> catalog =
      catalog::Catalog::open(
          store, [this] { return local.store->read(); }, local.view, local.clock, local.random, local.log)
          .value();
  accounts::testing::OnePeer peer;
  registry::RecordReader peer_reader{*remote.catalog, std::nullopt};
  registry::RecordReader reader{*catalog, registry::ClusterPorts{max_staleness, &peer, &peer}};
  RobotUsage usage{*catalog};
  RobotLogin robots{reader, usage, local.clock, auth::Audit()};
  Directory directory{*catalog, reader, robots, local.log};
};

TEST_F(DirectoryTest, TheFirstNamespaceOutwaitsANodeThatFoundNone) {
  EXPECT_EQ(state_of("team"), "absent");
  EXPECT_TRUE(directory.are_unused());
  Directory other(*local.catalog, reader, robots, local.log);
  ASSERT_TRUE(run(other.announce()));
  EXPECT_FALSE(directory.are_unused());
  EXPECT_EQ(state_of("team"), "absent");
  EXPECT_FALSE(directory.are_unused());
}

TEST_F(DirectoryTest, FollowsFewAndManyChangesAndCompilesOnlyWhatChanged) {
  declare(local, "quiet", false);
  declare(local, "team", true);
  EXPECT_EQ(state_of("team"), "public");
  const auth::TablePtr before = directory.known();
  declare(local, "other", true);
  EXPECT_EQ(state_of("other"), "public");
  EXPECT_EQ(directory.known()->find("team"), before->find("team"));
  EXPECT_EQ(before->find("other"), nullptr);

  declare(local, "team", false);
  for (std::size_t i = 0; i <= remembered_changes; ++i) declare(local, "other", i % 2 == 1);
  EXPECT_EQ(state_of("team"), "private");
  EXPECT_FALSE(directory.known()->has_public());
  EXPECT_EQ(directory.known()->find("quiet"), before->find("quiet"));
}

TEST_F(DirectoryTest, AChangeThatAPeerReportedStillHoldsWhenThePeerIsGone) {
  begin_outage_with_public_team();
  declare(remote, "team", false);
  declare(remote, "new", false);
  EXPECT_EQ(state_of("team"), "private");
  peer.reachable = false;
  ASSERT_TRUE(run(directory.recent()));
  EXPECT_EQ(state_of("team"), "private");
  EXPECT_EQ(state_of("new"), "private");
}

TEST_F(DirectoryTest, APeerReportsTheFirstNamespace) {
  store.reachable = false;
  declare(remote, "team", false);
  EXPECT_EQ(state_of("team"), "private");
}

TEST_F(DirectoryTest, ANodeThatHasMissedTooManyChangesDecidesNothing) {
  begin_outage_with_public_team();
  for (std::size_t i = 0; i <= remembered_changes; ++i) declare(remote, "other", i % 2 == 1);
  EXPECT_EQ(state_of("team"), "unavailable");
}

TEST_F(DirectoryTest, WithoutAPeerTheViewDecidesForALimitedTime) {
  begin_outage_with_public_team();
  peer.reachable = false;
  EXPECT_EQ(state_of("team"), "public");
  local.clock.suspend(max_staleness + std::chrono::seconds(1));
  EXPECT_EQ(state_of("team"), "unavailable");
}

}  // namespace
}  // namespace hansa::namespaces::directory_test
