#include "cluster/join/discovery.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace hansa::cluster::discovery_test {
namespace {

using StepKind = DiscoveryStep::Kind;

DiscoveryReply fresh_at(const std::string& address) {
  return {.state = DiscoveryReply::State::fresh, .address = address, .first = "a:1"};
}

DiscoveryReply member_at(const std::string& address) {
  return {.state = DiscoveryReply::State::member, .address = address, .first = "a:1", .fingerprint = "ab12"};
}

// Returns the step of the first node, if b:1 is fresh and c:1 gives `third`.
DiscoveryStep step_of_first(Result<DiscoveryReply> third, const DiscoveryReply& own = fresh_at("a:1")) {
  return plan_discovery(own, {{"b:1", fresh_at("b:1")}, {"c:1", std::move(third)}});
}

TEST(Discovery, OnlyTheFirstNodeCreatesTheCluster) {
  EXPECT_EQ(step_of_first(fresh_at("c:1")).kind, StepKind::create);
  EXPECT_EQ(plan_discovery(fresh_at("b:1"), {{"a:1", fresh_at("a:1")}}).kind, StepKind::wait);
}

TEST(Discovery, TheFirstNodeJoinsAnyMember) {
  const auto step =
      plan_discovery(fresh_at("a:1"), {{"b:1", make_error(ErrorCode::timeout, "late")}, {"c:1", member_at("c:1")}});
  EXPECT_EQ(step.kind, StepKind::join);
  EXPECT_EQ(step.members, std::vector{member_at("c:1")});
}

TEST(Discovery, AnyDoubtAboutANodePreventsANewCluster) {
  DiscoveryReply former = fresh_at("c:1");
  former.state = DiscoveryReply::State::former_member;
  DiscoveryReply other_list = fresh_at("c:1");
  other_list.first = "c:1";
  const std::vector<Result<DiscoveryReply>> doubts{make_error(ErrorCode::unavailable, "refused"), fresh_at("b:1"),
                                                   member_at("d:1"), former, other_list};
  for (const auto& doubt : doubts) {
    const auto step = step_of_first(doubt);
    EXPECT_EQ(step.kind, StepKind::wait);
    EXPECT_THAT(step.reason, testing::StartsWith("c:1: "));
  }
  former.address = "a:1";
  EXPECT_EQ(step_of_first(fresh_at("c:1"), former).kind, StepKind::wait);
}

TEST(Discovery, AReplyNeedsTheSecretAndTheNonce) {
  const std::string query = make_discovery_query("secret", "n1");
  ASSERT_TRUE(is_discovery_query(query));
  EXPECT_FALSE(reply_to_discovery("other", query, fresh_at("a:1")));
  for (const DiscoveryReply& reply : {fresh_at("a:1"), member_at("b:1")}) {
    const std::string message = reply_to_discovery("secret", query, reply).value();
    EXPECT_EQ(read_discovery_reply("secret", "n1", message).value(), reply);
    EXPECT_FALSE(read_discovery_reply("other", "n1", message));
    EXPECT_FALSE(read_discovery_reply("secret", "n2", message));
    EXPECT_FALSE(read_discovery_reply("secret", "n1", query));
    EXPECT_FALSE(reply_to_discovery("secret", message, reply));
    for (std::size_t i = 0; i < message.size(); ++i) {
      std::string changed = message;
      changed[i] = '#';
      EXPECT_FALSE(read_discovery_reply("secret", "n1", changed));
    }
  }
}

TEST(MemberList, NeedsTheSecret) {
  const std::vector<ListedMember> members{{"a:1", ""}, {"b:1", "etcd needs it"}, {"c:1", ""}};
  const std::string query = make_members_query("secret", "n1");
  const std::string message = reply_with_members("secret", query, members).value();
  EXPECT_EQ(read_members_reply("secret", "n1", message).value(), members);
  EXPECT_FALSE(read_members_reply("secret", "n2", message));
  EXPECT_FALSE(reply_with_members("another", query, members));
  EXPECT_FALSE(reply_with_members("secret", make_discovery_query("secret", "n1"), members));
}

TEST(MemberList, UpdateMustKeepAllMembersAndBeginWithOneThatMayStop) {
  const std::vector<ListedMember> members{{"a:1", ""}, {"b:1", "etcd needs it"}};
  EXPECT_TRUE(check_update({"b:1", "a:1"}, members));
  EXPECT_TRUE(check_update({"a:1"}, {}));
  EXPECT_TRUE(check_update({"a:1"}, members).error().message.contains("b:1. Run `hansa cluster drain`"));
  EXPECT_TRUE(check_update({"a:1", "b:1", "new:1"}, members).error().message.contains("b:1 first, but etcd needs it"));
}

}  // namespace
}  // namespace hansa::cluster::discovery_test
