#include "extensions/mirror/periodic/evictor.h"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "catalog/plan/counter_plan.h"
#include "catalog/plan/plan_kind.h"
#include "catalog/plan/plan_mirror.h"
#include "catalog/testing/fixture.h"
#include "extensions/mirror/periodic/rounds.h"
#include "extensions/mirror/testing/memory_upstream.h"

namespace hansa::mirror::periodic::evictor_test {
namespace {

using namespace std::chrono_literals;
namespace t = catalog::testing;

// An image manifest takes 100 bytes, an index 200 and a layer 1000.
std::string layer(char letter) {
  return std::string(1000, letter);
}

class Eviction : public ::testing::Test, public Copier {
 protected:
  io::Task<Result<CopyOutcome>> copy(CopyRequest) override { co_return CopyOutcome{}; }
  io::Task<Result<bool>> remove(CopyRequest, bool) override { co_return false; }
  void SetUp() override {
    for (int i = 0; i < 2; ++i) {
      nodes.push_back(make_periodic({*this, [this] { return upstreams; }, {}, *f.catalog, f.clock, f.log}));
      nodes.back()->start(scope);
    }
  }
  void TearDown() override { sim::run(f.world, f.executor, scope.close()); }

  // Stores a manifest in repository "app", one second after the previous one.
  void mirrored(const std::string& id, std::shared_ptr<oci::Manifest> manifest, const std::string& tag = "") {
    f.world.run_for(1s);
    for (const oci::Descriptor& blob : manifest->blobs) {
      const catalog::LinkUpload upload{t::name("app"), blob.digest, blob.size, f.receipts()};
      f.must([&](const catalog::Planning& p) { return catalog::plan_link(p, upload); });
    }
    catalog::MirrorChange change{t::name("app"), t::digest(id), {catalog::RepositoryKind::cache, "hub"}};
    if (!tag.empty()) change.claim = catalog::TagClaim{t::tag(tag), {}};
    f.must([&](const catalog::Planning& p) { return plan_mirror_manifest(p, change, f.push("app", id, manifest)); });
    ids.push_back(id);
  }
  void pull(const std::string& id) {
    f.world.run_for(1s);
    catalog::PullBatchRecord batch;
    batch.repositories["app"][t::digest(id).text()] = {1, io::milliseconds_in(f.clock.wall().time_since_epoch())};
    f.must([&](const catalog::Planning& p) { return catalog::plan_pulls(p, "n1", id, batch); });
  }
  // Sets the limit, waits for a round and returns the manifests that are left.
  std::string enforce(std::uint64_t limit, std::vector<ContentSettings> content = {}) {
    upstreams = std::make_shared<const Upstreams>(
        Upstreams{testing::make_upstream(hub, {.on_demand = true, .content = std::move(content), .max_bytes = limit})});
    f.world.run_for(40s);
    std::string left;
    for (const std::string& id : ids) {
      if (f.now().manifest(t::name("app"), t::digest(id)).value()) left += id + " ";
    }
    return left;
  }
  Usage usage() { return sim::run(f.world, f.executor, nodes[0]->status()).value().at(0).usage; }

