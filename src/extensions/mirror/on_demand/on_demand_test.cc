// Manifests, tags and lists on demand, their completion, and complete copies.
#include "catalog/plan/plan_adoption.h"
#include "catalog/plan/plan_mirror.h"
#include "extensions/mirror/testing/mirror_fixture.h"

namespace hansa::mirror::testing::on_demand_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using Names = std::vector<std::string>;

std::string index_of(const std::map<std::string, std::string>& by_architecture) {
  std::string list;
  for (const auto& [architecture, body] : by_architecture) {
    std::string entry = node::testing::descriptor(oci::media_type::image_manifest, body);
    entry.pop_back();
    list += (list.empty() ? "" : ",") + entry + R"(,"platform":{"os":"linux","architecture":")" + architecture + "\"}}";
  }
  return R"({"schemaVersion":2,"manifests":[)" + list + "]}";
}

std::string signature_of(const std::string& subject) {
  return R"(,"artifactType":"application/vnd.cncf.notary.signature","subject":)" +
         node::testing::descriptor(oci::media_type::image_manifest, subject);
}

std::string legacy_tag(const std::string& subject) {
  return "sha256-" + digest(subject).hex() + ".sig";
}

class OnDemand : public OnEachPlane {
 public:
  std::shared_ptr<MemoryUpstream> quay = std::make_shared<MemoryUpstream>("quay.io");
  std::vector<std::string> answers;

  io::Task<void> pull_later(std::string repository, std::string reference) {
    const auto got = co_await registry().get_manifest(as("bob"), name(repository), testing::ref(reference));
    answers.push_back(got ? *got->body : code_of(got));
  }
  io::Task<void> copy_later(std::string tag) {
    Mirror& mirror = *node(0).mirror;
    const CopyRequest request{mirror.upstreams()->front(), name("app"), name("app"), testing::ref(tag)};
    const auto outcome = co_await mirror.copy(request);
    answers.push_back(code_of(outcome));
  }
  std::string cached(const std::string& repository, const std::string& tag, const std::string& layer) {
    const std::string body = publish(*hub, repository, {tag}, {layer});
    EXPECT_EQ(pull(repository, tag), body);
    EXPECT_TRUE(completes(repository, body));
    return body;
  }
  // Leaves an incomplete manifest whose layer "there" has arrived and whose layer "late" the upstream lacks.
  std::string stuck() {
    const std::string body = publish(*hub, "app", {"v1"}, {"there", "late"});
    hub->repositories["app"].blobs.erase(digest("late"));
    EXPECT_EQ(pull("app", "v1"), body);
    world().run_for(seconds(1));
    EXPECT_TRUE(is_incomplete("app", body) && contains("app", "there"));
    return body;
  }
  Result<registry::NameList> tags(registry::Page page = {}) {
    return run(registry().list_tags(as("bob"), name("app"), std::move(page)));
  }
  Result<registry::ReferrerList> referrers(const std::string& subject) {
    return run(registry().list_referrers(as("bob"), name("app"), digest(subject), {}, {}));
  }
  Result<CopyOutcome> copy(const std::string& tag, const Names& platforms = {}) {
    Mirror& mirror = *node(0).mirror;
    return run(mirror.copy({.upstream = mirror.upstreams()->front(),
                            .remote = name("app"),
                            .local = name("app"),
                            .reference = testing::ref(tag),
                            .platforms = PlatformFilter::parse(platforms).value()}));
  }
};
INSTANTIATE_TEST_SUITE_P(, OnDemand, OnEachPlane::planes(), OnEachPlane::name_of);

TEST_P(OnDemand, AnUnchangedTagCostsOneHeadAndNoCommit) {
  const std::string body = cached("app", "v1", "one");
  hub->calls.clear();
  hub->latency = milliseconds(100);
  const auto revision = shared().now().revision();
  for (int i = 0; i < 8; ++i) spawn(pull_later("app", "v1"));
  world().run_for(seconds(1));
  EXPECT_EQ(answers, Names(8, body));
  EXPECT_EQ(hub->calls, (std::map<std::string, int>{{"resolve", 1}}));
  EXPECT_EQ(shared().now().revision(), revision);
}

