// Tests of joining, draining and forgetting members, and of the member records.
#include "catalog/plan/member_plan.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::catalog::member_plan_test {
namespace {

using testing::digest;
using testing::Fixture;

NodeRecord record_of(const std::string& id, const std::string& boot = "1") {
  NodeRecord record;
  record.disk = "disk-" + id;
  record.boot = boot;
  record.addresses = {"http://" + id + ":5000", id + ":5001"};
  return record;
}

// Starts with member n1 and the task leadership that layout changes need.
class Members : public ::testing::Test {
 protected:
  Members() {
    fixture.must([](const Planning& p) -> Result<Plan> {
      return Plan{meta::Commit{p.operation, {}, {{"task/layout", encode_operation_id(p.operation), 0}}, {}},
                  std::nullopt};
    });
    task = {"task/layout", fixture.now().get("task/layout").value()->create};
    fixture.must(starting("n1", fixture.node_record()));  // Bootstrap does not create a liveness lease.
  }
  Planner starting(const std::string& id, const NodeRecord& record) const {
    return [id, record](const Planning& p) { return plan_node_start(p, id, record); };
  }
  Planner changing() const {
    return [t = task](const Planning& p) { return plan_layout_change(p, t); };
  }
  Planner draining(const std::string& id) const {
    return [id](const Planning& p) { return plan_drain(p, id); };
  }
  Planner undraining(const std::string& id) const {
    return [id](const Planning& p) { return plan_undrain(p, id); };
  }
  Planner leaving(const std::string& id) const {
    return [id, t = task](const Planning& p) { return plan_leave(p, id, t); };
  }
  Planner forgetting(const std::string& id) const {
    return [id](const Planning& p) { return plan_forget(p, id); };
  }
  // Writes a watermark for the current layout and revision.
  void put_watermark(const std::string& id, std::vector<oci::Digest> exceptions = {}) {
    ReplicationWatermark watermark;
    const auto node = fixture.now().node(id).value();
    watermark.disk = node->record.disk;
    watermark.at[layout().number] = fixture.now().revision();
    watermark.exceptions = std::move(exceptions);
    fixture.must([id, watermark, boot = node->record.boot](const Planning& p) {
      return plan_put_watermark(p, id, boot, watermark);
    });
  }
  void end_lease(const std::string& id) {
    fixture.must([id](const Planning& p) -> Result<Plan> {
      return Plan{meta::Commit{p.operation, {}, {}, {keys::alive(id)}}, std::nullopt};
    });
  }
  void join(const std::string& id) {
    fixture.must(starting(id, record_of(id)));
    fixture.must(changing());
  }
  // Creates three fully replicated members, then starts to drain n3.
  void drain_third() {
    join("n2");
    put_watermark("n1");
    put_watermark("n2");
    join("n3");
    for (const char* id : {"n1", "n2", "n3"}) put_watermark(id);
    fixture.must(draining("n3"));
  }
  ClusterLayout layout() { return fixture.now().layout().value()->record; }
  std::string state(const std::string& id) { return fixture.now().node(id).value()->record.state_name(); }
  bool changes() { return fixture.submit(changing()).value().changed; }

  Fixture fixture;
  TaskLeadership task;
};

TEST_F(Members, SecondMemberRaisesWriteQuorumPermanently) {
  EXPECT_EQ(layout().write_copies, 1U);
  EXPECT_FALSE(changes());
  join("n2");
  EXPECT_EQ(layout().members, (std::vector<std::string>{"n1", "n2"}));
  EXPECT_EQ(layout().previous, (std::vector<std::string>{"n1"}));
  EXPECT_EQ(layout().write_copies, 2U);
  end_lease("n2");
  EXPECT_FALSE(changes());  // A dead member is not removed automatically.
  EXPECT_EQ(fixture.refusal(fixture.linking("app", "x")), ErrorCode::conflict);
}

TEST_F(Members, OneJoinsAtATime) {
  join("n2");
  fixture.must(starting("n3", record_of("n3")));
  EXPECT_FALSE(changes());
  put_watermark("n1");
  EXPECT_FALSE(changes());
  put_watermark("n2");
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members.size(), 3U);
}

