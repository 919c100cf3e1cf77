// Streaming, sharing and the rules that decide which repository is entitled to a blob.
#include <array>

#include "catalog/plan/plan_eviction.h"
#include "cluster/routing/choose.h"
#include "extensions/mirror/testing/mirror_fixture.h"
#include "registry/plane/evicted_files.h"

namespace hansa::mirror::testing::mirrored_blobs_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class MirroredBlobs : public OnEachPlane {
 public:
  const std::string layer = layer_of(1 * MiB);
  std::array<Download, 8> clients;

  bool all_done() const { return std::ranges::all_of(clients, &Download::done); }
  std::size_t owner() const {
    std::vector<cluster::Source> sources;
    for (std::size_t i = 0; i < nodes.size(); ++i) sources.push_back({.id = io::NodeId(id_of(i))});
    return *cluster::choose_source(sources, cluster::source_key(digest(layer), 0), 0);
  }
};
INSTANTIATE_TEST_SUITE_P(, MirroredBlobs, OnEachPlane::planes(), OnEachPlane::name_of);

TEST_P(MirroredBlobs, EightClientsAndTheCompletionShareOneDownloadAtTheUpstreamsSpeed) {
  const std::string body = publish(*hub, "app", {"v1"}, {layer});
  hub->piece_delay = milliseconds(250);
  const io::Duration direct = 16 * hub->piece_delay;
  ASSERT_EQ(pull("app", "v1"), body);
  for (std::size_t i = 0; i < clients.size(); ++i) begin_download("app", layer, clients[i], i);
  world().run_for(direct / 2);
  for (const Download& client : clients) EXPECT_GT(client.bytes.size(), layer.size() / 8);
  world().run_for(direct * 7 / 10);
  for (const Download& client : clients) EXPECT_TRUE(client.outcome == "ok" && client.bytes == layer) << client.outcome;
  EXPECT_TRUE(completes("app", body));
  EXPECT_EQ(hub->sent_bytes, layer.size() + 2);

  hub->failure = ErrorCode::unavailable;
  for (std::size_t i = 0; i < nodes.size(); ++i) EXPECT_TRUE(pull_blob("app", layer, i) == layer);
  std::uint64_t fetched = 0;
  for (const auto& one : nodes) fetched += one->mirror->counters().at("docker.io").fetched_bytes;
  EXPECT_EQ(fetched, layer.size() + 2 + body.size());
}

TEST_P(MirroredBlobs, ABrokenDownloadResumesWithoutTheClientNoticing) {
  hub->add_blob("app", layer);
  hub->break_at = {128 * KiB, 512 * KiB};
  hub->states_size = false;
  EXPECT_TRUE(pull_blob("app", layer, owner() + 1) == layer);
  EXPECT_EQ(hub->sent_bytes, layer.size());
}

TEST_P(MirroredBlobs, WrongBytesAreNeverStoredAndNeverFormACompleteBody) {
  const std::string body = publish(*hub, "app", {"v1"}, {layer, "small"});
  hub->repositories["app"].blobs[digest(layer)][5] ^= 1;
  hub->repositories["app"].blobs[digest("small")] = "wrong";
  hub->piece_delay = milliseconds(10);
  for (std::size_t i = 0; i < clients.size(); ++i) {
    registry::BlobPull range;
    if (i >= 4) range.length = 100;
    begin_download("app", layer, clients[i], i, range);
  }
  ASSERT_TRUE(eventually([this] { return all_done(); }));
  for (std::size_t i = 0; i < clients.size(); ++i) {
    EXPECT_NE(clients[i].outcome, "ok");
    EXPECT_LT(clients[i].bytes.size(), i < 4 ? layer.size() : 1);
  }
  EXPECT_EQ(pull_blob("app", "small"), "unavailable");
  EXPECT_FALSE(contains("app", layer) || contains("app", "small"));

  publish(*hub, "app", {"v1"}, {layer, "small"});
  EXPECT_TRUE(pull_blob("app", layer) == layer);
}

TEST_P(MirroredBlobs, ABlobOfAnotherSizeThanDeclaredIsRejected) {
  std::string body = publish(*hub, "app", {}, {"layer"});
  body.replace(body.find("\"size\":5"), 8, "\"size\":6");
  hub->add_manifest("app", body, {"v1"});
  ASSERT_EQ(pull("app", "v1"), body);
  EXPECT_EQ(pull_blob("app", "layer"), "unavailable");
  world().run_for(seconds(3));
  EXPECT_FALSE(contains("app", "layer") || is_complete("app", body));
}

