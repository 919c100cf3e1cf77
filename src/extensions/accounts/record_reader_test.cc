// The node under test has a view of its own that misses every later commit, as it would when it is cut off from the
// metadata store. Its peer has the current metadata.
#include "registry/record_reader.h"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "catalog/testing/fixture.h"
#include "catalog/testing/unreliable_store.h"
#include "extensions/accounts/accounts.h"
#include "extensions/accounts/stored.h"
#include "extensions/accounts/testing/one_peer.h"

namespace hansa::accounts::record_reader_test {
namespace {

class Outage : public ::testing::Test {
 protected:
  static constexpr io::Duration max_staleness = std::chrono::minutes(10);

  // Both fixtures have the same random numbers, so both logins yield the same session.
  Outage() {
    current.serve(peer.dispatch);
    id = session_id_of(run(current.sessions().start({.user = "ann"})).value());
    Accounts before_outage(*local.catalog, local.random, "secret", std::nullopt);
    EXPECT_TRUE(run(before_outage.sessions().start({.user = "ann"})));
    EXPECT_TRUE(find(id).value());
    store.reachable = false;
  }
  template <class T>
  T run(io::Task<T> task) {
    return sim::run(local.world, local.executor, std::move(task));
  }
  Result<Credential<SessionRecord>> find(const std::string& session) {
    return run(cut_off.sessions().find(session, ""));
  }

  catalog::testing::Fixture local;
  catalog::testing::Fixture remote;
  catalog::testing::UnreliableStore store{*local.store};
  std::unique_ptr<catalog::Catalog> catalog =
      catalog::Catalog::open(
          store, [this] { return local.store->read(); }, local.view, local.clock, local.random, local.log)
          .value();
  testing::OnePeer peer;
  const registry::ClusterPorts ports{.max_staleness = max_staleness, .peers = &peer, .members = &peer};
  Accounts current{*remote.catalog, remote.random, "secret", std::nullopt};
  Accounts cut_off{*catalog, local.random, "secret", ports};
  std::string id;
};

TEST_F(Outage, APeerReportsLoginsAndLogoutsThatTheViewHasMissed) {
  EXPECT_TRUE(find(id).value());
  const std::string later = session_id_of(run(current.sessions().start({.user = "bob"})).value());
  ASSERT_TRUE(run(current.sessions().revoke(id, "")));
  EXPECT_FALSE(find(id).value());
  EXPECT_TRUE(find(later).value());
}

TEST_F(Outage, ALogoutThatAPeerReportedStillHoldsWhenThePeerIsGone) {
  ASSERT_TRUE(run(current.sessions().revoke(id, "")));
  EXPECT_FALSE(find(id).value());
  peer.reachable = false;
  const auto found = find(id);
  ASSERT_FALSE(found);
  EXPECT_EQ(found.error().code, ErrorCode::unavailable);
}

TEST_F(Outage, ALogoutStillHoldsAfterMoreDeletionsThanAreRemembered) {
  ASSERT_TRUE(run(current.sessions().revoke(id, "")));
  std::vector<std::string> others;
  for (std::size_t i = 0; i < registry::max_reported_deletions; ++i) others.push_back("other" + std::to_string(i));
  const auto plan = [](const catalog::Planning& planning, std::span<const std::string> ids, std::size_t&) {
    meta::Commit commit = catalog::empty_commit(planning);
    for (const std::string& other : ids) {
      commit.compares.push_back({.key = keys::session(other), .equals = 0});
      catalog::put_record(commit, keys::session(other), SessionRecord{});
    }
    return catalog::plan_of(std::move(commit));
  };
  ASSERT_TRUE(run(add_in_batches<std::string>(*local.catalog, others, 100, plan)));
  EXPECT_FALSE(find(id).value());
  for (const std::string& other : others) ASSERT_FALSE(find(other).value());
  peer.reachable = false;
  EXPECT_FALSE(find(id).has_value());
}

TEST_F(Outage, AFailedBarrierIsNotOfferedToTheRestOfTheRequest) {
  EXPECT_FALSE(find(id).value().barrier);
  store.reachable = true;
  EXPECT_TRUE(find(id).value().barrier);
}

TEST_F(Outage, WithoutAPeerTheViewAdmitsForALimitedTimeAndProvesNoAbsence) {
  peer.reachable = false;
  EXPECT_TRUE(find(id).value());
  EXPECT_EQ(find("unknown").error().code, ErrorCode::unavailable);
  local.clock.suspend(max_staleness + std::chrono::seconds(1));
  EXPECT_EQ(find(id).error().code, ErrorCode::unavailable);
}

TEST_F(Outage, UnknownCredentialsAreLimitedAndDoNotHinderKnownOnes) {
  registry::RecordReader reader(*catalog, ports);
  const std::string unknown = keys::session("unknown");
  const std::string known = keys::session(id);
  std::vector<registry::ReadPoint> waiting;
  for (const char* client : {"a", "b", "c", "d"}) {
    for (std::size_t i = 0; i < registry::max_unknown_credentials / 4; ++i) {
      waiting.push_back(run(reader.begin(unknown, client)).value());
    }
    EXPECT_EQ(run(reader.begin(unknown, client)).error().code, ErrorCode::too_many);
  }
  EXPECT_EQ(run(reader.begin(unknown, "e")).error().code, ErrorCode::too_many);
  EXPECT_TRUE(run(reader.begin(known, "a")));
  waiting.clear();
  EXPECT_TRUE(run(reader.begin(unknown, "a")));
}

}  // namespace
}  // namespace hansa::accounts::record_reader_test