// n2 dies before writing a watermark for the layout, so the layout never settles.
TEST_F(Members, NodeNeededForQuorumJoinsImmediately) {
  join("n2");
  for (const char* id : {"n3", "n4", "n5"}) fixture.must(starting(id, record_of(id)));
  end_lease("n3");
  EXPECT_FALSE(changes());
  end_lease("n2");
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members, (std::vector<std::string>{"n1", "n2", "n4"}));
  EXPECT_EQ(layout().write_copies, 2U);
  EXPECT_FALSE(changes()) << "n5 is not needed for the quorum";
}

// For example, a member may be drained because its disk is full.
TEST_F(Members, LaggingMemberLeavesOnceOthersAreReplicated) {
  drain_third();
  fixture.must(undraining("n3"));
  fixture.must(starting("n4", record_of("n4")));
  ASSERT_TRUE(changes());  // n3 never writes a watermark for this layout.
  fixture.must(draining("n3"));
  for (const char* id : {"n1", "n2"}) put_watermark(id);
  EXPECT_FALSE(changes());
  put_watermark("n4");
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members, (std::vector<std::string>{"n1", "n2", "n4"}));
}

TEST_F(Members, AChangedAddressIsTheSameMember) {
  join("n2");
  put_watermark("n2");
  end_lease("n2");
  NodeRecord moved = record_of("n2", "2");
  moved.addresses.client = "https://elsewhere:443";
  fixture.must(starting("n2", moved));
  EXPECT_FALSE(changes());
  EXPECT_TRUE(fixture.now().watermark("n2").value());
  EXPECT_EQ(fixture.now().node("n2").value()->record.addresses, moved.addresses);
}

TEST_F(Members, AddressOfALiveMemberIsRefused) {
  NodeRecord first = record_of("n2");
  first.addresses.client = "https://n2";
  fixture.must(starting("n2", first));
  NodeRecord copy = record_of("n3");
  copy.addresses.client = "https://N2:443/";
  EXPECT_EQ(fixture.refusal(starting("n3", copy)), ErrorCode::conflict);
  copy.addresses = {"https://n3", first.addresses.peer};
  EXPECT_EQ(fixture.refusal(starting("n3", copy)), ErrorCode::conflict);
  end_lease("n2");
  fixture.must(starting("n3", copy));
  EXPECT_EQ(fixture.refusal(starting("n2", first)), ErrorCode::conflict) << "its replacement is running";
}

TEST_F(Members, LiveMemberLeavesOnlyWithItsConsentToThisDrain) {
  drain_third();
  EXPECT_TRUE(changes());
  for (const char* id : {"n1", "n2"}) put_watermark(id);
  const auto consent = [this](Revision at) {
    AliveRecord alive;
    alive.boot = "1";
    alive.may_leave_at = at;
    fixture.must([alive](const Planning& p) { return plan_alive(p, "n3", alive, 0); });
  };
  const Revision drain = fixture.now().node("n3").value()->mod;
  for (const Revision earlier : {Revision{0}, drain - 1}) {
    consent(earlier);
    EXPECT_EQ(fixture.refusal(leaving("n3")), ErrorCode::conflict);
  }
  consent(drain);
  fixture.must(leaving("n3"));
}

TEST_F(Members, DrainNeedsTwoOthersThatAreActive) {
  join("n2");
  EXPECT_EQ(fixture.refusal(draining("n2")), ErrorCode::referenced);
  EXPECT_EQ(fixture.refusal(draining("unknown")), ErrorCode::not_found);
}

