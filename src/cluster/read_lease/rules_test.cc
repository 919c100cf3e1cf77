// Tests of the parts that perform no I/O. sim/lease_protocol_test.cc tests the protocol between whole nodes.
#include "cluster/read_lease/rules.h"

#include <absl/strings/str_split.h>
#include <gtest/gtest.h>

#include "catalog/records/member_records.h"
#include "catalog/records/record_kinds.h"
#include "catalog/testing/fixture.h"
#include "cluster/read_lease/lease.h"
#include "cluster/read_lease/ledger.h"
#include "cluster/read_lease/registration.h"

namespace hansa::read_lease::rules_test {
namespace {

using namespace std::chrono_literals;
using catalog::testing::Fixture;

io::MonotonicTime at(io::Duration time) {
  return {time};
}

TEST(Scopes, KeysOfARepositoryHaveItsNameAndUnknownKeysHaveTheirOwn) {
  EXPECT_EQ(scope_of_write("tag/team/app:v1"), "team/app");
  EXPECT_EQ(scope_of_write("manifest/team/app@sha256:00"), "team/app");
  EXPECT_EQ(scope_of_write("pending/team/app:v1"), "team/app");
  EXPECT_EQ(scope_of_write("repository/team/app"), "team/app");
  EXPECT_EQ(scope_of_write("account/session/1"), "account/session/1");
  EXPECT_EQ(scope_of_write("unknown"), "unknown");
  EXPECT_EQ(scope_of_write("liveness/n1"), std::nullopt);
}

// Nodes of different versions must agree on these, so a changed row of the table of kinds has to fail here.
TEST(Scopes, EveryKindKeepsItsScope) {
  using Scope = std::optional<std::string_view>;
  const auto expect = [](std::string_view key, Scope scope) {
    EXPECT_NE(catalog::kind_of_key(key), nullptr) << key;
    EXPECT_EQ(scope_of_write(key), scope) << key;
  };
  const auto words = [](const char* text) -> std::vector<std::string> { return absl::StrSplit(text, ' '); };
  for (const std::string& key :
       words("head writer/x alarm/x tick layout addresses format bucket-cluster node/x liveness/x watermark/x reader/x "
             "voter/x "
             "push-guard/x quota/x task/x sync/x event/x event-progress trash/x horizon scrubbed adoption/x adopted/x "
             "push-mirror/x activity/x activity-dropped pulls/x pulled/x folded-batches/x stats/x robot-uses/x")) {
    expect(key, std::nullopt);
  }
  for (const std::string& key :
       words("manifest/a/b@d:0 tag/a/b:t image-tombstone/a/b@d:0 expired/a/b:t pending/a/b:t incomplete/a/b@d:0")) {
    expect(key, "a/b");
  }
  for (const std::string& key :
       words("imported-pulls/x restore account/key/x account/cache/x account/key-hash/x account/user/x "
             "account/local-user/x account/local-admins account/totals/x account/marks/x account/stars/x "
             "account/imported/x account/session/x account/signing-keys account/logins-required namespace/x "
             "namespace-open/x namespace-pending/x account/namespaces account/robot/x description/x trust/key/x "
             "trust/removed/x trust/imported/x trust/version trust/keyless/x scan/result/x scan/database/x "
             "scan/options scan/retry scan/update")) {
    expect(key, key);
  }
  expect("link/a/b@d:0", "a/b");
  expect("repository/a/b", "a/b");
  expect("object/x", "object/x");
}

TEST(Scopes, UploadsPushesAndDeletesConcernReaders) {
  Fixture fixture;
  const auto concerns_readers = [&fixture](const catalog::Planner& planner) {
    bool scoped = false;
    const auto done = fixture.submit([&](const catalog::Planning& planning) {
      auto plan = planner(planning);
      scoped = plan && has_scoped_write(plan->commit.value());
      return plan;
    });
    EXPECT_TRUE(done);
    return scoped;
  };
  EXPECT_TRUE(concerns_readers(fixture.linking("app", "layer")));
  EXPECT_TRUE(concerns_readers([](const catalog::Planning& planning) {
    return plan_delete_blob(planning, catalog::testing::name("app"), catalog::testing::digest("layer"));
  }));
  ASSERT_TRUE(fixture.submit(fixture.linking("app", "layer")));
  EXPECT_TRUE(concerns_readers(fixture.putting("app", "image", catalog::testing::image({"layer"}), {"v1"})));
  EXPECT_TRUE(concerns_readers([](const catalog::Planning& planning) {
    return plan_delete_tag(planning, catalog::testing::name("app"), catalog::testing::tag("v1"));
  }));
}

TEST(RegistrationSteps, RenewsOnlyWhileReadsArriveAndRetiresWhenIdleRevokedOrStopping) {
  using Record = RegistrationState::Record;
  const auto step = [](const RegistrationState& state) { return next_registration_step(state, 2s, 30s); };
  EXPECT_EQ(step({}), RegistrationStep::wait);
  EXPECT_EQ(step({.wanted = true}), RegistrationStep::enroll);
  EXPECT_EQ(step({.wanted = true, .stopping = true}), RegistrationStep::wait);
  EXPECT_EQ(step({.record = Record::active, .used = true, .remaining = 1001ms}), RegistrationStep::wait);
  EXPECT_EQ(step({.record = Record::active, .used = true, .remaining = 1s}), RegistrationStep::renew);
  EXPECT_EQ(step({.record = Record::active, .used = false, .idle = 29s}), RegistrationStep::wait);
  EXPECT_EQ(step({.record = Record::active, .idle = 30s}), RegistrationStep::retire);
  EXPECT_EQ(step({.record = Record::active, .stopping = true}), RegistrationStep::retire);
  EXPECT_EQ(step({.record = Record::revoked, .used = true}), RegistrationStep::retire);
  EXPECT_EQ(pause_after_revocation(2s, 1), 4s);
  EXPECT_EQ(pause_after_revocation(2s, 1000), 32s);
}

class LedgerTest : public ::testing::Test {
 protected:
  LedgerTest() {
    ledger.put_reader({.boot = "long", .node = "a", .span = 2s, .create = 1});
    ledger.put_reader({.boot = "short", .node = "b", .span = 1s, .create = 2});
    ledger.apply(10, true, at(0s));
  }
  Ledger ledger;
};

TEST_F(LedgerTest, ChangeIsStableOnceEveryReaderHasConfirmedIt) {
  ledger.apply(11, false, at(0s));
  ledger.confirm("long", 10);
  ledger.confirm("short", 9);
  EXPECT_EQ(ledger.stable(at(1ms)), 9U);
  ASSERT_EQ(ledger.blockers(11, at(1ms)).size(), 1U);
  ledger.confirm("short", 10);
  EXPECT_EQ(ledger.stable(at(1ms)), 11U);
}

TEST_F(LedgerTest, SilentReaderBlocksForATenthLongerThanItsOwnLease) {
  EXPECT_EQ(ledger.time_left(10, at(0s)), 2200ms);
  ledger.confirm("long", 10);
  EXPECT_EQ(ledger.stable(at(1099ms)), 9U);
  EXPECT_EQ(ledger.stable(at(1100ms)), 10U);
}

TEST_F(LedgerTest, ReaderBlocksNoChangeFromBeforeItsRegistration) {
  ledger.remove_reader("long");
  ledger.put_reader({.boot = "short", .node = "b", .span = 1s, .create = 12});
  ledger.apply(13, true, at(0s));
  EXPECT_EQ(ledger.stable(at(0s)), 12U);
}

TEST_F(LedgerTest, RevokedReaderBlocksUntilItsLastLeaseHasRunOut) {
  ledger.remove_reader("long");
  ledger.put_reader({.boot = "short", .node = "b", .span = 1s, .create = 2, .revoked_at = at(500ms)});
  ledger.apply(12, true, at(1500ms));
  EXPECT_EQ(ledger.stable(at(1599ms)), 11U);
  EXPECT_EQ(ledger.stable(at(1600ms)), 12U);
}

TEST(Ledger, NothingFromBeforeARestartIsStableUntilItsRevisionIsConfirmed) {
  Ledger ledger;
  ledger.put_reader({.boot = "one", .node = "a", .span = 2s, .create = 1});
  ledger.restart_at(10, at(0s));
  EXPECT_EQ(ledger.to_confirm(5), 10U);
  ledger.confirm("one", 9);
  EXPECT_EQ(ledger.stable(at(0s)), 0U);
  ledger.confirm("one", 10);
  EXPECT_EQ(ledger.stable(at(0s)), 10U);
}

TEST(Lease, CountsFromTheStartOfTheBarrier) {
  Lease lease;
  lease.grant(lease.begin_renewal({5s}), 2s, 10, 1);
  EXPECT_EQ(lease.remaining({6500ms}), 500ms);
}

TEST(Lease, KeepsAPromiseFromDuringTheBarrierAndDropsOneFromBeforeIt) {
  Lease lease;
  const Lease::Renewal early = lease.begin_renewal({});
  lease.raise_floor(20);
  lease.grant(early, 2s, 10, 1);
  EXPECT_EQ(lease.floor(), 20U);
  lease.grant(lease.begin_renewal({}), 2s, 7, 1);  // The store was restored.
  EXPECT_EQ(lease.floor(), 7U);
}

TEST(Lease, EndedRegistrationGetsNoFurtherLease) {
  Lease lease;
  const Lease::Renewal slow = lease.begin_renewal({});
  lease.grant(slow, 2s, 10, 1);
  lease.end(1);
  lease.grant(lease.begin_renewal({}), 2s, 10, 1);
  lease.end(12);
  lease.grant(slow, 2s, 10, 1);
  EXPECT_EQ(lease.remaining({}), 0s);
  lease.grant(lease.begin_renewal({}), 2s, 14, 14);
  EXPECT_EQ(lease.remaining({}), 2s);
}

TEST(Plans, LateRevocationOrRemovalSparesANewerRegistration) {
  Fixture fixture;
  const auto enroll = [&fixture] {
    const auto done = fixture.submit([](const catalog::Planning& now) { return plan_enroll(now, "boot", "n1", 2s); });
    return Reader{.boot = "boot", .node = "n1", .span = 2s, .create = done.value().revision};
  };
  const auto changes = [&fixture](const Reader& reader, decltype(&plan_remove) plan) {
    return sim::run(fixture.world, fixture.executor, submit_for(*fixture.catalog, reader, plan)).value();
  };
  const Reader first = enroll();
  EXPECT_TRUE(changes(first, plan_revoke));
  EXPECT_TRUE(catalog::decode<catalog::ReaderRecord>(fixture.now().get("reader/boot").value()->value).value().revoked);
  EXPECT_FALSE(changes(first, plan_revoke));
  EXPECT_TRUE(changes(first, plan_remove));
  enroll();
  EXPECT_FALSE(changes(first, plan_revoke));
  EXPECT_FALSE(changes(first, plan_remove));
}

TEST(Coordinators, TakeTurnsAndSkipAvoidedReaders) {
  const auto chosen = [](Revision turn, const std::string& avoided) {
    const std::vector<Reader> all{{.boot = "c", .node = "c"}, {.boot = "a", .node = "a"}, {.boot = "b", .node = "b"}};
    const auto is_avoided = [&](const Reader& one) { return avoided.contains(one.node); };
    std::string nodes;
    for (const Reader& one : coordinators_of(all, turn * revisions_per_coordinator, is_avoided)) nodes += one.node;
    return nodes;
  };
  EXPECT_EQ(chosen(0, ""), "ab");
  EXPECT_EQ(chosen(2, ""), "ca");
  EXPECT_EQ(chosen(0, "a"), "bc");
  EXPECT_EQ(chosen(2, "a"), "cb");
  EXPECT_EQ(chosen(0, "abc"), "");
}

TEST(Coordinators, WaitForAViewThatIsAlwaysSlightlyLate) {
  ViewLag lag;
  io::MonotonicTime now;
  for (Revision wanted = 3; wanted < 100; ++wanted, now = now + 5ms) {
    EXPECT_GE(lag.time_to_wait(wanted, wanted - 3, now), ViewLag::tolerated - 10ms);
  }
}

TEST(Coordinators, DeclineAtOnceUntilTheViewHasCaughtUp) {
  ViewLag lag;
  const io::MonotonicTime first;
  EXPECT_EQ(lag.time_to_wait(11, 10, first), ViewLag::tolerated);
  EXPECT_EQ(lag.time_to_wait(12, 10, first + 70ms), 0ms);
  EXPECT_EQ(lag.time_to_wait(13, 11, first + 160ms), 0ms);
  EXPECT_EQ(lag.time_to_wait(14, 13, first + 170ms), ViewLag::tolerated);
  EXPECT_EQ(lag.time_to_wait(3, 2, first + 170ms + ViewLag::memory), ViewLag::tolerated) << "after a restore";
}

}  // namespace
}  // namespace hansa::read_lease::rules_test
