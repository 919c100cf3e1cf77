// Tests that copying a single node's records into etcd preserves its images and their push order.
#include "cluster/managed_etcd/bootstrap.h"

#include "catalog/records/push_order.h"
#include "catalog/testing/fixture.h"
#include "sim/ports/etcd_model.h"
#include "store/meta/etcd/packed_values.h"

namespace hansa::managed_etcd::bootstrap_test {
namespace {

using catalog::testing::image;

class BootstrapTest : public ::testing::Test {
 protected:
  void copy() {
    auto channel = etcd.channels()({.endpoint = "one", .tls = {}, .user = {}, .password = {}}).value();
    const auto copied = sim::run(fixture.world, fixture.executor, copy_records(*fixture.store, *channel, "hansa/"));
    ASSERT_TRUE(copied) << describe(copied.error());
  }
  // Returns the key's modification revision, or 0 if the key does not exist.
  meta::Revision mod(const std::string& key) const {
    const auto found = etcd.state().keys.find("hansa/" + key);
    return found == etcd.state().keys.end() ? 0 : found->second.mod;
  }

  catalog::testing::Fixture fixture;
  sim::EtcdModel etcd{fixture.world};
};

// Retention relies on this order to keep the newest tags.
TEST_F(BootstrapTest, TagsKeepTheirPushOrder) {
  const std::vector<std::string> pushed{"z", "b", "y", "a", "c"};
  for (const std::string& tag : pushed) {
    fixture.put("app", "image " + tag, image({}), {tag});
    fixture.put("lib", "image " + tag, image({}), {tag});
  }
  copy();
  for (const std::string repository : {"app", "lib"}) {
    catalog::PushOrder last;
    for (const std::string& tag : pushed) {
      const auto& stored = etcd.state().keys.at("hansa/tag/" + repository + ":" + tag);
      EXPECT_GT(stored.mod, mod("manifest/" + repository + "@" + catalog::testing::digest("image " + tag).text()));
      const std::string value = meta::etcd::unpack_value("tag/" + repository + ":" + tag, stored.value);
      const auto now = catalog::push_order_of(catalog::decode<catalog::TagRecord>(value).value(), stored.mod);
      EXPECT_GT(now, last) << repository << ":" << tag;
      last = now;
    }
  }
}

TEST_F(BootstrapTest, RecordsArePacked) {
  fixture.put("app", "m", image({}), {"v1"});
  copy();
  const std::string& stored = etcd.state().keys.at("hansa/tag/app:v1").value;
  EXPECT_LT(stored.size(), meta::etcd::unpack_value("tag/app:v1", stored).size());
}

TEST_F(BootstrapTest, TagOfDeletedManifestDoesNotReappear) {
  fixture.put("app", "m", image({}), {"old"});
  fixture.must([](const catalog::Planning& planning) -> Result<catalog::Plan> {
    const std::string key = catalog::keys::manifest(catalog::testing::name("app"), catalog::testing::digest("m"));
    return catalog::Plan{meta::Commit{planning.operation, {}, {}, {key}}, std::nullopt};
  });
  fixture.put("app", "m", image({}), {"new"});
  copy();
  EXPECT_NE(mod("tag/app:new"), 0U);
  EXPECT_EQ(mod("tag/app:old"), 0U);
}

}  // namespace
}  // namespace hansa::managed_etcd::bootstrap_test
