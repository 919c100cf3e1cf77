#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/oci/attachment.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::maintenance::retention_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

KeepRules rules(const std::vector<std::string>& patterns) {
  KeepRules out;
  for (const auto& text : patterns) out.patterns.push_back(TagPattern::compile(text).value());
  return out;
}

// Returns a tag that was pushed and pulled the given numbers of hours ago. A negative `pulled` means never.
Candidate tag(const std::string& name, int pushed, int pulled = -1) {
  Candidate one{.name = name, .pushed_ago = std::chrono::hours(pushed), .pulled_ago = {}, .pulled_ms = 0, .mod = 1};
  if (pulled >= 0) one.pulled_ago = std::chrono::hours(pulled);
  return one;
}

std::vector<std::string> kept(const std::vector<KeepRules>& keep, const std::vector<Candidate>& tags) {
  std::vector<std::string> out;
  const auto decisions = decide_tags(keep, tags);
  for (std::size_t i = 0; i < tags.size(); ++i) {
    if (decisions[i].keep) out.push_back(tags[i].name);
  }
  return out;
}

// Returns a tag that has arrived at time 100, and whose image was built at `built_ms`.
Candidate guessed(const std::string& name, std::int64_t built_ms) {
  Candidate one = tag(name, 5);
  one.push_time = {built_ms, oci::PushTime::Basis::guessed};
  one.arrival_ms = 100;
  return one;
}

// Returns a letter for each tag under a count of 2: it is kept, waits or is removed.
std::string outcomes(const std::vector<Candidate>& tags,
                     std::size_t KeepRules::* count = &KeepRules::most_recently_pushed) {
  KeepRules two;
  two.*count = 2;
  std::string letters;
  for (const Decision& decision : decide_tags({two}, tags)) letters += decision.keep ? 'k' : decision.waits ? 'w' : 'r';
  return letters;
}

TEST(Retention, AGuessedOrderRemovesOnlyAfterItsConfirmationWhateverTheOrderOfArrival) {
  std::vector<catalog::Revision> arrivals{1, 2, 3, 4};
  do {
    std::vector tags{guessed("b9", 0), guessed("b10", 0), guessed("b8", 0), guessed("a", 7)};
    for (std::size_t i = 0; i < tags.size(); ++i) tags[i].mod = arrivals[i];
    EXPECT_EQ(outcomes(tags), "wkwk");
    EXPECT_FALSE(outcomes(tags, &KeepRules::most_recently_pulled).contains('r'));
    for (Candidate& one : tags) one.push_time.basis = oci::PushTime::Basis::confirmed;
    EXPECT_EQ(outcomes(tags), "rkrk");
  } while (std::ranges::next_permutation(arrivals).found);
}

TEST(Retention, EnoughLaterPushesMakeAGuessIrrelevant) {
  std::vector tags{guessed("a", 1), guessed("b", 2)};
  for (const char* expected : {"wkk", "rrkk"}) {
    tags.emplace_back(tag(expected, 0)).push_time.wall_ms = 200;
    EXPECT_EQ(outcomes(tags), expected);
  }
}

TEST(Retention, SyncedVersionsNeedNoConfirmation) {
  std::vector tags{guessed("1.9.1", 3), guessed("2.0.0", 2), guessed("1.10.0", 1)};
  for (Candidate& one : tags) one.is_version = true;
  EXPECT_EQ(outcomes(tags), "rkk");
}

TEST(Retention, WithoutRulesEveryTagIsKept) {
  EXPECT_THAT(kept({}, {tag("a", 9000), tag("b", 0)}), ElementsAre("a", "b"));
}

TEST(Retention, TheRoundedAgeOfAnotherSitesPullDoesNotDisplaceALaterPull) {
  KeepRules last = rules({});
  last.most_recently_pulled = 1;
  std::vector tags{tag("old", 9, 8), tag("there", 9, 2), tag("here", 9, 3)};
  for (std::int64_t wall_ms = 0; Candidate& one : tags) {
    one.pulled_ms = ++wall_ms;
    one.has_site_pulls = true;
  }
  EXPECT_THAT(kept({last}, tags), ElementsAre("there", "here"));
}

TEST(Retention, PatternWithoutRulesKeepsTagsThatMatchAnywhere) {
  EXPECT_THAT(kept({rules({"^v", "rc"})}, {tag("v1", 1), tag("1-rc2", 1), tag("dev", 1)}), ElementsAre("v1", "1-rc2"));
}