TEST_F(Members, LeavesOnlyWhenOthersAreReplicated) {
  drain_third();
  EXPECT_EQ(fixture.refusal(leaving("n3")), ErrorCode::conflict);  // Still in the layout.
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members.size(), 2U);
  put_watermark("n1");
  EXPECT_EQ(fixture.refusal(leaving("n3")), ErrorCode::conflict);  // n2 has no watermark for this layout.
  put_watermark("n2");
  fixture.must(leaving("n3"));
  EXPECT_EQ(state("n3"), "gone");
  EXPECT_EQ(fixture.now().mod_of(keys::alive("n3")).value(), 0U);
  EXPECT_EQ(fixture.now().mod_of(keys::watermark("n3")).value(), 0U);

  // An automatic restart of the drained node must not undo the drain.
  EXPECT_EQ(fixture.refusal(starting("n3", record_of("n3", "2"))), ErrorCode::denied);
  fixture.must(undraining("n3"));
  EXPECT_EQ(state("n3"), "gone");
  fixture.must(starting("n3", record_of("n3", "2")));
  EXPECT_EQ(state("n3"), "active");
  EXPECT_EQ(fixture.refusal(undraining("unknown")), ErrorCode::not_found);
}

TEST_F(Members, AnEmptyDiskTakesTheNameOfADrainedMember) {
  drain_third();
  EXPECT_TRUE(changes());
  put_watermark("n1");
  put_watermark("n2");
  fixture.must(leaving("n3"));
  NodeRecord fresh = record_of("n3", "2");
  fresh.disk = "another";
  fixture.must(starting("n3", fresh));
  EXPECT_EQ(state("n3"), "active");
}

// n2 is down, so the newest layout never settles and the new node n0 has to wait.
TEST_F(Members, UndrainedMemberRejoinsWhileAnotherIsDown) {
  drain_third();
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members.size(), 2U);
  fixture.must(starting("n0", record_of("n0")));
  EXPECT_FALSE(changes());
  fixture.must(undraining("n3"));
  EXPECT_EQ(state("n3"), "active");
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members, (std::vector<std::string>{"n1", "n2", "n3"}));
  EXPECT_FALSE(changes());
  EXPECT_EQ(fixture.refusal(undraining("unknown")), ErrorCode::not_found);
}

TEST_F(Members, UnderReplicatedBlobBlocksDrain) {
  fixture.link("app", "rare");
  drain_third();
  EXPECT_TRUE(changes());
  put_watermark("n1", {digest("rare")});
  put_watermark("n2", {digest("rare")});
  EXPECT_EQ(fixture.refusal(leaving("n3")), ErrorCode::conflict);
  put_watermark("n2");
  EXPECT_EQ(fixture.refusal(leaving("n3")), ErrorCode::conflict);  // Only one replica would remain.
  put_watermark("n1");
  fixture.must(leaving("n3"));
}

TEST_F(Members, ForgetRequiresDeadMemberAndLowersQuorum) {
  join("n2");
  EXPECT_EQ(fixture.refusal(forgetting("n2")), ErrorCode::conflict);
  end_lease("n2");
  fixture.must(forgetting("n2"));
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members, (std::vector<std::string>{"n1"}));
  EXPECT_EQ(layout().write_copies, 1U);
  end_lease("n1");
  EXPECT_EQ(fixture.refusal(forgetting("n1")), ErrorCode::referenced);
}

// This happens after a restore on a new machine, which serves briefly before it is added to the layout.
TEST_F(Members, LastMemberCanBeForgottenIfLiveNodeReplacesIt) {
  end_lease("n1");
  fixture.must(starting("n2", record_of("n2")));
  end_lease("n2");
  EXPECT_EQ(fixture.refusal(forgetting("n1")), ErrorCode::referenced);
  fixture.must(starting("n2", record_of("n2", "2")));
  fixture.must(forgetting("n1"));
  EXPECT_TRUE(changes());
  EXPECT_TRUE(changes());
  EXPECT_EQ(layout().members, (std::vector<std::string>{"n2"}));
  EXPECT_EQ(layout().write_copies, 1U);
}