  t::Fixture f;
  io::TaskScope scope{f.executor};
  std::shared_ptr<testing::MemoryUpstream> hub = std::make_shared<testing::MemoryUpstream>("hub");
  std::shared_ptr<const Upstreams> upstreams;
  std::vector<std::unique_ptr<Periodic>> nodes;
  std::vector<std::string> ids;
};

TEST_F(Eviction, TakesTheLeastRecentlyPulledImagesAndCountsSharedBlobsOnce) {
  mirrored("a", t::image({layer('s'), layer('a')}), "a");
  mirrored("b", t::image({layer('s'), layer('b')}), "b");
  mirrored("c", t::image({layer('s'), layer('c')}));
  pull("a");
  EXPECT_EQ(enforce(4300), "a b c ");
  EXPECT_EQ(usage().bytes, 4300U);
  EXPECT_EQ(enforce(4299), "a c ");
  EXPECT_EQ(enforce(2100), "a ");
  EXPECT_EQ(nodes[0]->counters()["hub"].evicted_bytes + nodes[1]->counters()["hub"].evicted_bytes, 2200U);
}

TEST_F(Eviction, TakesAnImageWithItsPartsAndGarbageCollectionFreesTheirBlobs) {
  mirrored("amd", t::image({layer('a')}));
  mirrored("arm", t::image({layer('b')}));
  mirrored("old", t::index({"amd", "arm", "absent"}), "v1");
  mirrored("sbom", t::referrer("amd", "application/x.sbom", {layer('c')}));
  mirrored("sig", t::image({layer('d')}), "sha256-" + t::digest("old").hex() + ".sig");
  mirrored("new", t::index({"arm"}), "v2");
  EXPECT_EQ(enforce(4000), "arm new ");

  f.tick(catalog::sweep_age);
  f.sweep("app");  // The tombstones.
  f.sweep("app");  // The links that they protected.
  for (const char letter : {'a', 'c', 'd'}) EXPECT_FALSE(f.now().is_referenced(t::digest(layer(letter))).value());
  EXPECT_TRUE(f.now().is_referenced(t::digest(layer('b'))).value());
}

TEST_F(Eviction, CountsBlobsWithoutAManifestAndTakesTheLeastRecentlyUsed) {
  const auto left = [this] {
    std::string letters;
    for (const char letter : {'a', 'b', 'c', 'p'}) {
      if (f.now().blob(t::name("app"), t::digest(layer(letter))).value()) letters += letter;
    }
    return letters;
  };
  for (const char letter : {'p', 'a', 'b', 'c'}) {
    catalog::LinkUpload upload{t::name("app"), t::digest(layer(letter)), 1000, f.receipts()};
    if (letter != 'p') upload.upstream = hub->identity();  // The first is pushed.
    f.must([&](const catalog::Planning& p) { return catalog::plan_link(p, upload); });
  }
  f.must([](const catalog::Planning& p) { return plan_note_blob_use(p, t::name("app"), t::digest(layer('a')), 0); });
  enforce(3000);
  EXPECT_EQ(usage().bytes, 3000U);
  enforce(2000);
  EXPECT_EQ(left(), "acp");
  enforce(1);
  EXPECT_EQ(left(), "p");
}

TEST_F(Eviction, PullOfAPlatformKeepsItsIndex) {
  mirrored("amd", t::image({layer('a')}));
  mirrored("index", t::index({"amd"}), "v1");
  mirrored("other", t::image({layer('b')}), "v2");
  pull("amd");
  EXPECT_EQ(enforce(2000), "amd index ");
}

TEST_F(Eviction, NeverTakesFromAHostedRepository) {
  mirrored("a", t::image({layer('a')}), "v1");
  f.must([](const catalog::Planning& p) { return plan_change_kind(p, t::name("app"), {}); });
  EXPECT_EQ(enforce(1), "a ");
  EXPECT_EQ(usage().bytes, 0U);
}

TEST_F(Eviction, KeepsAndReportsWhatNoRuleCanFetchAgain) {
  mirrored("a", t::image({layer('a')}), "v1");
  EXPECT_EQ(enforce(1000, {{.prefix = "other"}}), "a ");
  EXPECT_FALSE(usage().limit_can_be_met());
  EXPECT_EQ(enforce(1000), "");
}

TEST_F(Eviction, TakesAnIndexThatListsItsOwnSubject) {
  mirrored("amd", t::image({layer('a')}));
  mirrored("index", t::index({"amd"}), "sha256-" + t::digest("amd").hex());
  EXPECT_EQ(enforce(1), "");
}

}  // namespace
}  // namespace hansa::mirror::periodic::evictor_test