TEST(Retention, ATagBelongsToTheFirstEntryThatMatchesIt) {
  KeepRules newest = rules({"^v"});
  newest.most_recently_pushed = 1;
  // The second entry would keep every tag, but it does not apply to the tags that match the first.
  EXPECT_THAT(kept({newest, rules({})}, {tag("v1", 5), tag("v2", 2), tag("dev", 9)}), ElementsAre("v2", "dev"));
}

TEST(Retention, AnyRuleOfAnEntryKeepsATag) {
  KeepRules some = rules({});
  some.most_recently_pushed = 1;
  some.most_recently_pulled = 1;
  some.pushed_within = 3h;
  EXPECT_THAT(kept({some}, {tag("newest", 1), tag("pulled", 90, 2), tag("new", 2), tag("old", 80), tag("edge", 3)}),
              ElementsAre("newest", "pulled", "new"));
}

TEST(Retention, PulledWithinCountsThePushToo) {
  KeepRules some = rules({});
  some.pulled_within = 10h;
  EXPECT_THAT(kept({some}, {tag("pulled", 90, 9), tag("pushed", 9), tag("neither", 90, 10)}),
              ElementsAre("pulled", "pushed"));
}

TEST(Retention, CountsRankByTheClockThenByRevision) {
  KeepRules two = rules({});
  two.most_recently_pushed = 2;
  std::vector<Candidate> tags{tag("a", 1), tag("b", 1), tag("c", 1), tag("d", 0)};
  tags[0].mod = 7;
  tags[1].mod = 9;
  tags[2].mod = 8;
  EXPECT_THAT(kept({two}, tags), ElementsAre("b", "d"));
}

std::string pull_outcomes(const std::vector<Candidate>& tags) {
  return outcomes(tags, &KeepRules::most_recently_pulled);
}

TEST(Retention, NewBuildsHaveAsManyPlacesAsPulledImagesAndDisplaceNone) {
  EXPECT_EQ(pull_outcomes({tag("a", 2000, 900), tag("b", 2000, 800), tag("unused", 1000), tag("new", 0)}), "kkrk");
  EXPECT_EQ(pull_outcomes({tag("a", 2000, 900), tag("b", 2000, 800), tag("c", 3), tag("d", 2), tag("e", 1)}), "kkrkk");
}

TEST(Retention, ANewBuildOutlastsImagesThatArePulledAllTheTime) {
  EXPECT_EQ(pull_outcomes({tag("a", 2000, 1), tag("b", 2000, 2), tag("new", 12), tag("tested", 13, 12)}), "kkkk");
}

TEST(Retention, ABuildIsNewUntilThirtyDaysHavePassedAndEnoughOthersWerePulled) {
  EXPECT_EQ(pull_outcomes({tag("a", 2000, 1), tag("b", 2000, 2), tag("young", 719), tag("old", 721)}), "kkkr");
  EXPECT_EQ(pull_outcomes({tag("a", 2000, 1), tag("b", 2000, 900), tag("later", 899), tag("old", 901)}), "kkkr");
  EXPECT_EQ(pull_outcomes({tag("a", 2000, 1), tag("b", 900), tag("c", 901), tag("d", 902)}), "kkkr");
}

TEST(Retention, TagsOfOneNewBuildShareOnePlace) {
  std::vector tags{tag("latest", 1), tag("v3", 2), tag("v3.0", 3), tag("v2", 4), tag("v1", 5)};
  for (std::size_t i = 0; i < tags.size(); ++i)
    tags[i].manifest = oci::Digest::parse("sha256:" + std::string(64, "33321"[i])).value();
  EXPECT_EQ(pull_outcomes(tags), "kkkkr");
}

TEST(Retention, ANewUntaggedBuildSurvivesACountOfPulls) {
  KeepRules one;
  one.most_recently_pulled = 1;
  const auto decisions = decide_untagged(one, {tag("pulled", 2000, 1), tag("new", 12), tag("older", 13)});
  EXPECT_TRUE(decisions[0].keep && decisions[1].keep);
  EXPECT_FALSE(decisions[2].keep);
}

TEST(Retention, VeryRecentlyPulledTagsAreAllKept) {
  KeepRules one = rules({});
  one.most_recently_pulled = 1;
  std::vector<Candidate> tags{tag("a", 90, 0), tag("b", 90, 0), tag("c", 90, 1)};
  for (Candidate& each : tags) each.pulled_ms = 1;
  EXPECT_THAT(kept({one}, tags), ElementsAre("a", "b"));
}

