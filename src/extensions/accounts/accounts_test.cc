#include "extensions/accounts/accounts.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/io/scope.h"
#include "catalog/testing/fixture.h"
#include "extensions/accounts/account_edit.h"
#include "extensions/accounts/housekeeping.h"
#include "extensions/accounts/times.h"

namespace hansa::accounts::accounts_test {
namespace {

using catalog::testing::name;
using std::chrono::days;
using std::chrono::hours;
using std::chrono::minutes;

class AccountsTest : public ::testing::Test {
 protected:
  template <class T>
  T run(io::Task<T> task) {
    return sim::run(fixture.world, fixture.executor, std::move(task));
  }
  std::int64_t in(io::Duration time) const { return io::unix_ms(fixture.clock.wall() + time); }
  meta::Revision revision() { return fixture.now().revision(); }
  std::size_t stored(std::string_view prefix) { return fixture.now().range(prefix, "", 1000).value().size(); }

  std::string log_in(Login login) { return session_id_of(run(accounts.sessions().start(std::move(login))).value()); }
  Credential<SessionRecord> session(const std::string& id) { return run(accounts.sessions().find(id, "")).value(); }
  Result<CreatedKey> create(auth::Identity creator, std::int64_t expires_ms = 0, std::vector<std::string> scopes = {}) {
    return run(accounts.api_keys().create(
        {.creator = std::move(creator), .scopes = std::move(scopes), .expires_ms = expires_ms}));
  }
  Credential<ApiKeyRecord> find(const CreatedKey& key) {
    return run(accounts.api_keys().find_by_secret(key.secret)).value();
  }
  static auth::Identity ann_with(auth::Method method, std::string credential = {}) {
    return {.user = "ann", .groups = {}, .method = method, .credential = std::move(credential)};
  }
  static auth::Identity ann_with(const CreatedKey& key) { return ann_with(auth::Method::api_key, key.record.id); }
  // Advances the GC clock, which counts a tick once the next one has ended.
  void measure(io::Duration time) {
    for (int i = 0; i < 3; ++i) {
      fixture.must([current = fixture.catalog->newest_tick(), time](const catalog::Planning& planning) {
        return plan_tick(planning, current, time / 2);
      });
    }
  }
  void run_housekeeping() {
    Housekeeping housekeeping(accounts, fixture.log, auth::Audit());
    io::TaskScope scope(fixture.executor);
    fixture.executor.post([&] { scope.spawn("housekeeping", housekeeping.run()); });
    fixture.world.run_for(housekeeping_interval + minutes(1));
    sim::run(fixture.world, fixture.executor, scope.close());
  }