TEST_P(OnDemand, AMovedTagIsFollowedAfterTheCheckInterval) {
  configure({.on_demand = true, .manifest_check_interval = seconds(5)});
  const std::string first = cached("app", "v1", "one");
  const std::string second = publish(*hub, "app", {"v1"}, {"two"});
  EXPECT_EQ(pull("app", "v1"), first);
  world().run_for(seconds(5));
  hub->piece_delay = seconds(1);
  EXPECT_EQ(pull("app", "v1"), second);
  ASSERT_TRUE(is_incomplete("app", second));
  hub->add_manifest("app", first, {"v1"});
  world().run_for(seconds(5));
  EXPECT_EQ(pull("app", "v1", 1), first);
}

TEST_P(OnDemand, CachedContentIsServedWhileTheUpstreamIsAwayAndTheRestNamesIt) {
  const std::string body = cached("app", "v1", "one");
  hub->failure = ErrorCode::unavailable;
  EXPECT_EQ(pull("app", "v1"), body);
  EXPECT_EQ(node(0).mirror->counters().at("docker.io").fallbacks, 1U);
  EXPECT_EQ(tags().value().names, Names{"v1"});
  EXPECT_TRUE(referrers(body));
  const auto missing = run(registry().get_manifest(as("bob"), name("app"), ref("v2")));
  EXPECT_EQ(code_of(missing), "unavailable");
  EXPECT_TRUE(missing.error().message.contains("docker.io"));
  EXPECT_EQ(pull_blob("app", "other"), "unavailable");

  hub->latency = std::chrono::hours(1);
  spawn(pull_later("app", "v1"));
  world().run_for(seconds(6));
  EXPECT_EQ(answers, Names{body});
}

TEST_P(OnDemand, UpstreamsAreAskedInOrderButATagNeverPassesToALaterOne) {
  configure({make_upstream(hub), make_upstream(quay)});
  const std::string first = cached("app", "v1", "hub");
  const std::string second = publish(*quay, "app", {"v1", "v2"}, {"quay"});
  hub->failure = ErrorCode::unavailable;
  EXPECT_EQ(pull("app", "v1"), first);
  const auto uncached = run(registry().get_manifest(as("bob"), name("app"), ref("v2")));
  ASSERT_EQ(code_of(uncached), "unavailable");
  EXPECT_TRUE(uncached.error().message.contains("docker.io"));
  EXPECT_TRUE(quay->calls.empty());
  EXPECT_EQ(pull("app", digest(second).text()), second);
  EXPECT_EQ(pull("app", digest("unknown").text()), "unavailable");
  hub->failure = ErrorCode::denied;
  EXPECT_EQ(pull("app", "v1"), first);
  EXPECT_EQ(pull("app", "v2"), second);
  EXPECT_EQ(pull_blob("app", "quay"), "quay");
  EXPECT_EQ(pull("app", "v3"), "not_found");
}

TEST_P(OnDemand, ABackgroundCopyOfATagEndsAtAnUpstreamThatIsAway) {
  configure({make_upstream(hub, {.on_demand = true, .on_demand_in_background = true}), make_upstream(quay)});
  publish(*quay, "app", {"v1"}, {"quay"});
  hub->failure = ErrorCode::unavailable;
  EXPECT_EQ(pull("app", "v1"), "not_found");
  world().run_for(seconds(2));
  EXPECT_TRUE(!hub->calls.empty() && quay->calls.empty());
}

TEST_P(OnDemand, AnUpstreamMovesOnlyTheTagsThatCameFromIt) {
  configure({make_upstream(hub), make_upstream(quay)});
  publish(*hub, "app", {"v1"}, {"hub"});
  const std::string of_quay = publish(*quay, "app", {"v1"}, {"quay"});
  const CopyRequest from_quay{node(0).mirror->upstreams()->back(), name("app"), name("app"), ref("v1")};
  EXPECT_EQ(run(node(0).mirror->copy(from_quay)).value().result, CopyResult::copied);
  EXPECT_EQ(copy("v1").value().result, CopyResult::foreign_tag);
  EXPECT_EQ(pull("app", "v1"), of_quay);
  configure(Upstreams{make_upstream(hub)});
  EXPECT_EQ(pull("app", "v1"), of_quay);
}