TEST(Retention, TagsOfOnePulledManifestShareOneRank) {
  KeepRules two = rules({});
  two.most_recently_pulled = 2;
  // A pull by digest does not identify a tag, so the first four tags were pulled together.
  std::vector<Candidate> tags{tag("prod", 900, 5),     tag("nightly-1", 30, 5), tag("nightly-2", 20, 5),
                              tag("nightly-3", 10, 5), tag("v1", 800, 9),       tag("v0", 850, 10)};
  for (Candidate& each : tags) each.pulled_ms = 1;
  EXPECT_THAT(kept({two}, tags), ElementsAre("prod", "nightly-1", "nightly-2", "nightly-3", "v1"));
}

TEST(Retention, UnpulledTagsAreKeptWhilePullHistoryIsShort) {
  KeepRules one = rules({});
  one.most_recently_pulled = 1;
  std::vector<Candidate> tags{tag("moved", 9), tag("newer", 1), tag("once", 50, 40), tag("twice", 50, 30)};
  tags[0].pulls_known = tags[1].pulls_known = false;
  EXPECT_THAT(kept({one}, tags), ElementsAre("moved", "newer", "twice"));
  one = rules({});
  one.most_recently_pushed = 1;
  EXPECT_THAT(kept({one}, tags), ElementsAre("newer")) << "a rule based on pushes needs no pull history";
}

TEST(Retention, TheFirstPolicyWithAMatchingPatternDecides) {
  Retention retention;
  retention.policies.resize(2);
  retention.policies[0].repositories.push_back(oci::Glob::compile("infra/*").value());
  retention.policies[1].repositories.push_back(oci::Glob::compile("**").value());
  const auto of = [&](std::string_view name) {
    return retention.policy_of(oci::RepositoryName::parse(name).value()) - retention.policies.data();
  };
  EXPECT_EQ(of("infra/base"), 0);
  EXPECT_EQ(of("infra/base/more"), 1);
  retention.policies.pop_back();
  EXPECT_EQ(retention.policy_of(oci::RepositoryName::parse("team/app").value()), nullptr);
}

TEST(Retention, MillionTagsAreRemovedInFewRounds) {
  int rounds = 0;
  for (std::size_t left = 1'000'000; left > 0; left -= std::min(left, tags_of_round(left))) ++rounds;
  EXPECT_LT(rounds, 50);
  EXPECT_EQ(tags_of_round(7000), 1000U);
}

TEST(Retention, UnknownPullKeepsUntilEnoughLaterPullsAreKnownAndDisplacesNothing) {
  KeepRules rules;
  rules.most_recently_pulled = 1;
  std::vector<Candidate> tags = {{.name = "known", .pulled_ago = std::chrono::hours(9), .pulled_ms = 1},
                                 {.name = "unknown", .pulled_ago = {}, .maybe_pulled_ago = std::chrono::hours(5)}};
  EXPECT_TRUE(decide_tags({rules}, tags)[0].keep);
  EXPECT_TRUE(decide_tags({rules}, tags)[1].keep);
  tags[0].pulled_ago = std::chrono::hours(4);
  EXPECT_FALSE(decide_tags({rules}, tags)[1].keep);
}

TEST(Retention, RecognizesTagsThatReferToASubject) {
  const std::string hex(64, 'a');
  EXPECT_EQ(oci::subject_in_tag("sha256-" + hex)->hex(), hex);
  EXPECT_EQ(oci::subject_in_tag("sha256-" + hex + ".sig")->hex(), hex);
  const oci::Digest longer = oci::Digest::parse("sha384:" + std::string(96, 'a')).value();
  EXPECT_TRUE(oci::subject_in_tag(oci::attachment_tag(longer, oci::signature_suffix)->text()) == longer);
  for (const std::string& other : {"sha256-" + hex + "0", "sha256-" + hex.substr(1), std::string("latest"),
                                   "sha256-" + std::string(64, 'z'), "v-sha256-" + hex}) {
    EXPECT_FALSE(oci::subject_in_tag(other)) << other;
  }
}

TEST(Retention, InvalidOrOverlongPatternIsRejected) {
  EXPECT_FALSE(TagPattern::compile("v[").has_value());
  EXPECT_FALSE(TagPattern::compile(std::string(max_tag_pattern + 1, 'a')).has_value());
}

}  // namespace
}  // namespace hansa::maintenance::retention_test
