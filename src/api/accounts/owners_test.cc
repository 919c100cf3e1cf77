#include "api/accounts/owners.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::api {
namespace {

using Groups = Owners::Groups;

struct TestUsers final : auth::UserDirectory, auth::GroupLookup {
  std::vector<std::string> configured_groups(const std::string&) const override { return {}; }
  std::optional<std::string> password_fingerprint(const std::string&) const override { return fingerprint; }
  io::Task<Result<Groups>> groups_of(std::string) override {
    ++lookups;
    co_return answer;
  }

  std::optional<std::string> fingerprint;
  Result<Groups> answer = Groups();
  int lookups = 0;
};

class KeyOwners : public ::testing::Test {
 protected:
  static Groups only(const char* group) { return std::vector<std::string>{group}; }

  Result<Groups> check(Owners& owners, std::string_view origin) {
    auto key = std::make_shared<accounts::ApiKeyRecord>();
    key->user = "ann";
    key->origin = origin;
    auto owner = std::make_shared<accounts::UserRecord>();
    owner->groups[key->origin] = {"stored"};
    const accounts::Credential<accounts::ApiKeyRecord> credential{key, owner};
    return sim::run(world, executor, owners.groups_for(credential));
  }

  sim::World world;
  sim::SimExecutor executor{world, "n1"};
  sim::SimClock clock{world, "n1"};
  NullLogger log;
  const std::shared_ptr<TestUsers> users = std::make_shared<TestUsers>();
  Owners with_ldap{*users, {.directory = users}, clock, log};
  Owners with_openid{*users, {.openid_origins = {"openid:a"}}, clock, log};
};

TEST_F(KeyOwners, KeysFollowTheDirectory) {
  users->answer = only("old");
  EXPECT_EQ(check(with_ldap, "ldap").value(), only("old"));
  users->answer = only("new");
  EXPECT_EQ(check(with_ldap, "ldap").value(), only("old"));
  clock.suspend(directory_recheck_interval);
  EXPECT_EQ(check(with_ldap, "ldap").value(), only("new"));
  users->answer = Groups();
  clock.suspend(directory_recheck_interval);
  EXPECT_FALSE(check(with_ldap, "ldap").value());
}

TEST_F(KeyOwners, TheLastAnswerOutlastsAnOutageOfTheDirectoryForALimitedTime) {
  users->answer = only("dev");
  ASSERT_TRUE(check(with_ldap, "ldap"));
  users->answer = make_error(ErrorCode::unavailable, "down");
  clock.suspend(directory_recheck_interval);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(check(with_ldap, "ldap").value(), only("dev"));
  EXPECT_EQ(users->lookups, 2);
  clock.suspend(directory_answer_lifetime);
  EXPECT_EQ(check(with_ldap, "ldap").error().code, ErrorCode::unavailable);
}

TEST_F(KeyOwners, AnAccountOfTheSameNameElsewhereKeepsOnlyImportedKeysValid) {
  EXPECT_EQ(check(with_openid, "openid:a").value(), only("stored"));
  EXPECT_EQ(check(with_openid, "zot").value(), only("stored"));
  EXPECT_FALSE(check(with_openid, "htpasswd").value());
  EXPECT_FALSE(check(with_ldap, "zot").value());
  users->fingerprint = "in the file";
  EXPECT_FALSE(check(with_openid, "openid:b").value());
  EXPECT_FALSE(check(with_ldap, "ldap").value());
  EXPECT_EQ(check(with_openid, "zot").value(), Groups(std::in_place));
}

}  // namespace
}  // namespace hansa::api
