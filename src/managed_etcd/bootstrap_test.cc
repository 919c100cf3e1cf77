// What a single node has becomes a cluster's: the same images, and the same order of their pushes.
#include "managed_etcd/bootstrap.h"

#include "catalog/testing/fixture.h"
#include "sim/ports/etcd_model.h"

namespace hansa::managed_etcd {
namespace {

using catalog::testing::image;

class FoundTest : public ::testing::Test {
 protected:
  void copy() {
    auto channel = etcd.channels()({.endpoint = "one", .tls = {}, .user = {}, .password = {}}).value();
    const auto copied = sim::run(fixture.world, fixture.executor, copy_records(*fixture.store, *channel, "hansa/"));
    ASSERT_TRUE(copied) << describe(copied.error());
  }
  // 0: it is not there.
  meta::Revision mod(const std::string& key) const {
    const auto found = etcd.state().keys.find("hansa/" + key);
    return found == etcd.state().keys.end() ? 0 : found->second.mod;
  }

  catalog::testing::Fixture fixture;
  sim::EtcdModel etcd{fixture.world};
};

// Retention keeps the newest by it.
TEST_F(FoundTest, TagsComeInTheOrderOfTheirPushes) {
  const std::vector<std::string> pushed{"z", "b", "y", "a", "c"};
  for (const std::string& tag : pushed) {
    fixture.put("app", "image " + tag, image({}), {tag});
    fixture.put("lib", "image " + tag, image({}), {tag});
  }
  copy();
  for (const std::string repository : {"app", "lib"}) {
    meta::Revision last = mod("manifest/" + repository + "@" + catalog::testing::digest("image z").text());
    for (const std::string& tag : pushed) {
      const meta::Revision now = mod("tag/" + repository + ":" + tag);
      EXPECT_GT(now, last) << repository << ":" << tag;
      last = now;
    }
  }
}

TEST_F(FoundTest, WhatADeletedManifestLeftBehindIsNotSeenAgain) {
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
}  // namespace hansa::managed_etcd
