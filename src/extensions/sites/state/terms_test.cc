#include "extensions/sites/state/terms.h"

#include <gtest/gtest.h>

namespace hansa::sites::terms_test {

Pairing site(const std::string& name) {
  Pairing pairing;
  pairing.group.site = "east";
  pairing = promoted(pairing, "a");
  for (const char* member : {"east", "north", "west"})
    pairing.group.members.push_back({.name = member, .public_key = public_key_of(member)});
  pairing.group.site = pairing.self.secret = name;
  return pairing;
}

TEST(SiteTerms, AFormerPrimaryLearnsOfAPromotionThroughAnySite) {
  const Pairing west = promoted(site("west"), "b");
  const Pairing east = with_news(site("east"), with_news(site("north"), west.group).group);
  EXPECT_FALSE(east.is_primary());
  EXPECT_EQ(fingerprint_of(east.group), fingerprint_of(west.group));
  EXPECT_TRUE(with_news(west, site("east").group).is_primary());
}

TEST(SiteTerms, TwoPromotionsConflictWhateverTheirEpochsUntilAThirdKnowsBoth) {
  const Pairing north = promoted(promoted(site("north"), "c"), "d");
  const Pairing west = with_news(promoted(site("west"), "b"), north.group);
  EXPECT_EQ(west.group.rivals.size(), 1U);
  const Pairing settled = with_news(with_news(north, west.group), promoted(west, "e").group);
  EXPECT_TRUE(settled.group.rivals.empty());
  EXPECT_EQ(settled.group.term.primary, "west");
  EXPECT_EQ(settled.group.term.epoch, 4U);
}

TEST(SiteTerms, ASiteThatHasForgottenItsOwnPromotionIsRestored) {
  const Pairing east = with_news(site("east"), promoted(site("west"), "b").group);
  EXPECT_TRUE(with_news(site("west"), east.group).is_restored());
}

TEST(SiteTerms, ASecondaryCanRemoveASiteButAddNone) {
  Group claimed = without_member(site("west").group, "east");
  claimed.members.push_back({.name = "south"});
  ++claimed.joins;
  EXPECT_EQ(with_news(site("north"), claimed).peers().size(), 1U);
}

TEST(SiteTerms, APasswordIsValidForOneSiteAndDirection) {
  const Pairing west = site("west");
  const std::string password = west.password_for(*west.find("east"));
  EXPECT_TRUE(site("east").accepts("west", password));
  EXPECT_FALSE(site("east").accepts("north", password));
  EXPECT_FALSE(site("north").accepts("west", password));
  EXPECT_FALSE(west.accepts("east", password));
  EXPECT_FALSE((Pairing{site("east").group, {}}.accepts("west", "")));
}

}  // namespace hansa::sites::terms_test