TEST_P(OnDemand, ALongCopyFetchesAgainWhatWasCollectedMeanwhile) {
  const std::string amd = publish(*hub, "app", {}, {"amd"});
  const std::string arm = publish(*hub, "app", {}, {"arm"});
  hub->add_manifest("app", index_of({{"amd64", amd}, {"arm64", arm}}), {"v1"});
  hub->piece_delay = seconds(1);
  spawn(copy_later("v1"));
  ASSERT_TRUE(completes("app", amd));
  shared().tick(12);
  shared().sweep("app");
  ASSERT_FALSE(is_complete("app", amd));
  ASSERT_TRUE(eventually([this] { return !answers.empty(); }));
  EXPECT_EQ(answers, Names{"ok"});
  EXPECT_TRUE(is_complete("app", amd) && is_complete("app", arm));
}

TEST_P(OnDemand, APushersHeadInAHostedRepositorySucceedsOnlyForACompleteManifest) {
  configure(polling_app());
  const std::string body = stuck();
  const auto head = [&](const std::string& user, const std::string& ns) {
    return code_of(run(registry().head_manifest(as(user, {ns, ""}), name("app"), digest(body))));
  };
  EXPECT_EQ(head("bob", ""), "ok");
  EXPECT_EQ(head("alice", "docker.io"), "ok");
  EXPECT_EQ(head("alice", ""), "not_found");
  hub->add_blob("app", "late");
  EXPECT_EQ(head("alice", ""), "ok");
  EXPECT_TRUE(is_complete("app", body));
}

TEST_P(OnDemand, NsKeepsTheImagesOfTwoUpstreamsApart) {
  configure({make_upstream(hub), make_upstream(quay)});
  const std::string of_hub = publish(*hub, "app", {"v1", "hub-only"}, {"hub"});
  const std::string of_quay = publish(*quay, "app", {"v1"}, {"quay"});
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(pull("app", "v1", 0, {"quay.io", ""}), of_quay);
    EXPECT_EQ(pull("app", "v1", 1, {"registry-1.docker.io", ""}), of_hub);
    EXPECT_EQ(pull("app", "v1"), of_hub);
    EXPECT_EQ(pull("app", "hub-only"), of_hub);
    EXPECT_EQ(pull("app", "hub-only", 0, {"quay.io", ""}), round == 0 ? "not_found" : "unavailable");
    EXPECT_EQ(pull("app", "v1", 0, {"corp.example", ""}), "not_found");
    EXPECT_TRUE(completes("app", of_hub) && completes("app", of_quay));
    hub->failure = quay->failure = ErrorCode::unavailable;
  }
  EXPECT_EQ(tags({.limit = 1, .after = ""}).value().names, Names{"hub-only"});
}

TEST_P(OnDemand, NsFindsTheDestinationAndItsPermissionsApply) {
  configure({.on_demand = true, .content = {{.prefix = "**", .destination = "/hub"}}});
  const std::string body = publish(*hub, "app", {"v1"}, {"one"});
  EXPECT_EQ(pull("app", "v1"), "not_found");
  EXPECT_TRUE(hub->calls.empty());
  EXPECT_EQ(pull("app", "v1", 0, {"docker.io", ""}), body);
  EXPECT_TRUE(completes("hub/app", body));
  rights->hidden = {name("hub/app")};
  EXPECT_EQ(pull("app", "v1", 0, {"docker.io", ""}), "denied");
}

TEST_P(OnDemand, NothingIsFetchedForACallerWhoMayNotRead) {
  const std::string body = publish(*hub, "app", {"v1"}, {"one"});
  rights->hidden = {name("app")};
  for (const auto& [user, code] : std::map<std::string, std::string>{{"", "unauthenticated"}, {"bob", "denied"}}) {
    EXPECT_EQ(code_of(run(registry().head_manifest(as(user), name("app"), ref("v1")))), code);
    EXPECT_EQ(code_of(run(registry().get_manifest(as(user), name("app"), digest(body)))), code);
    EXPECT_EQ(code_of(run(registry().head_blob(as(user), name("app"), digest("one")))), code);
    EXPECT_EQ(pull_blob("app", "one", 0, user), code);
    EXPECT_EQ(code_of(run(registry().list_tags(as(user), name("app"), {}))), code);
    EXPECT_EQ(code_of(run(registry().list_referrers(as(user), name("app"), digest(body), {}, {}))), code);
  }
  EXPECT_TRUE(hub->calls.empty());
}