TEST_P(MirroredBlobs, ARangeToTheDeclaredEndOfALongerDownloadWaitsForTheDigest) {
  std::string body = publish(*hub, "app", {}, {layer});
  body.replace(body.find("1048576"), 7, "200000");
  hub->add_manifest("app", body, {"v1"});
  hub->repositories["app"].blobs[digest(layer)][5] ^= 1;
  hub->piece_delay = milliseconds(100);
  begin_download("app", layer, clients[0]);
  world().run_for(milliseconds(300));
  ASSERT_EQ(pull("app", "v1"), body);
  registry::BlobPull range;
  range.length = 200'000;
  begin_download("app", layer, clients[1], 0, range);
  ASSERT_TRUE(eventually([this] { return clients[1].done(); }));
  EXPECT_TRUE(clients[1].outcome != "ok" && clients[1].bytes.empty()) << clients[1].outcome;
}

TEST_P(MirroredBlobs, AnotherMirrorsHeadSucceedsOnlyForStoredBytes) {
  const std::string body = publish(*hub, "app", {"v1"}, {"declared"});
  hub->repositories["app"].blobs.erase(digest("declared"));
  hub->repositories["app"].blobs[digest("claimed")] = "guessed";
  hub->add_blob("app", "real");
  ASSERT_EQ(pull("app", "v1"), body);
  const auto head = [this](const std::string& content) {
    return code_of(run(registry().head_blob(as("bob", {"", "other"}), name("app"), digest(content))));
  };
  EXPECT_EQ(head("declared"), "not_found");
  EXPECT_EQ(head("claimed"), "unavailable");
  EXPECT_EQ(head("real"), "ok");
  EXPECT_TRUE(contains("app", "real"));
}

