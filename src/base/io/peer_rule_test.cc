#include "base/io/peer_rule.h"

#include <gtest/gtest.h>

#include <array>

#include "base/io/peer_records.h"

namespace hansa::io::peer_rule_test {
namespace {

using namespace std::chrono_literals;

constexpr PeerUse freely = PeerUse::freely;
constexpr PeerUse last = PeerUse::last;
constexpr PeerUse never = PeerUse::never;
const MonotonicTime now = MonotonicTime() + 1h;

PeerRecord penalised(std::set<PeerCause> causes, Duration left = 1s, PeerState state = PeerState::up) {
  return {.state = state, .penalty = {.causes = std::move(causes), .until = now + left}};
}

TEST(PeerRule, EachCauseAffectsOnlyItsWork) {
  constexpr std::array works = {PeerWork::any, PeerWork::replicas, PeerWork::chains, PeerWork::commits,
                                PeerWork::requests};
  struct Row {
    PeerRecord record;
    std::string causes;
    std::array<PeerUse, 5> uses;  // In the order of `works`.
  };
  const std::vector<Row> rows = {
      {{}, "", {freely, freely, freely, freely, freely}},
      {{.state = PeerState::up}, "", {freely, freely, freely, freely, freely}},
      {{.state = PeerState::late}, "late ", {last, last, last, last, last}},
      {{.state = PeerState::down}, "down ", {last, last, last, last, never}},
      {{.unready = true}, "unready ", {last, last, last, last, last}},
      {{.slow = {{Resource::cpu, 1ms}}}, "slow ", {last, last, last, last, last}},
      {{.cannot_store = true}, "cannot_store ", {freely, last, freely, freely, freely}},
      {penalised({PeerCause::late_replica}), "late_replica ", {freely, last, freely, freely, freely}},
      {penalised({PeerCause::slow_relay}), "slow_relay ", {freely, last, freely, freely, freely}},
      {penalised({PeerCause::failed_tracker}), "failed_tracker ", {freely, freely, never, freely, freely}},
      {penalised({PeerCause::wrong_bytes}), "wrong_bytes ", {freely, freely, never, freely, freely}},
      {penalised({PeerCause::failed_writer}), "failed_writer ", {freely, freely, freely, never, freely}},
      {penalised({PeerCause::wrong_bytes}, 0s), "", {freely, freely, freely, freely, freely}},
      {penalised({PeerCause::slow_relay, PeerCause::failed_tracker}),
       "slow_relay failed_tracker ",
       {freely, last, never, freely, freely}},
      {penalised({PeerCause::failed_writer}, 1s, PeerState::late),
       "late failed_writer ",
       {last, last, last, never, last}}};
  for (const Row& row : rows) {
    for (std::size_t i = 0; i < works.size(); ++i) {
      const PeerVerdict verdict = judge_peer(row.record, works[i], now);
      std::string causes;
      for (const PeerCause cause : verdict.causes) causes += std::string(kind_of(cause).name) + " ";
      EXPECT_EQ(causes, row.causes);
      EXPECT_EQ(verdict.use, row.uses[i]) << row.causes << "for " << to_string(works[i]);
    }
    EXPECT_EQ(row.record.is_avoided(), row.uses[0] != freely) << row.causes;
  }
}

TEST(PeerTable, APenaltyIsNeverShortenedAndANewOneDropsTheOldCauses) {
  PeerRecords records;
  const NodeId peer("a");
  records.set_state(peer, PeerState::up);
  records.penalise(peer, PeerCause::wrong_bytes, now, 10min);
  records.penalise(peer, PeerCause::late_replica, now, 3s);
  EXPECT_EQ(records.avoidances(now + 9min), (Avoidances{{"a", {"late_replica", "wrong_bytes"}}}));
  EXPECT_EQ(records.avoidances(now + 10min), Avoidances());
  records.penalise(peer, PeerCause::failed_writer, now + 10min, 3s);
  EXPECT_EQ(records.avoidances(now + 10min), (Avoidances{{"a", {"failed_writer"}}}));
}

TEST(PeerTable, TheMembersOwnVerdictReplacesAPenaltyForDelays) {
  PeerRecords records;
  const NodeId peer("a");
  records.set_state(peer, PeerState::up);
  records.penalise(peer, PeerCause::slow_relay, now, 10min);
  records.set_reports(NodeId("self"), {});
  EXPECT_EQ(records.avoidances(now), (Avoidances{{"a", {"slow_relay"}}}));
  records.set_reports(NodeId("self"), {{peer, {.slow = {{Resource::link, 1ms}}}}});
  EXPECT_EQ(records.avoidances(now), (Avoidances{{"a", {"slow"}}}));
  records.set_reports(NodeId("self"), {});
  EXPECT_EQ(records.avoidances(now), Avoidances());
  EXPECT_TRUE(records.is_working(peer));
}

TEST(PeerTable, ALimitedListPrefersPenaltiesAndARecordWithOnlyAPenaltyEndsWithIt) {
  PeerRecords records;
  records.set_state(NodeId("a"), PeerState::down);
  records.penalise(NodeId("b"), PeerCause::failed_tracker, now, 5s);
  EXPECT_EQ(records.avoidances(now, 1), (Avoidances{{"b", {"failed_tracker"}}}));
  records.penalise(NodeId("c"), PeerCause::failed_tracker, now + 5s, 5s);
  EXPECT_FALSE(records.all().contains(NodeId("b")));
  EXPECT_EQ(records.state_of(NodeId("a")), PeerState::down);
}

}  // namespace
}  // namespace hansa::io::peer_rule_test
