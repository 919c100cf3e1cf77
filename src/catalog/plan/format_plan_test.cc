// Tests of raising the format of a registry, and of the registration of nodes that lack it.
#include "catalog/plan/format_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "catalog/plan/member_plan.h"
#include "catalog/plan/stateless_plan.h"
#include "catalog/testing/fixture.h"

namespace hansa::catalog::format_plan_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// Starts with member n1, which supports format 3.
class Formats : public ::testing::Test {
 protected:
  Formats() { fixture.must(starting("n1", 3)); }

  static NodeRecord supporting(const std::string& id, std::uint32_t format) {
    NodeRecord record;
    record.addresses = {"http://" + id + ":5000", id + ":5001"};
    record.version = "v" + std::to_string(format);
    record.format = format;
    return record;
  }
  static Planner starting(const std::string& id, std::uint32_t format) {
    return [=](const Planning& p) { return plan_node_start(p, id, supporting(id, format)); };
  }
  static Planner registering(const std::string& id, std::uint32_t format) {
    return [=](const Planning& p) { return plan_register(p, id, supporting(id, format), 0, SameAddress::keep); };
  }
  static Planner raising(std::uint32_t format) {
    return [=](const Planning& p) { return plan_raise_format(p, format); };
  }
  void stop(const std::string& id) {
    fixture.must([id](const Planning& p) -> Result<Plan> {
      return Plan{meta::Commit{p.operation, {}, {}, {keys::alive(id)}}, std::nullopt};
    });
  }
  Plan planned(const Planner& planner) {
    auto view = fixture.now();
    return planner(Planning{view, "op", {}}).value();
  }
  std::uint32_t format() {
    auto view = fixture.now();
    return format_of(view).value();
  }

  testing::Fixture fixture;
};

TEST_F(Formats, RaiseWaitsForAMemberThatIsDown) {
  fixture.must(starting("n2", 2));
  stop("n2");
  const auto refused = fixture.submit(raising(3));
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("n2 (version v2)"));
  EXPECT_THAT(refused.error().message, Not(HasSubstr("n1")));
  fixture.must(starting("n2", 3));
  EXPECT_EQ(format(), first_format) << "an upgrade alone raises nothing";
  fixture.must(raising(3));
  EXPECT_EQ(format(), 3U);
}

TEST_F(Formats, RaiseIgnoresAForgottenMember) {
  fixture.must(starting("n2", 2));
  stop("n2");
  fixture.must([](const Planning& p) { return plan_forget(p, "n2"); });
  fixture.must(raising(3));
  EXPECT_EQ(fixture.refusal(starting("n2", 2)), ErrorCode::unsupported);
}

TEST_F(Formats, RollBackWithdrawsTheSupport) {
  stop("n1");
  fixture.must(starting("n1", 2));
  EXPECT_EQ(fixture.refusal(raising(3)), ErrorCode::precondition);
}

TEST_F(Formats, FormatIsNeverLowered) {
  fixture.must(raising(3));
  EXPECT_FALSE(fixture.submit(raising(2)).value().changed);
  EXPECT_EQ(format(), 3U);
}

TEST_F(Formats, OlderNodeLosesAgainstAnEarlierRaise) {
  const Plan on_disk = planned(starting("n2", 2));
  const Plan on_bucket = planned(registering("n2", 2));
  fixture.must(raising(3));
  EXPECT_TRUE(fixture.conflicts(on_disk));
  EXPECT_TRUE(fixture.conflicts(on_bucket));
  EXPECT_EQ(fixture.refusal(starting("n2", 2)), ErrorCode::unsupported);
  EXPECT_EQ(fixture.refusal(registering("n2", 2)), ErrorCode::unsupported);
}

TEST_F(Formats, RaiseLosesAgainstAnEarlierRollBack) {
  stop("n1");
  const Plan raise = planned(raising(3));
  fixture.must(starting("n1", 2));
  EXPECT_TRUE(fixture.conflicts(raise));
}

TEST_F(Formats, RaiseLosesAgainstAnEarlierStatelessNode) {
  const Plan raise = planned(raising(3));
  fixture.must(registering("n2", 2));
  EXPECT_TRUE(fixture.conflicts(raise));
}

}  // namespace
}  // namespace hansa::catalog::format_plan_test