TEST_F(Members, ForgottenMemberReturnsWithoutWatermark) {
  join("n2");
  put_watermark("n1");
  put_watermark("n2");
  end_lease("n2");
  fixture.must(forgetting("n2"));
  fixture.must(starting("n2", record_of("n2", "2")));
  EXPECT_EQ(state("n2"), "active");
  EXPECT_FALSE(fixture.now().watermark("n2").value());
}

TEST_F(Members, RestartDoesNotEndDrain) {
  join("n2");
  put_watermark("n1");
  put_watermark("n2");
  join("n3");
  fixture.must(draining("n3"));
  end_lease("n3");
  fixture.must(starting("n3", record_of("n3", "2")));
  EXPECT_EQ(state("n3"), "draining");
}

TEST_F(Members, SecondProcessOfSameNodeLocksOutFirst) {
  join("n2");
  AliveRecord alive;
  alive.boot = "1";
  alive.uploads = 3;
  const auto renewing = [&alive](const Planning& p) { return plan_alive(p, "n2", alive, 0); };
  fixture.must(renewing);
  EXPECT_EQ(fixture.now().alive("n2").value()->record.uploads, 3U);
  end_lease("n2");
  fixture.must(renewing);  // Recreates the lease.
  end_lease("n2");
  fixture.must(starting("n2", record_of("n2", "2")));
  EXPECT_EQ(fixture.refusal(renewing), ErrorCode::conflict);
  ReplicationWatermark watermark;
  watermark.disk = "disk-n2";
  EXPECT_EQ(fixture.refusal([watermark](const Planning& p) { return plan_put_watermark(p, "n2", "1", watermark); }),
            ErrorCode::conflict);
}

TEST_F(Members, FormerLeaderCannotChangeLayout) {
  fixture.must(starting("n2", record_of("n2")));
  const TaskLeadership old{"task/layout", task.create + 1000};
  auto view = fixture.now();
  const Plan plan = plan_layout_change(Planning{view, "op", {}}, old).value();
  EXPECT_TRUE(fixture.conflicts(plan));
}

TEST_F(Members, ReferencedSinceIsRevisionOfFirstReference) {
  EXPECT_EQ(fixture.now().referenced_since(digest("x")).value(), 0U);
  fixture.link("app", "x");
  const Revision first = fixture.now().referenced_since(digest("x")).value();
  EXPECT_NE(first, 0U);
  fixture.put("app", "m", testing::image({"x"}), {"v1"});
  EXPECT_EQ(fixture.now().referenced_since(digest("x")).value(), first);
  EXPECT_GT(fixture.now().referenced_since(digest("m")).value(), first);
  auto page = fixture.now().referenced_digests(0, 1);
  std::size_t seen = page->digests.size();
  while (page->next) {
    page = fixture.now().referenced_digests(*page->next, 1);
    seen += page->digests.size();
  }
  EXPECT_EQ(seen, 2U);
}

TEST(MemberRecords, UnknownRoleAndStateAreWrittenBackUnchanged) {
  const auto record = decode<NodeRecord>(R"({"f":1,"op":"o","role":"cache","state":"paused"})");
  ASSERT_TRUE(record);
  EXPECT_EQ(record->role, NodeRole::unknown);
  EXPECT_EQ(record->state, NodeState::unknown);
  const std::string text = encode(*record);
  EXPECT_TRUE(text.contains(R"("role":"cache")")) << text;
  EXPECT_TRUE(text.contains(R"("state":"paused")")) << text;
}

TEST(MemberRecords, WatermarkRoundTripsWithUnknownFields) {
  ReplicationWatermark watermark;
  watermark.disk = "d";
  watermark.at = {{3, 17}, {4, 20}};
  watermark.exceptions = {digest("a")};
  watermark.extra = R"({"new":1})";
  const auto back = decode<ReplicationWatermark>(encode(watermark));
  ASSERT_TRUE(back);
  EXPECT_EQ(back->at, watermark.at);
  EXPECT_EQ(back->exceptions, watermark.exceptions);
  EXPECT_EQ(back->extra, watermark.extra);
}

}  // namespace
}  // namespace hansa::catalog::member_plan_test