TEST_P(OnDemand, ARequestThatHasPassedThroughThisRegistryIsAnsweredLocally) {
  const std::string body = publish(*hub, "app", {"v1"}, {"one"});
  const std::string self = node(0).mirror->via().front();
  EXPECT_EQ(pull("app", "v1", 1, {"", self + ", other"}), "not_found");
  EXPECT_TRUE(hub->calls.empty());
  EXPECT_EQ(pull("app", "v2", 0, {"", "other"}), "not_found");
  EXPECT_EQ(hub->last_via, (upstream::Via{"other", self}));
}

TEST_P(OnDemand, OnlyThePlatformThatIsAskedForIsFetched) {
  const std::string amd = publish(*hub, "app", {}, {"amd"});
  const std::string arm = publish(*hub, "app", {}, {"arm"});
  const std::string index = index_of({{"amd64", amd}, {"arm64", arm}});
  hub->add_manifest("app", index, {"v1"});
  EXPECT_EQ(pull("app", "v1"), index);
  EXPECT_EQ(pull("app", digest(amd).text(), 1), amd);
  EXPECT_TRUE(completes("app", amd));
  EXPECT_FALSE(is_complete("app", arm) || contains("app", "arm"));
}

TEST_P(OnDemand, APushWinsOverARunningCheckAndOverAPendingTag) {
  configure(polling_app());
  publish(*hub, "app", {"racing"}, {"theirs"});
  hub->latency = seconds(2);
  spawn(pull_later("app", "racing"));
  world().run_for(milliseconds(100));
  const std::string mine = push_image("app", "racing", "mine");
  world().run_for(seconds(3));
  EXPECT_EQ(answers, Names{mine});

  hub->latency = {};
  const std::string theirs = stuck();
  push_image("app", "v1", "mine");
  EXPECT_EQ(pull("app", "v1"), mine);
  hub->add_blob("app", "late");
  EXPECT_TRUE(completes("app", theirs));
  hub->calls.clear();
  EXPECT_EQ(pull("app", "v1"), mine);
  EXPECT_EQ(copy("v1").value().result, CopyResult::pushed_tag);
  EXPECT_TRUE(hub->calls.empty());
}

TEST_P(OnDemand, ASlowCheckDoesNotUndoANewerOne) {
  if (nodes.size() == 1) return;
  cached("app", "v1", "one");
  publish(*hub, "app", {"v1"}, {"two"});
  hub->latency = seconds(1);
  spawn(pull_later("app", "v1"));
  world().run_for(milliseconds(100));
  hub->latency = {};
  const std::string newest = publish(*hub, "app", {"v1"}, {"three"});
  EXPECT_EQ(pull("app", "v1", 1), newest);
  world().run_for(seconds(2));
  EXPECT_EQ(answers, Names{newest});
}

TEST_P(OnDemand, AMovedTagIsFollowedAlthoughThePreviousImageIsCompletedDuringTheCheck) {
  const std::string first = publish(*hub, "app", {"v1"}, {"one"});
  hub->latency = milliseconds(100);
  EXPECT_EQ(pull("app", "v1"), first);
  ASSERT_TRUE(is_incomplete("app", first));
  world().run_for(milliseconds(50));
  hub->latency = milliseconds(900);
  const std::string second = publish(*hub, "app", {"v1"}, {"two"});
  EXPECT_EQ(pull("app", "v1"), second);
  EXPECT_FALSE(is_incomplete("app", first));
}

TEST_P(OnDemand, AnIncompleteManifestProtectsArrivedBlobsUntilItExpires) {
  const std::string body = stuck();
  shared().tick(30);
  EXPECT_EQ(shared().sweep("app"), 0U);
  shared().must(shared().sweeping("app", {{catalog::SweepKind::link, digest("there"), {}}}));
  EXPECT_TRUE(contains("app", "there"));
  EXPECT_FALSE(contains("app", "late") || contains("app", body));
  shared().tick(400);
  shared().sweep("app");
  EXPECT_FALSE(contains("app", "there"));
  world().run_for(seconds(10));
  EXPECT_FALSE(is_incomplete("app", body));
  hub->failure = ErrorCode::unavailable;
  EXPECT_EQ(pull("app", "v1"), "unavailable");
}

