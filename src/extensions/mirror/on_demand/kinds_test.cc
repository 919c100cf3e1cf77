// Hosted repositories and caches (ADR 114), as clients see them.
#include "catalog/plan/plan_adoption.h"
#include "catalog/plan/plan_kind.h"
#include "extensions/mirror/testing/mirror_fixture.h"

namespace hansa::mirror::testing::kinds_test {
namespace {

using namespace std::chrono_literals;

class Kinds : public OnEachPlane {
 public:
  std::string cached(const std::string& tag) {
    const std::string body = publish(*hub, "app", {tag}, {tag});
    EXPECT_EQ(pull("app", tag), body);
    EXPECT_TRUE(completes("app", body));
    return body;
  }
  io::Task<void> pull_later() {
    const auto got = co_await registry(1).get_manifest(as("bob"), name("app"), testing::ref("v1"));
    answer = got ? *got->body : code_of(got);
  }
  void change_kind(const catalog::KindClaim& wanted) {
    shared().must([&](const catalog::Planning& p) { return plan_change_kind(p, name("app"), wanted); });
  }
  std::string answer;
};
INSTANTIATE_TEST_SUITE_P(, Kinds, OnEachPlane::planes(), OnEachPlane::name_of);

TEST_P(Kinds, ACacheRefusesUploadsTagsAndMounts) {
  const std::string body = cached("v1");
  push_image("other", "v1", "mine");
  EXPECT_EQ(code_of(push_blob("app", "mine")), "denied");
  EXPECT_EQ(code_of(push_manifest("app", "pinned", body)), "denied");
  EXPECT_EQ(code_of(run(registry().mount_blob(as("alice"), name("app"), digest("mine"), name("other")))), "denied");
}

TEST_P(Kinds, AFetchedBlobDecidesNothingAndIsNotConfirmedToAPusher) {
  publish(*hub, "app", {"v1"}, {"theirs"});
  EXPECT_EQ(pull_blob("app", "theirs"), "theirs");
  world().run_for(1s);
  EXPECT_EQ(code_of(run(registry().head_blob(as("alice"), name("app"), digest("theirs")))), "not_found");
  const std::string mine = push_image("app", "v1", "mine");
  EXPECT_EQ(pull("app", "v1"), mine);
}

TEST_P(Kinds, AnImportedNameNeverReachesTheUpstreamEvenWhenItIsEmpty) {
  publish(*hub, "app", {"v1"}, {"theirs"});
  const std::string mine = push_image("app", "v1", "mine", std::string(catalog::adoption_user));
  EXPECT_EQ(pull("app", "v1", 0, {"docker.io", ""}), mine);
  ASSERT_TRUE(run(registry().delete_manifest(as("alice"), name("app"), digest(mine))));
  EXPECT_EQ(pull("app", "v1"), "not_found");
  EXPECT_TRUE(hub->calls.empty());
}

TEST_P(Kinds, AFirstPushWinsOverAFirstPullThatIsStillRunning) {
  publish(*hub, "app", {"v1"}, {"theirs"});
  hub->latency = 3s;
  spawn(pull_later(), 1);
  world().run_for(100ms);
  push_image("app", "v2", "mine");
  ASSERT_TRUE(eventually([this] { return !answer.empty(); }));
  EXPECT_EQ(answer, "not_found");
  EXPECT_EQ(hub->calls, (std::map<std::string, int>{{"get_manifest", 1}}));
}

TEST_P(Kinds, NoHeadInACacheWaitsForBlobs) {
  const std::string body = publish(*hub, "app", {}, {"slow"});
  hub->piece_delay = 1h;
  EXPECT_TRUE(run(registry().head_manifest(as("alice"), name("app"), digest(body))));
  EXPECT_TRUE(run(registry().head_blob(as("alice"), name("app"), digest("slow"))));
  EXPECT_TRUE(is_incomplete("app", body));
}

TEST_P(Kinds, AChangeOfKindDecidesWhetherTheUpstreamMovesTheTags) {
  push_image("app", "v1", "mine");
  change_kind({catalog::RepositoryKind::cache, "docker.io"});
  const std::string theirs = cached("v1");
  change_kind({});
  publish(*hub, "app", {"v1"}, {"newer"});
  EXPECT_EQ(pull("app", "v1"), theirs);
}

TEST_P(Kinds, AHalfDroppedCacheIsHiddenAndAPushFinishesItsRemoval) {
  std::vector<std::string> layers;
  while (layers.size() <= catalog::max_sweep_records) layers.push_back(std::to_string(layers.size()));
  const std::string body = publish(*hub, "app", {"v1"}, layers);
  ASSERT_EQ(pull("app", "v1"), body);
  ASSERT_TRUE(completes("app", body));
  shared().must([](const catalog::Planning& p) { return plan_drop_cache(p, name("app"), catalog::AfterDrop::free); });
  EXPECT_EQ(pull("app", "v1"), "not_found");
  push_image("app", "v2", "mine");
  for (const std::string& layer : layers) EXPECT_EQ(pull_blob("app", layer), "not_found");
}

TEST_P(Kinds, NsTakesANameAsTheUpstreamsOwnFirst) {
  const auto quay = std::make_shared<MemoryUpstream>("quay.io");
  configure(Upstreams{make_upstream(quay, {.on_demand = true, .content = {{.prefix = "**", .destination = "/quay"}}})});
  const std::string shorter = publish(*quay, "busybox", {"v1"}, {"shorter"});
  const std::string own = publish(*quay, "quay/busybox", {"v1"}, {"own"});
  const std::string with_override_path = publish(*quay, "team/app", {"v1"}, {"app"});
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(pull("busybox", "v1", 0, {"quay.io", ""}), shorter);
    EXPECT_EQ(pull("quay/busybox", "v1", 0, {"quay.io", ""}), own);
    EXPECT_EQ(pull("quay/team/app", "v1", 0, {"quay.io", ""}), with_override_path);
    quay->failure = ErrorCode::unavailable;
  }
}

}  // namespace
}  // namespace hansa::mirror::testing::kinds_test
