#include "bucket/records.h"

#include <gtest/gtest.h>

#include "catalog/testing/fixture.h"

namespace hansa::bucket::records_test {
namespace {

class BucketRecords : public ::testing::Test, public catalog::testing::Fixture {
 protected:
  Object link(const std::string& store_name) {
    const Object object{.store = store_name,
                        .digest = catalog::testing::digest("a"),
                        .key = new_object_key("c1", catalog->newest_tick(), random),
                        .size = 1,
                        .checksums = "sums"};
    const catalog::LinkUpload upload{.repository = catalog::testing::name("r"),
                                     .digest = object.digest,
                                     .size = object.size,
                                     .receipts = {},
                                     .object = catalog::ObjectSource{store_name, record_of(object)}};
    EXPECT_TRUE(submit([upload](const catalog::Planning& planning) { return plan_link(planning, upload); }));
    return object;
  }
  std::optional<Object> report(const Object& object) {
    return sim::run(world, executor, damage_handler(*catalog)(object)).value();
  }
  bool is_damaged(const Object& object) {
    auto view = now();
    return catalog::object_in(view, object.store, object.digest).value()->record.damaged;
  }
};

TEST_F(BucketRecords, ReportMarksOnlyTheCurrentKey) {
  const Object first = link("default");
  EXPECT_EQ(report(first), std::nullopt);
  EXPECT_TRUE(is_damaged(first));
  const Object second = link("default");
  EXPECT_EQ(report(first), second);
  EXPECT_FALSE(is_damaged(second));
}

TEST_F(BucketRecords, ReportReturnsTheObjectOfAnotherStore) {
  const Object first = link("default");
  const Object second = link("/team");
  EXPECT_EQ(report(first), second);
  EXPECT_TRUE(is_damaged(first));
}

}  // namespace
}  // namespace hansa::bucket::records_test