TEST_P(OnDemand, CompletionSurvivesARestart) {
  const std::string body = stuck();
  for (auto& one : nodes) one->stop();
  hub->add_blob("app", "late");
  for (auto& one : nodes) one->start();
  EXPECT_TRUE(completes("app", body));
  EXPECT_EQ(hub->sent_bytes, std::string("{}therelate").size());
  hub->failure = ErrorCode::unavailable;
  EXPECT_EQ(pull("app", "v1"), body);
}

TEST_P(OnDemand, DeletingEvictsAndTheContentMayComeBack) {
  const std::string body = publish(*hub, "app", {"v1"}, {"one"});
  hub->piece_delay = seconds(1);
  ASSERT_EQ(pull("app", "v1"), body);
  EXPECT_EQ(code_of(run(registry().delete_manifest(as("bob"), name("app"), digest(body)))), "denied");
  EXPECT_EQ(code_of(run(registry().delete_manifest(as("alice"), name("app"), digest(body)))), "ok");
  world().run_for(seconds(5));
  EXPECT_FALSE(is_complete("app", body) || is_incomplete("app", body));
  EXPECT_EQ(pull("app", "v1"), body);
  EXPECT_TRUE(completes("app", body));
}

TEST_P(OnDemand, AManifestTooLargeForARecordIsServedWhenItIsComplete) {
  const std::string annotations = R"(,"annotations":{"a":")" + std::string(catalog::max_incomplete_body, 'x') + "\"}";
  const std::string body = publish(*hub, "app", {"v1"}, {"one"}, annotations);
  EXPECT_TRUE(pull("app", "v1") == body);
  EXPECT_TRUE(is_complete("app", body));
}

TEST_P(OnDemand, ListsWithoutTheEntriesOfTheUpstreamArePartial) {
  const std::string body = cached("app", "v1", "one");
  for (const ErrorCode code : {ErrorCode::too_large, ErrorCode::denied}) {
    hub->failure = code;
    EXPECT_EQ(tags().value().partial, code == ErrorCode::too_large);
    EXPECT_EQ(referrers(body).value().partial, code == ErrorCode::too_large);
  }
}

TEST_P(OnDemand, ImageWithUnexaminedReferrersIsNotCalledUnsigned) {
  configure({.on_demand = true, .only_signed = true});
  const std::string untyped =
      R"(,"artifactType":"application/vnd.oci.empty.v1+json","subject":)" +
      node::testing::descriptor(oci::media_type::image_manifest, publish(*hub, "app", {"v1"}, {"one"}));
  for (int i = 0; i < 32; ++i) publish(*hub, "app", {}, {std::to_string(i)}, untyped);
  EXPECT_EQ(copy("v1").value().result, CopyResult::not_signed);
  publish(*hub, "app", {}, {"one more"}, untyped);
  EXPECT_TRUE(copy("v1").error().message.contains("more than 32 of its referrers"));
}

TEST_P(OnDemand, OnlySignedAdmitsSignedImagesAndTheirChildren) {
  configure({.on_demand = true, .only_signed = true});
  const std::string plain = publish(*hub, "app", {"plain"}, {"plain"});
  const std::string legacy = publish(*hub, "app", {"legacy"}, {"legacy"});
  const std::string child = publish(*hub, "app", {}, {"child"});
  const std::string index = index_of({{"amd64", child}});
  hub->add_manifest("app", index, {"index"});
  const std::string signature = publish(*hub, "app", {}, {"signature"}, signature_of(index));
  const std::string legacy_signature = publish(*hub, "app", {legacy_tag(legacy)}, {"legacy signature"});
  for (const std::string& reference : Names{"plain", digest(plain).text(), digest(child).text()}) {
    EXPECT_EQ(pull("app", reference), "not_found");
  }
  EXPECT_EQ(pull_blob("app", "plain"), "not_found");
  EXPECT_EQ(copy("plain").value().result, CopyResult::not_signed);
  EXPECT_EQ(pull("app", "legacy"), legacy);
  EXPECT_EQ(pull("app", legacy_tag(legacy)), legacy_signature);
  EXPECT_EQ(pull("app", "index"), index);
  EXPECT_EQ(pull("app", digest(child).text()), child);
  EXPECT_EQ(pull_blob("app", "child"), "child");
  EXPECT_EQ(pull("app", digest(signature).text()), signature);
}