  catalog::testing::Fixture fixture;
  Accounts accounts{*fixture.catalog, fixture.random, "node secret", std::nullopt};
  const auth::Identity ann = ann_with(auth::Method::htpasswd);
};

TEST_F(AccountsTest, NoSecretIsStored) {
  const std::string cookie = run(accounts.sessions().start({.user = "ann"})).value();
  const std::string digits = create(ann).value().secret.substr(4);
  const auto records = fixture.now().range("account/", "", 100).value();
  ASSERT_FALSE(records.empty());
  for (const meta::KeyValue& record : records) {
    EXPECT_FALSE((record.key + record.value).contains(cookie));
    EXPECT_FALSE((record.key + record.value).contains(digits));
  }
}

TEST_F(AccountsTest, SessionsAndKeysExpireAndAreRemovedLater) {
  const std::string id = log_in({.user = "ann"});
  const CreatedKey key = create(ann, in(hours(3))).value();
  fixture.clock.jump_wall(session_lifetime - minutes(1));
  EXPECT_TRUE(session(id));
  fixture.clock.jump_wall(minutes(1));
  EXPECT_FALSE(session(id));
  EXPECT_TRUE(find(key));
  fixture.clock.jump_wall(hours(1));
  EXPECT_FALSE(find(key));
  measure(hours(3));
  run_housekeeping();
  EXPECT_EQ(stored(keys::session_prefix), 0U);
  EXPECT_EQ(stored(keys::api_key_prefix), 1U);
  fixture.clock.jump_wall(expired_key_retention);
  measure(expired_key_retention + days(3));
  run_housekeeping();
  EXPECT_EQ(stored("account/key") + stored("account/user/"), 0U);
  const meta::Revision idle = revision();
  run_housekeeping();
  EXPECT_EQ(revision(), idle);
}

TEST_F(AccountsTest, AClockThatIsAheadRemovesNoSessionAndNoKey) {
  const std::string id = log_in({.user = "ann"});
  const CreatedKey key = create(ann, in(days(90))).value();
  fixture.clock.jump_wall(days(400));
  fixture.tick(3);
  run_housekeeping();
  fixture.clock.jump_wall(-days(400));
  EXPECT_TRUE(session(id));
  EXPECT_TRUE(find(key));
}

TEST_F(AccountsTest, TheMaximumLifetimeAlsoEndsEarlierKeys) {
  const CreatedKey unlimited = create(ann).value();
  accounts.api_keys().set_max_lifetime(days(2));
  EXPECT_EQ(create(ann, in(days(3))).error().code, ErrorCode::invalid);
  const std::int64_t limit = in(days(2));
  EXPECT_EQ(create(ann).value().record.expires_ms, limit);
  EXPECT_TRUE(find(unlimited));
  fixture.clock.jump_wall(days(2));
  EXPECT_EQ(find(unlimited).refusal, "it has expired");
}

TEST_F(AccountsTest, AReleaseRevokesAllCredentialsOfTheSubjectWithItsImportedKeys) {
  const CreatedKey local = create(ann).value();
  std::vector<ApiKeyRecord> imported(max_keys_per_edit + 1);
  for (std::size_t i = 0; i < imported.size(); ++i) imported[i].id = imported[i].hash = std::to_string(i);
  ASSERT_TRUE(run(accounts.api_keys().add_imported("ann", {}, imported)));
  ASSERT_TRUE(run(accounts.bindings().change(
      "ann", "ldap", [](const UserRecord&) { return std::optional(BindingChange{.binding = {.subject = "1"}}); })));
  const std::string id = log_in({.user = "ann", .origin = "ldap", .subject = "1"});
  EXPECT_FALSE(run(accounts.sessions().start({.user = "ann", .origin = "ldap", .subject = "2"})));
  EXPECT_EQ(run(accounts.bindings().release({.user = "ann", .origin = "ldap", .subject = "2"})).value(), 0U);
  EXPECT_EQ(run(accounts.bindings().release({.user = "ann", .origin = "ldap", .subject = "1"})).value(),
            imported.size() + 1);
  EXPECT_FALSE(session(id));
  EXPECT_TRUE(find(local));
  EXPECT_TRUE(run(accounts.bindings().current("ann")).value().bindings.empty());
}

TEST_F(AccountsTest, OnlyTheNodeSecretOpensARefreshToken) {
  const std::string sealed = accounts.bindings().seal("token");
  EXPECT_NE(sealed, accounts.bindings().seal("token"));
  EXPECT_EQ(Accounts(*fixture.catalog, fixture.random, {"next", "node secret"}, std::nullopt).bindings().unseal(sealed),
            "token");
  EXPECT_EQ(Accounts(*fixture.catalog, fixture.random, "other", std::nullopt).bindings().unseal(sealed), "");
}

TEST_F(AccountsTest, ALoginDisplacesTheOldestSessionUnlessItIsNew) {
  const std::string oldest = log_in({.user = "ann"});
  const std::string second = log_in({.user = "ann"});
  for (std::size_t i = 2; i < max_sessions_per_user; ++i) log_in({.user = "ann"});
  EXPECT_EQ(run(accounts.sessions().start({.user = "ann"})).error().code, ErrorCode::too_many);
  fixture.clock.jump_wall(min_session_age);
  log_in({.user = "ann"});
  EXPECT_FALSE(session(oldest));
  EXPECT_TRUE(session(second));
}

TEST_F(AccountsTest, AFullRegistryRefusesLoginsUntilASessionEnds) {
  const std::string id = log_in({.user = "ann"});
  TotalsRecord full;
  full.sessions = max_sessions / totals_shards;
  ASSERT_TRUE(run(fixture.store->commit(
      {.operation = "fill", .compares = {}, .puts = {{keys::totals("ann"), encode(full)}}, .deletes = {}})));
  EXPECT_EQ(run(accounts.sessions().start({.user = "ann"})).error().code, ErrorCode::too_many);
  ASSERT_TRUE(run(accounts.sessions().revoke(id, "ann")));
  EXPECT_TRUE(run(accounts.sessions().start({.user = "ann"})));
}

TEST_F(AccountsTest, ANameThatIsNotUtf8GetsNoSession) {
  EXPECT_EQ(run(accounts.sessions().start({.user = "j\xf6rg"})).error().code, ErrorCode::invalid);
}

TEST_F(AccountsTest, AKeyHasTheGroupsOfTheLatestLoginOfItsOrigin) {
  const std::string id = log_in({.user = "ann", .groups = {"old"}, .origin = openid_origin("a")});
  const CreatedKey key = create(ann_with(auth::Method::session, id)).value();
  log_in({.user = "ann", .groups = {"new"}, .origin = openid_origin("a")});
  log_in({.user = "ann", .groups = {"foreign"}, .origin = openid_origin("b")});
  EXPECT_EQ(find(key).groups(), std::vector<std::string>{"new"});
}

TEST_F(AccountsTest, NoCredentialCreatesAKeyThatIsStrongerThanItself) {
  const CreatedKey parent = create(ann, in(days(2))).value();
  EXPECT_EQ(create(ann_with(parent), in(days(3))).error().code, ErrorCode::denied);
  EXPECT_EQ(create(ann_with(parent)).value().record.expires_ms, parent.record.expires_ms);
  EXPECT_EQ(create(ann_with(create(ann, 0, {"admin"}).value())).error().code, ErrorCode::denied);
  for (const auto method : {auth::Method::certificate, auth::Method::workload, auth::Method::bearer}) {
    EXPECT_EQ(create(ann_with(method)).error().code, ErrorCode::denied);
  }
  EXPECT_EQ(create(ann_with(auth::Method::session, "ended")).error().code, ErrorCode::unauthenticated);
}

TEST_F(AccountsTest, RevokingAKeyRevokesItsDescendantsInSeveralCommits) {
  const CreatedKey unrelated = create(ann).value();
  std::vector<CreatedKey> chain = {create(ann).value()};
  while (chain.size() + 1 < max_api_keys_per_user) chain.push_back(create(ann_with(chain.back())).value());
  EXPECT_EQ(create(ann).error().code, ErrorCode::too_many);
  EXPECT_EQ(run(accounts.api_keys().revoke(chain[1].record.id, "bob")).error().code, ErrorCode::not_found);
  EXPECT_TRUE(find(chain.back()));
  EXPECT_EQ(run(accounts.api_keys().revoke(chain[1].record.id, "ann")).value().size(), chain.size() - 1);
  EXPECT_FALSE(find(chain.back()));
  EXPECT_TRUE(find(chain[0]));
  EXPECT_TRUE(find(unrelated));
}

TEST_F(AccountsTest, UsesAreStoredInBatchesAndRestoreNoRevokedKey) {
  const CreatedKey kept = create(ann).value();
  const CreatedKey revoked = create(ann).value();
  const meta::Revision before = revision();
  for (const CreatedKey* key : {&kept, &revoked}) accounts.api_keys().note_use(*find(*key).record);
  EXPECT_EQ(revision(), before);
  ASSERT_TRUE(run(accounts.api_keys().revoke(revoked.record.id, "")));
  ASSERT_TRUE(run(accounts.key_usage().flush()));
  EXPECT_NE(find(kept).record->last_used_ms, 0);
  EXPECT_EQ(stored(keys::api_key_prefix), 1U);
  const meta::Revision flushed = revision();
  fixture.clock.jump_wall(last_use_precision / 2);
  accounts.api_keys().note_use(*find(kept).record);
  ASSERT_TRUE(run(accounts.key_usage().flush()));
  EXPECT_EQ(revision(), flushed);
}

TEST_F(AccountsTest, ASigningKeyRotatesWhenDueAndVerifiesForAWhileAfterwards) {
  StoredSigningKeys& signing = accounts.signing_keys();
  run_housekeeping();
  const auth::SigningKey old = run(signing.current()).value();
  fixture.clock.jump_wall(signing_key_lifetime - hours(1));
  run_housekeeping();
  EXPECT_EQ(run(signing.current()).value().id, old.id);
  fixture.clock.jump_wall(hours(1));
  run_housekeeping();
  EXPECT_NE(run(signing.current()).value().secret, old.secret);
  EXPECT_EQ(run(signing.find(old.id, "")).value().value().secret, old.secret);
  fixture.clock.jump_wall(retired_key_lifetime);
  EXPECT_FALSE(run(signing.find(old.id, "")).value());
}

TEST_F(AccountsTest, SigningKeysDependOnTheNodeSecret) {
  ASSERT_TRUE(run(accounts.signing_keys().rotate(Rotation::keep_old)));
  Accounts other(*fixture.catalog, fixture.random, "another secret", std::nullopt);
  EXPECT_NE(run(other.signing_keys().current()).value().secret, run(accounts.signing_keys().current()).value().secret);
}

TEST_F(AccountsTest, StarsAreCountedAndBookmarksAreNot) {
  Preferences& preferences = accounts.preferences();
  for (const char* user : {"ann", "bob"}) EXPECT_TRUE(run(preferences.toggle(user, Mark::star, name("app"))).value());
  EXPECT_TRUE(run(preferences.toggle("ann", Mark::bookmark, name("app"))).value());
  EXPECT_EQ(decode_star_count(fixture.now().range(star_count_prefix, "", 1).value().at(0).value), 2U);
  for (const char* user : {"ann", "bob"}) EXPECT_FALSE(run(preferences.toggle(user, Mark::star, name("app"))).value());
  EXPECT_EQ(stored(star_count_prefix), 0U);
  EXPECT_TRUE(preferences.marks_of("ann").value().stars.empty());
  EXPECT_EQ(preferences.marks_of("ann").value().bookmarks, std::vector<std::string>{"app"});
}

TEST_F(AccountsTest, TheMostMarksWithTheLongestNamesFitInACommit) {
  Marks marks;
  for (std::size_t i = 0; i <= max_marks_per_user; ++i) {
    marks.stars.push_back(std::to_string(i));
    marks.stars.back().resize(oci::max_repository_name, 'x');
  }
  marks.bookmarks = marks.stars;
  EXPECT_EQ(run(accounts.preferences().add("ann", marks)).value(), 2 * max_marks_per_user);
  EXPECT_EQ(run(accounts.preferences().toggle("ann", Mark::star, name("app"))).error().code, ErrorCode::too_many);
}

TEST(Scopes, MalformedOnesAreRejectedAndAllowNothingIfStored) {
  for (const char* scope : {"", "read", "repository:", "repository:pull", "repository::pull", "repository:a:",
                            "repository:a:pull,", "repository:a:read", "repository:[:pull", "repository:{a,b}:pull"}) {
    EXPECT_FALSE(ScopePolicy::check({scope})) << scope;
    EXPECT_FALSE(ScopePolicy::of_stored({scope})->allows({}, auth::Action::read, name("a"))) << scope;
  }
}

TEST(Times, DatesOutsideTheRangeOfTheClockKeepTheirOrder) {
  const std::int64_t today = parse_time("2026-01-01T02:00:00.5+02:00").value();
  EXPECT_EQ(format_time(today), "2026-01-01T00:00:00Z");
  EXPECT_GT(parse_time("9999-12-31T23:59:59Z").value(), today);
  EXPECT_EQ(parse_time("1200-01-01T00:00:00Z"), 1);
  EXPECT_EQ(parse_time(format_time(0)), 0);
  EXPECT_FALSE(parse_time("tomorrow"));
}

}  // namespace
}  // namespace hansa::accounts::accounts_test
