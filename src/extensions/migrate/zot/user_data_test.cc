#include "extensions/migrate/zot/user_data.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "catalog/testing/fixture.h"
#include "catalog/testing/unreliable_store.h"

namespace hansa::importer::zot::user_data_test {
namespace {

const std::string api_key = "zak_0123456789abcdef0123456789abcdef";

std::string user_with_key(const std::string& expiration) {
  return R"({"StarredRepos":["app"],"APIKeys":{")" + accounts::hash_of_api_key(api_key) +
         R"(":{"uuid":"11111111-2222-4333-8444-555555555555","expirationDate":")" + expiration + R"("}}})";
}

class OneUser final : public RecordSource {
 public:
  std::string location() const override { return "test"; }
  io::Task<Result<std::vector<Record>>> next() override { co_return std::exchange(records_, {}); }

 private:
  std::vector<Record> records_ = {{"ann", user_with_key("0001-01-01T00:00:00Z")}};
};

TEST(UserData, AnImportFromAnotherCopyRestoresNoRevokedKeyAndCountsNoStarTwice) {
  catalog::testing::Fixture fixture;
  accounts::Accounts accounts(*fixture.catalog, fixture.random, "secret", std::nullopt);
  const auto run = [&](auto task) { return sim::run(fixture.world, fixture.executor, std::move(task)).value(); };
  OneUser original;
  EXPECT_EQ(run(import_user_data(accounts, original, "original", {}, fixture.log)).api_keys, 1U);
  EXPECT_TRUE(run(accounts.api_keys().find_by_secret(api_key)));
  EXPECT_EQ(run(accounts.api_keys().revoke_all("ann")).size(), 1U);
  OneUser copy;
  EXPECT_EQ(run(import_user_data(accounts, copy, "copy", {}, fixture.log)).api_keys, 0U);
  EXPECT_FALSE(run(accounts.api_keys().find_by_secret(api_key)));
  EXPECT_EQ(accounts::decode_star_count(fixture.now().range(accounts::star_count_prefix, "", 1).value().at(0).value),
            1U);
}

TEST(UserData, AnImportThatTheStoreWasTooBusyForIsRepeated) {
  catalog::testing::Fixture fixture;
  catalog::testing::UnreliableStore store(*fixture.store);
  store.busy_once = true;
  const auto read = [&fixture] { return fixture.store->read(); };
  const auto busy =
      catalog::Catalog::open(store, read, fixture.view, fixture.clock, fixture.random, fixture.log).value();
  accounts::Accounts accounts(*busy, fixture.random, "secret", std::nullopt);
  const auto import = [&] {
    OneUser source;
    return sim::run(fixture.world, fixture.executor, import_user_data(accounts, source, "zot", {}, fixture.log));
  };
  EXPECT_FALSE(import());
  EXPECT_EQ(import().value().api_keys, 1U);
}

TEST(UserData, AnUnreadableExpirationDateDoesNotMeanNever) {
  EXPECT_TRUE(decode_user_data(user_with_key("2030-01-01T00:00:00Z")));
  EXPECT_FALSE(decode_user_data(user_with_key("")));
  EXPECT_FALSE(decode_user_data(user_with_key("next year")));
}

}  // namespace
}  // namespace hansa::importer::zot::user_data_test
