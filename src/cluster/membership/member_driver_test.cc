// Tests joins, drains and liveness with several members on one metadata store, in virtual time.
#include "cluster/membership/member_driver.h"

#include "cluster/testing/members_fixture.h"

namespace hansa::cluster::member_driver_test {
namespace {

using catalog::testing::digest;
using testing::Cluster;
using testing::Member;

TEST_F(Cluster, NewMemberEntersTheLayoutAndIsBackfilled) {
  push("old", {"n1"});
  start("n2");
  EXPECT_TRUE(until([this] { return layout_size() == 2 && covers("n2", "old") && covers("n1", "old"); }));
  EXPECT_TRUE(disks["n2"].here.contains(digest("old")));
  EXPECT_EQ(fixture.now().layout().value()->record.write_copies, 2U);
}

TEST_F(Cluster, LivenessRecordReportsTrafficOnlyAfterALargeChange) {
  const auto published = [this] { return fixture.now().alive("n1").value()->record; };
  ASSERT_TRUE(until([&published] { return published().uploads == 7; }));  // The first record has all figures.
  loads["n1"].sent = 700 * KiB;
  loads["n1"].received = 700 * KiB;
  EXPECT_TRUE(until([&published] { return published().sent == 700 * KiB && published().received == 700 * KiB; }));
  loads["n1"].sent += 1000;
  EXPECT_FALSE(until([&published] { return published().sent != 700 * KiB; }));
}

TEST_F(Cluster, LivenessRecordReportsEveryChangeInMissingBlobs) {
  const auto published = [this] { return fixture.now().alive("n1").value()->record; };
  ASSERT_TRUE(until([&published] { return published().uploads == 7; }));
  loads["n1"].missing = 1;
  EXPECT_TRUE(until([&published] { return published().missing == 1; }, std::chrono::seconds(5)));
  loads["n1"].missing = 0;
  EXPECT_TRUE(until([&published] { return published().missing == 0; }, std::chrono::seconds(5)));
}

TEST_F(Cluster, DrainWaitsUntilTheOtherMembersHaveEveryBlob) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  start("n3");
  ASSERT_TRUE(until([this] { return layout_size() == 3 && fixture.now().watermark("n3").value().has_value(); }));
  network = false;
  push("fresh", {"n2", "n3"});
  drain("n3");
  EXPECT_FALSE(until([this] { return state("n3") == "gone"; }));  // n1 lacks the blob.
  network = true;
  EXPECT_TRUE(until([this] { return state("n3") == "gone"; }));
  EXPECT_TRUE(disks["n1"].here.contains(digest("fresh")));
  EXPECT_EQ(layout_size(), 2U);
}

TEST_F(Cluster, ForgottenMemberThatStillRunsIsDisplaced) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  Member& second = *members["n2"];
  second.driver->end();  // Its liveness lease is lost.
  ASSERT_TRUE(until([this] { return fixture.now().mod_of(catalog::keys::alive("n2")).value() == 0; }));
  fixture.must([](const catalog::Planning& p) { return plan_forget(p, "n2"); });
  EXPECT_TRUE(until([&second] { return second.driver->displaced(); }));
  EXPECT_EQ(state("n2"), "gone");
}

TEST_F(Cluster, MemberRegistersAgainIfTheStoreLosesItsRecord) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  fixture.must([](const catalog::Planning& p) -> Result<catalog::Plan> {
    return catalog::Plan{meta::Commit{p.operation, {}, {}, {catalog::keys::node("n2"), catalog::keys::alive("n2")}},
                         {}};
  });
  EXPECT_TRUE(until([this] { return fixture.now().alive("n2").value().has_value() && state("n2") == "active"; }));
  EXPECT_FALSE(members["n2"]->driver->displaced());
}

TEST_F(Cluster, LostLivenessRecordIsWrittenAgain) {
  const std::string key = catalog::keys::alive("n1");
  const auto has_record = [&] { return fixture.now().mod_of(key).value() != 0; };
  members["n1"]->driver->end();
  ASSERT_TRUE(until([&] { return !has_record(); }));
  EXPECT_TRUE(until(has_record, std::chrono::seconds(5)));
  // A restored store may have the lease but not the record.
  const meta::Commit remove{"restore", {}, {}, {key}};
  fixture.must([&](const catalog::Planning&) -> Result<catalog::Plan> { return catalog::Plan{remove, {}}; });
  EXPECT_TRUE(until(has_record, std::chrono::seconds(5)));
  EXPECT_FALSE(members["n1"]->driver->displaced());
}

TEST_F(Cluster, ForgettingOneOfTwoMembersLowersTheWriteQuorumToOne) {
  start("n2");
  ASSERT_TRUE(until([this] { return layout_size() == 2; }));
  kill("n2");
  EXPECT_FALSE(until([this] { return layout_size() == 1; }, std::chrono::minutes(1)));
  fixture.must([](const catalog::Planning& p) { return plan_forget(p, "n2"); });
  EXPECT_TRUE(until([this] { return layout_size() == 1; }));
  EXPECT_EQ(fixture.now().layout().value()->record.write_copies, 1U);
}

TEST_F(Cluster, MembershipShowsLivenessAndLoad) {
  auto seen = Members::open(*fixture.store, *fixture.catalog, io::NodeId("n1")).value();
  EXPECT_EQ(seen->members().size(), 1U);
  start("n2");
  ASSERT_TRUE(until([&] {
    const auto all = seen->members();
    return all.size() == 2 && all[1].in_layout && all[1].alive && all[1].load.uploads == 7;
  }));
  kill("n2");
  EXPECT_TRUE(until([&] { return !seen->members()[1].alive; }));
}

}  // namespace
}  // namespace hansa::cluster::member_driver_test
