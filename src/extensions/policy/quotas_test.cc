// Tests of what a quota adds to the cost of a push.
#include "extensions/policy/quotas.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::policy::quotas_test {
namespace {

struct CountedQueries final : meta::sqlite::ReadTransaction {
  CountedQueries(std::unique_ptr<ReadTransaction> read, int& count) : inner(std::move(read)), queries(count) {}
  meta::Revision revision() const override { return inner->revision(); }
  Result<std::unique_ptr<meta::KeyValue>> get(std::string_view key) override { return inner->get(key); }
  Result<std::vector<meta::KeyValue>> range(std::string_view prefix, std::string_view after, std::size_t n) override {
    return inner->range(prefix, after, n);
  }
  meta::sqlite::Connection& connection() override {
    ++queries;
    return inner->connection();
  }
  std::unique_ptr<ReadTransaction> inner;
  int& queries;
};

struct QuotaCost {
  bool accepted = false;
  bool takes_guard = false;
  int queries = 0;
  bool operator==(const QuotaCost&) const = default;
};

// Each image has 100 bytes.
QuotaCost cost_of_next_image(catalog::testing::Fixture& fixture, std::uint64_t quota) {
  Settings file;
  file.max_repository_bytes = {{"/team", quota}};
  const CurrentSettings settings(std::move(file));
  Quotas quotas(settings);
  const auto put = fixture.push("team/app", "next", catalog::testing::image({}), {"next"});
  const registry::ManifestWrite write{
      {auth::Identity(), auth::allow_everything()}, put.repository, put.digest, put.tags, put.manifest, nullptr};
  const auto amend = sim::run(fixture.world, fixture.executor, quotas.before_push(write)).value();
  QuotaCost cost;
  catalog::DecodeCaches decoded;
  catalog::Snapshot view(std::make_unique<CountedQueries>(fixture.store->read().value(), cost.queries), decoded);
  catalog::Plan plan;
  plan.commit.emplace();
  cost.accepted = amend({view, "operation"}, plan).has_value();
  cost.takes_guard = !plan.commit->compares.empty();
  return cost;
}

TEST(QuotaOfRepository, CostsTheSameAtAnySizeAndIsExactAtTheLimit) {
  catalog::testing::Fixture fixture;
  const auto add_images = [&fixture](int from, int to) {
    for (int i = from; i < to; ++i) {
      fixture.put("team/app", std::to_string(i), catalog::testing::image({}), {"v" + std::to_string(i)});
    }
  };
  add_images(0, 2);
  const QuotaCost distant = cost_of_next_image(fixture, GiB);
  const QuotaCost close = cost_of_next_image(fixture, 4100);
  EXPECT_TRUE(distant.accepted && !distant.takes_guard);
  EXPECT_TRUE(close.accepted && close.takes_guard);
  add_images(2, 40);
  fixture.put("team/other", "other", catalog::testing::image({}), {"v1"});
  EXPECT_EQ(cost_of_next_image(fixture, GiB), distant);
  EXPECT_EQ(cost_of_next_image(fixture, 4100), close);
  EXPECT_FALSE(cost_of_next_image(fixture, 4099).accepted);
  fixture.must(fixture.deleting_tag("team/app", "v0"));
  EXPECT_EQ(cost_of_next_image(fixture, 4000), close);
}

}  // namespace
}  // namespace hansa::policy::quotas_test