TEST_P(MirroredBlobs, RangesAndEmptyBlobsAreServed) {
  hub->add_blob("app", layer);
  hub->add_blob("app", "");
  hub->piece_delay = milliseconds(10);
  registry::BlobPull range;
  range.offset = 300'000;
  begin_download("app", layer, clients[0], 0, range);
  range.length = 5000;
  begin_download("app", layer, clients[1], 1, range);
  ASSERT_TRUE(eventually([this] { return clients[0].done() && clients[1].done(); }));
  EXPECT_TRUE(clients[0].bytes == layer.substr(300'000));
  EXPECT_TRUE(clients[1].bytes == layer.substr(300'000, 5000));
  for (std::size_t i = 0; i < nodes.size(); ++i) EXPECT_EQ(pull_blob("app", "", i), "");
  EXPECT_EQ(hub->sent_bytes, layer.size());
}

TEST_P(MirroredBlobs, AnUpstreamsManifestDoesNotExposeAnotherRepositorysBlob) {
  push_image("secret", "v1", "private layer");
  rights->hidden = {name("secret")};
  rights->creators = {"mallory"};
  const std::string body = publish(*hub, "evil", {"v1"}, {"private layer"});
  // The upstream confirms the blob in answer to HEAD, but does not know its bytes.
  hub->repositories["evil"].blobs[digest("private layer")] = "something ...";
  ASSERT_EQ(pull("evil", "v1"), body);
  world().run_for(seconds(3));
  for (std::size_t i = 0; i < nodes.size(); ++i) EXPECT_EQ(pull_blob("evil", "private layer", i), "unavailable");
  const auto mallory = as("mallory");
  EXPECT_FALSE(run(registry().mount_blob(mallory, name("mine"), digest("private layer"), name("evil"))).value());
  EXPECT_FALSE(run(registry().mount_blob(mallory, name("mine"), digest("private layer"), std::nullopt)).value());
  EXPECT_EQ(code_of(push_manifest("evil", "mine", body)), "denied");
  EXPECT_FALSE(contains("evil", "private layer") || is_complete("evil", body));
}

TEST_P(MirroredBlobs, AStoredCopyIsSharedOnlyWithTheSameCredentialsOrIfItIsPublic) {
  const auto stranger = std::make_shared<MemoryUpstream>("docker.io", "stranger");
  configure({make_upstream(hub, {.on_demand = true, .content = {{.prefix = "a/**"}}}),
             make_upstream(stranger, {.on_demand = true, .content = {{.prefix = "b/**"}}})});
  for (const char* repository : {"a/one", "a/two"}) hub->add_blob(repository, "layer");
  for (const char* repository : {"b/one", "b/two"}) stranger->repositories[repository].blobs[digest("layer")] = "guess";
  ASSERT_EQ(pull_blob("a/one", "layer"), "layer");
  world().run_for(seconds(1));
  EXPECT_EQ(pull_blob("a/two", "layer", 1), "layer");
  EXPECT_EQ(hub->calls["open_blob"], 1);
  EXPECT_EQ(pull_blob("a/three", "layer"), "not_found");
  EXPECT_EQ(pull_blob("b/one", "layer"), "unavailable");
  public_repositories = {name("a/one")};
  EXPECT_EQ(pull_blob("b/two", "layer"), "layer");
}

TEST_P(MirroredBlobs, ARunningDownloadIsSharedOnlyWithARepositoryThatHasTheBlobUpstream) {
  for (const char* repository : {"one", "two"}) hub->add_blob(repository, layer);
  hub->piece_delay = milliseconds(100);
  begin_download("one", layer, clients[0], owner());
  world().run_for(milliseconds(500));
  begin_download("two", layer, clients[1], owner() + 1);
  begin_download("other", layer, clients[2], owner());
  begin_download("other", layer, clients[3], owner() + 1);
  world().run_for(seconds(4));
  EXPECT_TRUE(clients[0].bytes == layer && clients[1].bytes == layer);
  for (const std::size_t i : {2U, 3U}) EXPECT_TRUE(clients[i].outcome == "not_found" && clients[i].bytes.empty());
  EXPECT_TRUE(contains("one", layer) && contains("two", layer) && !contains("other", layer));
  EXPECT_EQ(hub->sent_bytes, layer.size());
}

TEST_P(MirroredBlobs, APushCannotRelyOnABlobThatHasNotArrived) {
  const std::string body = publish(*hub, "app", {"v1"}, {layer});
  configure(polling_app());
  hub->add_blob("app", "unrelated");
  hub->piece_delay = milliseconds(100);
  ASSERT_EQ(pull("app", "v1"), body);
  EXPECT_EQ(run(registry().head_blob(as("bob"), name("app"), digest(layer))).value().size, layer.size());
  EXPECT_EQ(run(registry().head_blob(as("bob"), name("app"), digest("unrelated"))).value().size, 9U);
  EXPECT_EQ(code_of(run(registry().head_blob(as("alice"), name("app"), digest("unrelated")))), "not_found");
  EXPECT_EQ(code_of(push_manifest("app", "mine", body)), "missing_reference");
  EXPECT_FALSE(run(registry().mount_blob(as("alice"), name("other"), digest(layer), name("app"))).value());
  ASSERT_FALSE(contains("app", layer));

  EXPECT_EQ(code_of(run(registry(1).head_blob(as("alice"), name("app"), digest(layer)), 1)), "ok");
  EXPECT_TRUE(contains("app", layer));
  EXPECT_EQ(code_of(push_manifest("app", "mine", body)), "ok");
}

TEST_P(MirroredBlobs, TheNextNodeContinuesWhenTheOwnerDies) {
  if (nodes.size() == 1) return;
  const std::string body = publish(*hub, "app", {"v1"}, {layer});
  hub->piece_delay = milliseconds(100);
  const std::size_t dying = owner();
  ASSERT_EQ(pull("app", "v1", dying + 1), body);
  for (std::size_t i = 0; i < clients.size(); ++i) begin_download("app", layer, clients[i], dying + 1 + i % 2);
  world().run_for(milliseconds(800));
  node(dying).stop();
  ASSERT_TRUE(eventually([this] { return all_done(); }));
  for (const Download& client : clients) EXPECT_TRUE(client.outcome == "ok" && client.bytes == layer) << client.outcome;
  EXPECT_TRUE(completes("app", body));
  EXPECT_LE(hub->sent_bytes, layer.size() + 4 * MemoryUpstream::piece_size);
}

TEST_P(MirroredBlobs, AnOwnerThatIsCutOffIsGivenUp) {
  if (nodes.size() == 1) return;
  hub->add_blob("app", layer);
  hub->piece_delay = milliseconds(100);
  begin_download("app", layer, clients[0], owner() + 1);
  world().run_for(milliseconds(800));
  sim::SimNetwork& network = disks ? disks->network : buckets->network;
  for (const std::size_t other : {owner() + 1, owner() + 2}) {
    network.lose(io::NodeId(id_of(owner())), io::NodeId(id_of(other % 3)));
  }
  ASSERT_TRUE(eventually([this] { return clients[0].done(); }));
  EXPECT_TRUE(clients[0].bytes == layer) << clients[0].outcome;
}

// The chain replaces its head, so the member that finishes first is not the tracker.
TEST(MirroredBlobsOnDisks, NoMemberGetsASecondCopyAfterALongTransfer) {
  for (const io::Duration lag : {seconds(1), seconds(10)}) {
    MirrorWorld fixture(Plane::replicated_disks);
    const std::string layer = layer_of(4 * MiB);
    fixture.hub->add_blob("app", layer);
    fixture.hub->piece_delay = milliseconds(900);
    std::array<Download, 3> clients;
    for (std::size_t i = 0; i < clients.size(); ++i) fixture.begin_download("app", layer, clients[i], i);
    fixture.world().run_for(seconds(30));
    ASSERT_EQ(fixture.hub->calls["open_blob"], 2);
    const auto fetched = [&](std::size_t at) { return fixture.node(at).mirror->counters()["docker.io"].fetched_bytes; };
    for (std::size_t i = 0; i < clients.size(); ++i) {
      if (fetched(i) < MiB) (*fixture.disks)[MirrorWorld::id_of(i)].disk.set_sync_delay(lag);
    }
    // contains() hashes the layer, so it is not asked after every event.
    for (int i = 0; i < 180 && !fixture.contains("app", layer); ++i) fixture.world().run_for(seconds(1));
    ASSERT_TRUE(fixture.contains("app", layer));
    ASSERT_TRUE(fixture.eventually([&] { return std::ranges::all_of(clients, &Download::done); }));
    for (const Download& client : clients) EXPECT_TRUE(client.bytes == layer) << client.outcome;
    EXPECT_EQ(fixture.disks->asked("blob.put"), 0) << io::milliseconds_in(lag);
  }
}

TEST(EvictedFiles, AnEarlierReceiptCommitsNothingAndAReferencedFileStays) {
  MirrorWorld fixture(Plane::local_disk);
  auto& member = (*fixture.disks)[MirrorWorld::id_of(0)];
  registry::LocalDisk& plane = *fixture.node(0).plane;
  const auto stored = fixture.run(plane.put(name("app"), digest("late"), "late")).value();
  ASSERT_TRUE(fixture.push_blob("app", "linked"));
  const std::vector evicted{digest("late"), digest("linked")};
  fixture.shared().must([&](const catalog::Planning& p) { return catalog::plan_end_receipts(p, evicted); });
  registry::EvictedFiles files({*member.catalog, *member.blobs, plane, [] { return true; }});
  ASSERT_TRUE(fixture.run(files.delete_all()));
  EXPECT_EQ(code_of(fixture.run(plane.link(name("app"), stored))), "unavailable");
  EXPECT_FALSE(fixture.contains("app", "late"));
  EXPECT_EQ(fixture.pull_blob("app", "linked"), "linked");
  EXPECT_TRUE(fixture.push_blob("app", "late"));
}

TEST(MirroredBlobsOnABucket, ABlobLargerThanTheCacheIsServedFromTheBucket) {
  MirrorWorld fixture(Plane::bucket);
  for (std::size_t i = 0; i < 3; ++i) {
    fixture.node(i).stop();
    (*fixture.buckets)[MirrorWorld::id_of(i)].cache.max_bytes = 100 * KiB;
    fixture.node(i).start();
  }
  const std::string layer = layer_of(1 * MiB);
  for (std::size_t i = 0; i < 3; ++i) {
    const std::string own = layer + std::to_string(i);
    fixture.hub->add_blob("app", own);
    fixture.hub->break_at = {512 * KiB};
    EXPECT_TRUE(fixture.pull_blob("app", own, i) == own);
  }
  EXPECT_EQ(fixture.hub->sent_bytes, 3 * (layer.size() + 1));
  fixture.hub->repositories["app"].blobs[digest(layer)] = layer_of(1 * MiB, 'b');
  std::set<std::string> outcomes;
  for (std::size_t i = 0; i < 3; ++i) {
    const std::string outcome = fixture.pull_blob("app", layer, i);
    ASSERT_LT(outcome.size(), layer.size()) << "wrong bytes are never complete";
    outcomes.insert(outcome);
    fixture.world().run_for(seconds(3));
  }
  EXPECT_TRUE(outcomes.contains("invalid")) << "the owner's client must not resume";
  EXPECT_FALSE(fixture.contains("app", layer));
}

TEST(MirroredBlobsOnADisk, ALostFileIsFetchedAgain) {
  MirrorWorld fixture(Plane::local_disk);
  const std::string body = MirrorWorld::publish(*fixture.hub, "app", {"v1"}, {"layer"});
  ASSERT_EQ(fixture.pull("app", "v1"), body);
  ASSERT_TRUE(fixture.completes("app", body));
  fixture.node(0).stop();
  ASSERT_TRUE((*fixture.disks)["n1"].disk.remove(registry::testing::Member::path_of(digest("layer"))));
  fixture.node(0).start();
  EXPECT_EQ(fixture.pull_blob("app", "layer"), "layer");
}

}  // namespace
}  // namespace hansa::mirror::testing::mirrored_blobs_test
