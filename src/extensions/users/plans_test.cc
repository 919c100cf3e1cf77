#include "extensions/users/plans.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "catalog/testing/fixture.h"
#include "extensions/users/password_file.h"

namespace hansa::users::plans_test {
namespace {

std::string test_hash(char filler, const std::string& cost = "05") {
  return "$2b$" + cost + "$" + std::string(53, filler);
}

class UserPlans : public ::testing::Test {
 protected:
  catalog::Planner planner(decltype(&plan_create) plan, Edit edit) {
    edit.stamp = store.random.hex(8);
    return [this, plan, edit](const catalog::Planning& planning) { return plan(planning, edit, sources, user); };
  }
  catalog::Planner changing(const std::string& name, const Change& change) {
    return planner(plan_update,
                   {.name = name, .change = change, .password_hash = change.password ? test_hash('p') : ""});
  }
  void import_user(const std::string& name, bool admin = false) {
    store.must(planner(plan_create, {.name = name, .change = {.admin = admin}, .password_hash = test_hash('a')}));
  }
  std::string effect_of_line(const std::string& hash) const {
    const auto edit = edit_for_line(user, hash);
    if (!edit) return "none";
    return edit->change.disabled == true ? "disables" : edit->password_hash;
  }

  catalog::testing::Fixture store;
  api::UserSources sources;
  User user;  // As the last plan left it.
};

TEST_F(UserPlans, TheLastAdministratorIsNotDemotedDisabledOrDeleted) {
  import_user("root", true);
  EXPECT_EQ(store.refusal(changing("root", {.admin = false})), ErrorCode::wrong_state);
  EXPECT_EQ(store.refusal(changing("root", {.disabled = true})), ErrorCode::wrong_state);
  EXPECT_EQ(store.refusal(planner(plan_delete, {.name = "root"})), ErrorCode::wrong_state);
  for (std::size_t i = 0; i < catalog::records_per_scan_page; ++i) import_user("user" + std::to_string(i));
  import_user("zoe", true);
  store.must(planner(plan_delete, {.name = "root"}));
}

TEST_F(UserPlans, AnAdministratorWhoCannotLogInDoesNotCount) {
  for (const char* name : {"root", "ann", "bob"}) import_user(name, true);
  store.must(changing("ann", {.disabled = true}));
  sources.file_names = std::make_shared<const auth::Htpasswd::Names>(auth::Htpasswd::Names{"bob"});
  EXPECT_EQ(store.refusal(changing("root", {.admin = false})), ErrorCode::wrong_state);
}

TEST_F(UserPlans, TwoAdministratorsCannotResignAtOnce) {
  for (const char* name : {"root", "bob"}) import_user(name, true);
  const auto late = store.catalog->read([this](catalog::Snapshot& view) {
    return changing("bob", {.admin = false})({.view = view, .operation = "late", .wall = store.clock.wall()});
  });
  store.must(changing("root", {.admin = false}));
  EXPECT_TRUE(store.conflicts(late.value()));
}

TEST_F(UserPlans, ANewPasswordEndsLoginsAndUnlessTheyAreKeptApiKeys) {
  import_user("ann");
  const User before = user;
  store.must(changing("ann", {.password = "first", .keep_api_keys = true}));
  EXPECT_NE(user.login_stamp, before.login_stamp);
  EXPECT_EQ(user.key_stamp, before.key_stamp);
  store.must(changing("ann", {.password = "second"}));
  EXPECT_NE(user.key_stamp, before.key_stamp);
}

TEST_F(UserPlans, AnEditFromBeforeAResetIsRefused) {
  import_user("ann");
  const User before = user;
  store.must(changing("ann", {.password = "reset"}));
  EXPECT_EQ(store.refusal(changing("ann", {.version = before.operation})), ErrorCode::wrong_state);
  EXPECT_EQ(store.refusal(planner(plan_update, {.name = "ann", .login_stamp = before.login_stamp})),
            ErrorCode::unauthenticated);
}

TEST_F(UserPlans, ALineReplacesOnlyAnImportedHashAndDisablesIfItCannot) {
  import_user("ann");
  EXPECT_EQ(effect_of_line(test_hash('a')), "none");
  EXPECT_EQ(effect_of_line(fingerprint_of(test_hash('a'))), "none");
  EXPECT_EQ(effect_of_line(test_hash('b')), test_hash('b'));
  EXPECT_EQ(effect_of_line(fingerprint_of(test_hash('b'))), "disables");
  EXPECT_EQ(effect_of_line(test_hash('b', "15")), "disables");
  store.must(changing("ann", {.password = "own"}));
  EXPECT_EQ(effect_of_line(test_hash('b')), "none");
  EXPECT_EQ(effect_of_line(""), "disables");
}

TEST_F(UserPlans, ALockedLineDisablesEvenTheLastAdministrator) {
  import_user("root", true);
  store.must(planner(plan_update, edit_for_line(user, "").value()));
  EXPECT_TRUE(user.disabled);
  EXPECT_EQ(effect_of_line(""), "none");
}

}  // namespace
}  // namespace hansa::users::plans_test
