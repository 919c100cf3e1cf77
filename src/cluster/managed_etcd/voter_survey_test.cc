#include "cluster/managed_etcd/voter_survey.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace hansa::managed_etcd::voter_survey_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

SurveyedVoter current(std::string name, std::uint64_t term, std::uint64_t entry) {
  return {.name = std::move(name), .answers = true, .may_vote = true, .log = {.term = term, .index = entry}};
}
SurveyedVoter outdated(std::string name, std::uint64_t term, std::uint64_t entry) {
  return {.name = std::move(name), .answers = true, .log = {.term = term, .index = entry}};
}
SurveyedVoter silent(std::string name) {
  return {.name = std::move(name)};
}

TEST(ExplainMissingQuorum, AdvisesNoRecoveryIfVotersAreOnlyDownOrElecting) {
  EXPECT_EQ(explain_missing_quorum({}), "");
  EXPECT_EQ(explain_missing_quorum({current("a", 2, 9), silent("b"), silent("c")}), "");
  EXPECT_EQ(explain_missing_quorum({outdated("a", 2, 5), current("b", 2, 9), current("c", 2, 9)}), "");
}

TEST(ExplainMissingQuorum, NamesTheVoterWithTheHighestTermAndThenEntry) {
  EXPECT_THAT(explain_missing_quorum({outdated("a", 2, 99), current("b", 3, 9), outdated("c", 3, 8)}),
              AllOf(HasSubstr("of a and c is outdated"), HasSubstr("will not return"), HasSubstr("CONFIG` on b,")));
  EXPECT_THAT(explain_missing_quorum({outdated("a", 2, 9), current("b", 2, 9)}), HasSubstr("CONFIG` on b,"));
}

TEST(ExplainMissingQuorum, AsksForTheSilentVoterFirst) {
  EXPECT_THAT(explain_missing_quorum({outdated("a", 2, 5), current("b", 2, 9), silent("c")}),
              AllOf(HasSubstr("start c,"), HasSubstr("CONFIG` on b,"), Not(HasSubstr("will not return"))));
}

TEST(ExplainMissingQuorum, AdvisesNoRecoveryWithoutData) {
  EXPECT_THAT(explain_missing_quorum({outdated("a", 0, 0), outdated("b", 0, 0)}),
              AllOf(HasSubstr("undo-a-loss.md"), Not(HasSubstr("recover"))));
}

}  // namespace
}  // namespace hansa::managed_etcd::voter_survey_test