TEST_P(OnDemand, ReferrersAreCopiedWhenTheyAreListed) {
  const std::string body = publish(*hub, "app", {"v1"}, {"one"});
  const std::string signature = publish(*hub, "app", {}, {"signature"}, signature_of(body));
  for (int round = 0; round < 2; ++round) {
    const auto list = referrers(body).value();
    ASSERT_EQ(list.referrers.size(), 1U);
    EXPECT_EQ(list.referrers[0].descriptor.digest, digest(signature));
    hub->failure = ErrorCode::unavailable;
  }
  EXPECT_EQ(pull_blob("app", "signature"), "signature");
  EXPECT_EQ(code_of(referrers("unknown")), "unavailable");
}

TEST_P(OnDemand, TheTagListIsMergedAndPaged) {
  configure(polling_app());
  publish(*hub, "app", {"a", "c", "d", "f"}, {"one"});
  EXPECT_EQ(tags().value().names, (Names{"a", "c", "d", "f"}));
  for (const char* tag : {"b", "c", "e", "g"}) push_image("app", tag, "mine");
  hub->calls.clear();
  Names all;
  for (bool more = true; more;) {
    const auto page = tags({.limit = 2, .after = all.empty() ? "" : all.back()}).value();
    all.insert(all.end(), page.names.begin(), page.names.end());
    more = page.more;
  }
  EXPECT_EQ(all, (Names{"a", "b", "c", "d", "e", "f", "g"}));
  EXPECT_EQ(hub->calls["list_tags"], 1);
}

TEST_P(OnDemand, BackgroundModeAnswersAtOnceAndCopiesLater) {
  configure({.on_demand = true, .on_demand_in_background = true});
  const std::string body = publish(*hub, "app", {"v1"}, {"one"});
  EXPECT_EQ(pull("app", "v1"), "not_found");
  world().run_for(seconds(2));
  hub->calls.clear();
  EXPECT_EQ(pull("app", "v1"), body);
  EXPECT_EQ(pull_blob("app", "one"), "one");
  EXPECT_TRUE(hub->calls.empty());
}

TEST_P(OnDemand, ACopyTakesTheSelectedPlatformsWithTheirSignatures) {
  const std::string amd = publish(*hub, "app", {}, {"amd"});
  const std::string arm = publish(*hub, "app", {}, {"arm"});
  const std::string index = index_of({{"amd64", amd}, {"arm64", arm}});
  hub->add_manifest("app", index, {"v1"});
  const std::string sbom = publish(*hub, "app", {}, {"sbom"}, signature_of(amd));
  const std::string nested = publish(*hub, "app", {}, {"nested"}, signature_of(sbom));
  const std::string legacy = publish(*hub, "app", {legacy_tag(index)}, {"legacy"});
  const CopyOutcome outcome = copy("v1", {"linux/amd64"}).value();
  EXPECT_EQ(outcome.result, CopyResult::copied);
  EXPECT_EQ(outcome.manifests, 5U);
  EXPECT_EQ(outcome.fetched_bytes, hub->sent_bytes);
  for (const std::string& body : {index, amd, sbom, nested, legacy}) EXPECT_TRUE(is_complete("app", body));
  EXPECT_FALSE(is_complete("app", arm));

  const auto revision = shared().now().revision();
  EXPECT_EQ(copy("v1", {"linux/amd64"}).value().result, CopyResult::unchanged);
  EXPECT_EQ(shared().now().revision(), revision);
  EXPECT_EQ(copy("v1").value().manifests, 1U);
  EXPECT_EQ(code_of(copy("v2")), "not_found");
}

}  // namespace
}  // namespace hansa::mirror::testing::on_demand_test
