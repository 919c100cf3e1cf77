// Tests of tag visibility, blob presence, lists and sweep candidates.
#include "catalog/query/snapshot.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "catalog/query/image_parts.h"
#include "catalog/testing/fixture.h"
#include "catalog/testing/query_steps.h"

namespace hansa::catalog::snapshot_test {
namespace {

using testing::blob;
using testing::digest;
using testing::Fixture;
using testing::image;
using testing::index;
using testing::name;
using testing::referrer;
using testing::tag;

const auto app = [] { return name("app"); };

// Writes a tag record directly, bypassing the planners.
Planner raw_tag(const std::string& text, const std::string& id) {
  return [text, id](const Planning& p) -> Result<Plan> {
    TagRecord record;
    record.operation = p.operation;
    record.digest = digest(id);
    return Plan{meta::Commit{p.operation, {}, {{keys::tag(app(), tag(text)), encode(record), 0}}, {}}, std::nullopt};
  };
}

TEST(Visibility, TagResolvesToItsManifest) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.put("app", "m", image({"layer"}), {"v1", "v2"});
  auto view = fixture.now();
  const auto found = view.tag(app(), tag("v1")).value();
  ASSERT_TRUE(found);
  EXPECT_EQ(found->manifest.digest, digest("m"));
  EXPECT_EQ(found->manifest.media_type, oci::media_type::image_manifest);
  EXPECT_EQ(found->manifest.size, 100u);
  EXPECT_EQ(found->manifest.kind, oci::ManifestKind::image);
  EXPECT_FALSE(view.tag(app(), tag("v3")).value());
  EXPECT_FALSE(view.tag(name("other"), tag("v1")).value());
  EXPECT_EQ(view.tags_of(app(), digest("m"), 10).value(), (std::vector{tag("v1"), tag("v2")}));
}

// Tags that do not fit in the delete commit disappear with the manifest and do not reappear with it (H13).
TEST(Visibility, LeftOverTagsStayInvisibleWhenTheDigestIsPushedAgain) {
  Fixture fixture;
  fixture.put("app", "m", image({}), {"first"});
  for (int i = 0; i < 150; ++i) fixture.must(raw_tag("t" + std::to_string(1000 + i), "m"));
  EXPECT_EQ(fixture.now().list_tags(app(), "", 1000)->names.size(), 151u);
  fixture.must(fixture.deleting_manifest("app", "m"));
  EXPECT_TRUE(fixture.now().list_tags(app(), "", 1000)->names.empty());
  EXPECT_EQ(fixture.now().repository_state(app()).value()->tags, 51u);  // Leftover records.
  fixture.put("app", "m", image({}), {"again"});
  EXPECT_EQ(fixture.now().list_tags(app(), "", 1000)->names, std::vector<std::string>{"again"});
  EXPECT_FALSE(fixture.now().tag(app(), tag("t1149")).value());
  EXPECT_EQ(fixture.sweep("app"), 51u);  // Invisible tags have no grace period.
  EXPECT_EQ(fixture.now().repository_state(app()).value()->tags, 1u);
}

TEST(Presence, LinksAndManifestsMakeBlobPresentButTombstonesDoNot) {
  Fixture fixture;
  fixture.link("app", "layer");
  auto with_type = image({});
  with_type->blobs.push_back({"application/special", digest("layer"), 5});
  EXPECT_EQ(fixture.now().blob(app(), digest("layer")).value()->media_type, oci::media_type::octet_stream);
  fixture.put("app", "m", with_type);
  auto referenced = fixture.now().blob(app(), digest("layer")).value();
  ASSERT_TRUE(referenced);
  EXPECT_TRUE(referenced->linked && referenced->referenced && !referenced->manifest);
  EXPECT_EQ(referenced->media_type, "application/special");
  EXPECT_TRUE(fixture.now().blob(app(), digest("m")).value()->manifest);
  fixture.must(fixture.deleting_manifest("app", "m"));
  EXPECT_TRUE(fixture.now().tombstone(app(), digest("m")).value());
  EXPECT_FALSE(fixture.now().blob(app(), digest("m")).value());
  EXPECT_TRUE(fixture.now().blob(app(), digest("layer")).value());  // Still linked.
  fixture.must(fixture.deleting_blob("app", "layer"));
  EXPECT_FALSE(fixture.now().blob(app(), digest("layer")).value());
  EXPECT_TRUE(fixture.now().is_referenced(digest("layer")).value());  // The tombstone protects the file.
}

// A push cannot reference a deleted blob, even if an older tombstone does (H14).
TEST(Presence, BlobDeleteOverridesOlderTombstones) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.put("app", "m", image({"layer"}));
  fixture.must(fixture.deleting_manifest("app", "m"));
  EXPECT_TRUE(fixture.now().satisfies_push(app(), digest("layer")).value());
  fixture.must(fixture.deleting_blob("app", "layer"));
  EXPECT_FALSE(fixture.now().satisfies_push(app(), digest("layer")).value());
  EXPECT_EQ(fixture.refusal(fixture.putting("app", "m", image({"layer"}))), ErrorCode::missing_reference);
  fixture.link("app", "layer");
  fixture.put("app", "m", image({"layer"}));
}

TEST(Presence, IndexDoesNotRestoreDeletedChild) {
  Fixture fixture;
  fixture.put("app", "child", image({}));
  fixture.must(fixture.deleting_manifest("app", "child"));
  fixture.put("app", "idx", index({"child"}));
  EXPECT_FALSE(fixture.now().manifest(app(), digest("child")).value());
  EXPECT_FALSE(fixture.now().is_visible(digest("child")).value());
}

TEST(Presence, AbsentChildIsNeitherPresentNorReplicated) {
  Fixture fixture;
  fixture.put("app", "idx", index({"child"}), {"multi"});
  auto view = fixture.now();
  EXPECT_FALSE(view.blob(app(), digest("child")).value());
  EXPECT_FALSE(view.satisfies_push(app(), digest("child")).value());
  EXPECT_FALSE(view.is_referenced(digest("child")).value());
  EXPECT_FALSE(view.is_visible(digest("child")).value());
  EXPECT_EQ(view.referenced_since(digest("child")).value(), 0u);
  EXPECT_EQ(view.referenced_digests(0, 10)->digests, std::vector{digest("idx")});
  EXPECT_TRUE(view.references(app(), digest("idx")).value()->blobs.empty());
  EXPECT_TRUE(view.repositories_with_blob(digest("child"), 10)->empty());
}

TEST(Presence, LateChildIsKeptByItsIndexAndReplicatedFromItsOwnRevision) {
  Fixture fixture;
  fixture.put("app", "idx", index({"child"}), {"multi"});
  fixture.put("app", "child", image({}));
  const Revision arrived = fixture.now().revision();
  for (const int view_version : {1, 2}) {  // The second version rebuilds the view.
    fixture.close();
    fixture.open(view_version);
    fixture.tick(12);
    EXPECT_EQ(fixture.now().referenced_since(digest("child")).value(), arrived);
    EXPECT_TRUE(fixture.candidates("app").empty());
    EXPECT_EQ(fixture.refusal(fixture.deleting_manifest("app", "child")), ErrorCode::referenced);
  }
}

TEST(Presence, LinksManifestsAndTombstonesInAnyRepositoryReferenceDigest) {
  Fixture fixture;
  EXPECT_FALSE(fixture.now().is_referenced(digest("x")).value());
  fixture.link("b", "x");
  EXPECT_TRUE(fixture.now().is_referenced(digest("x")).value());
  fixture.must(fixture.deleting_blob("b", "x"));
  EXPECT_FALSE(fixture.now().is_referenced(digest("x")).value());
  fixture.put("a", "m", image({}));
  EXPECT_TRUE(fixture.now().is_referenced(digest("m")).value());
  fixture.must(fixture.deleting_manifest("a", "m"));
  EXPECT_TRUE(fixture.now().is_referenced(digest("m")).value());
  fixture.tick(10);
  EXPECT_EQ(fixture.sweep("a"), 1u);
  EXPECT_FALSE(fixture.now().is_referenced(digest("m")).value());
}

TEST(Presence, FindsRepositoriesThatContainBlob) {
  Fixture fixture;
  for (const char* repository : {"c", "a", "b"}) fixture.link(repository, "x");
  fixture.must(fixture.deleting_blob("b", "x"));
  auto names = fixture.now().repositories_with_blob(digest("x"), 64).value();
  std::ranges::sort(names);
  EXPECT_EQ(names, (std::vector{name("a"), name("c")}));
  EXPECT_EQ(fixture.now().repositories_with_blob(digest("x"), 1)->size(), 1u);
  EXPECT_TRUE(fixture.now().repositories_with_blob(digest("y"), 64)->empty());
}

TEST(Lists, TagsArePagedInByteOrderFromAnywhere) {
  Fixture fixture;
  fixture.put("app", "m", image({}), {"b", "a", "B", "a.1", "_"});
  auto view = fixture.now();
  const auto all = view.list_tags(app(), "", 10).value();
  EXPECT_EQ(all.names, (std::vector<std::string>{"B", "_", "a", "a.1", "b"}));
  EXPECT_FALSE(all.more);
  const auto page = view.list_tags(app(), "A", 2).value();  // Tag "A" does not exist.
  EXPECT_EQ(page.names, (std::vector<std::string>{"B", "_"}));
  EXPECT_TRUE(page.more);
  EXPECT_EQ(view.list_tags(app(), "_", 2)->names, (std::vector<std::string>{"a", "a.1"}));
  const auto last = view.list_tags(app(), "a", 2).value();
  EXPECT_EQ(last.names, (std::vector<std::string>{"a.1", "b"}));
  EXPECT_FALSE(last.more);
  EXPECT_TRUE(view.list_tags(app(), "", 0)->names.empty());
  EXPECT_TRUE(view.list_tags(name("none"), "", 10)->names.empty());
}

TEST(Lists, ListsOnlyReadableNonEmptyRepositories) {
  Fixture fixture;
  for (const char* repository : {"b", "a", "c", "d"}) fixture.link(repository, "x");
  fixture.must(fixture.deleting_blob("c", "x"));
  auto view = fixture.now();
  EXPECT_EQ(view.list_repositories("", 10)->names, (std::vector<std::string>{"a", "b", "d"}));
  EXPECT_EQ(view.all_repositories("", 10)->names, (std::vector<std::string>{"a", "b", "c", "d"}));
  const auto not_b = [](const oci::RepositoryName& n) { return n.text() != "b"; };
  const auto page = view.list_repositories("", 1, not_b).value();
  EXPECT_EQ(page.names, std::vector<std::string>{"a"});
  EXPECT_TRUE(page.more);
  const auto rest = view.list_repositories("a", 1, not_b).value();
  EXPECT_EQ(rest.names, std::vector<std::string>{"d"});
  EXPECT_FALSE(rest.more);
  EXPECT_EQ(view.totals()->repositories, 3u);
}

// Creates repositories r0000 to r4999 directly, bypassing the planners.
void put_many_repositories(Fixture& fixture) {
  for (int first = 0; first < 5000; first += 100) {
    fixture.must([first](const Planning& p) -> Result<Plan> {
      LinkRecord record;
      record.operation = p.operation;
      record.size = 1;
      meta::Commit commit{p.operation, {}, {}, {}};
      for (int i = first; i < first + 100; ++i) {
        const auto repository = name("r" + std::to_string(10'000 + i).substr(1));
        commit.puts.push_back({keys::link(repository, digest("x")), encode(record), 0});
      }
      return Plan{std::move(commit), std::nullopt};
    });
  }
}

TEST(Lists, RepositoryScanIsBoundedAndResumable) {
  Fixture fixture;
  put_many_repositories(fixture);
  std::size_t scanned = 0;
  const auto readable = [&](const oci::RepositoryName& n) {
    ++scanned;
    return n.text() == "r4999";
  };
  std::size_t snapshots = 0;
  RepositoryPage page;
  do {
    scanned = 0;
    page = fixture.now().list_repositories(page.resume_after, 1, readable).value();
    EXPECT_LE(scanned, max_repositories_scanned);
    EXPECT_FALSE(page.more);
    ++snapshots;
  } while (!page.resume_after.empty() && snapshots < 100);
  EXPECT_EQ(snapshots, 5u);
  EXPECT_EQ(page.names, std::vector<std::string>{"r4999"});
}

TEST(Lists, AttachmentsAreCompleteOrRefused) {
  Fixture fixture;
  const std::size_t count = 20;
  for (std::size_t i = 0; i < count; ++i) fixture.put("app", std::to_string(i), referrer("subject", "note"));
  auto view = fixture.now();
  EXPECT_EQ(attachments_of(view, app(), digest("subject"), count).value().size(), count);
  EXPECT_EQ(attachments_of(view, app(), digest("subject"), count - 1).error().code, ErrorCode::too_many);
}

TEST(Lists, ReferrersArePagedInDigestOrderAndFilteredByType) {
  Fixture fixture;
  for (const char* id : {"s1", "s2", "s3", "s4", "s5"}) {
    auto manifest = referrer("subject", id[1] % 2 == 0 ? "even" : "odd");
    manifest->annotations["id"] = id;
    fixture.put("app", id, manifest);  // The subject need not exist.
  }
  fixture.put("app", "unrelated", referrer("else", "odd"));
  auto view = fixture.now();
  const auto all = view.list_referrers(app(), digest("subject"), {}, std::nullopt, 10, MiB).value();
  ASSERT_EQ(all.referrers.size(), 5u);
  EXPECT_FALSE(all.more);
  EXPECT_TRUE(std::ranges::is_sorted(all.referrers, {}, [](const ReferrerState& r) { return r.manifest.digest; }));
  std::vector<ReferrerState> paged;
  std::optional<oci::Digest> after;
  bool more = true;
  while (more) {
    auto page = view.list_referrers(app(), digest("subject"), {}, after, 2, MiB).value();
    for (auto& entry : page.referrers) paged.push_back(entry);
    ASSERT_FALSE(page.referrers.empty());
    after = paged.back().manifest.digest;
    more = page.more;
  }
  EXPECT_EQ(paged.size(), 5u);
  EXPECT_EQ(paged[0].annotations.at("id"), all.referrers[0].annotations.at("id"));
  EXPECT_EQ(view.list_referrers(app(), digest("subject"), {"even"}, std::nullopt, 10, MiB)->referrers.size(), 2u);
  EXPECT_EQ(view.list_referrers(app(), digest("subject"), {"odd", "even"}, std::nullopt, 4, MiB)->referrers.size(), 4u);
  EXPECT_TRUE(view.list_referrers(name("none"), digest("subject"), {}, std::nullopt, 4, MiB)->referrers.empty());
}

TEST(Lists, ADeletedReferrerIsNotListed) {
  Fixture fixture;
  fixture.put("app", "s1", referrer("subject", "x"));
  fixture.must(fixture.deleting_manifest("app", "s1"));
  EXPECT_TRUE(fixture.now().list_referrers(app(), digest("subject"), {}, std::nullopt, 4, MiB)->referrers.empty());
}

// ---- sweeps -----------------------------------------------------------------------------------------------------

TEST(Sweep, RemovesOnlyOldUnreferencedRecords) {
  Fixture fixture;
  for (const char* content : {"layer", "stray"}) fixture.link("app", content);
  fixture.put("app", "tagged", image({"layer"}), {"latest"});
  fixture.put("app", "untagged", image({"layer"}));
  fixture.put("app", "child", image({}));
  fixture.put("app", "idx", index({"child"}), {"multi"});
  fixture.put("app", "signature", referrer("tagged", "sig"));
  fixture.tick(9);
  EXPECT_TRUE(fixture.candidates("app").empty());
  fixture.tick(1);
  const auto items = fixture.candidates("app");
  ASSERT_EQ(items.size(), 2u);
  EXPECT_EQ(items[0], (SweepItem{SweepKind::link, digest("stray"), {}}));
  EXPECT_EQ(items[1], (SweepItem{SweepKind::manifest, digest("untagged"), {}}));
  SweepRules keep_manifests;
  keep_manifests.manifests = false;
  EXPECT_EQ(fixture.candidates("app", 1000, keep_manifests).size(), 1u);
  EXPECT_EQ(fixture.candidates("app", 1).size(), 2u);  // The page size does not affect the result.
  EXPECT_EQ(fixture.sweep("app"), 2u);
  EXPECT_FALSE(fixture.now().manifest(app(), digest("untagged")).value());
  EXPECT_TRUE(fixture.now().tombstone(app(), digest("untagged")).value());
  EXPECT_TRUE(fixture.now().manifest(app(), digest("child")).value());
  EXPECT_TRUE(fixture.now().manifest(app(), digest("signature")).value());
}

TEST(Sweep, LeavesAManifestThatAnIndexListsUnderAnUnknownType) {
  Fixture fixture;
  fixture.put("app", "child", image({}));
  const auto odd = index({});
  odd->blobs.push_back({"application/octet-stream", digest("child"), 100});
  fixture.put("app", "idx", odd, {"multi"});
  fixture.tick(12);
  EXPECT_TRUE(fixture.candidates("app").empty());
  EXPECT_EQ(fixture.refusal(fixture.deleting_manifest("app", "child")), ErrorCode::referenced);
}

TEST(Sweep, AgesStartWhenTheLastTagParentOrSubjectGoes) {
  Fixture fixture;
  fixture.put("app", "moved", image({}), {"latest"});
  fixture.put("app", "child", image({}));
  fixture.put("app", "idx", index({"child"}), {"multi"});
  fixture.put("app", "signature", referrer("moved", "sig"));
  fixture.tick(12);
  fixture.put("app", "next", image({}), {"latest"});
  fixture.must(fixture.deleting_manifest("app", "idx"));
  EXPECT_EQ(fixture.now().manifest_age(app(), digest("moved")).value(), 0u);
  EXPECT_EQ(fixture.now().manifest_age(app(), digest("child")).value(), 0u);
  fixture.tick(9);
  EXPECT_TRUE(fixture.candidates("app").empty());
  fixture.tick(1);
  EXPECT_EQ(fixture.sweep("app"), 3u);  // "moved", "child" and the tombstone of "idx".
  EXPECT_TRUE(fixture.now().manifest(app(), digest("signature")).value());
  EXPECT_EQ(fixture.sweep("app"), 1u);  // The signature is as old as its subject.
  fixture.tick(10);
  EXPECT_EQ(fixture.sweep("app"), 3u);  // Their tombstones.
  EXPECT_TRUE(fixture.now().manifest(app(), digest("next")).value());
}

// Signatures may be stored in a separate repository.
TEST(Sweep, KeepsReferrerWhoseSubjectNeverExisted) {
  Fixture fixture;
  fixture.put("app", "signature", referrer("image of another repository", "sig"));
  fixture.put("app", "tagged once", referrer("image of another repository", "other"), {"t"});
  fixture.must(fixture.deleting_tag("app", "t"));
  fixture.tick(30);
  const auto items = fixture.candidates("app");
  ASSERT_EQ(items.size(), 1u);
  EXPECT_EQ(items[0].digest, digest("tagged once"));
  SweepRules all_referrers;
  all_referrers.referrers = SweepReferrers::all;
  EXPECT_EQ(fixture.candidates("app", 1000, all_referrers).size(), 2u);
}

TEST(Sweep, CollectsEarlyReferrerAfterSubjectIsDeleted) {
  Fixture fixture;
  fixture.put("app", "signature", referrer("m", "sig"));
  fixture.put("app", "m", image({}), {"latest"});
  fixture.tick(30);
  EXPECT_TRUE(fixture.candidates("app").empty());
  fixture.must(fixture.deleting_manifest("app", "m"));
  fixture.tick(10);
  EXPECT_EQ(fixture.sweep("app"), 2u);  // The signature and the tombstone of "m".
  EXPECT_FALSE(fixture.now().manifest(app(), digest("signature")).value());
}

// Clients that copy an image with its referrers push those first.
TEST(Sweep, CollectsEarlyReferrerAfterSameUsersSubjectIsCollected) {
  Fixture fixture;
  fixture.put("app", "signature", referrer("m", "sig"));
  fixture.put("app", "m", image({}));
  fixture.tick(10);
  EXPECT_EQ(fixture.sweep("app"), 1u);
  EXPECT_EQ(fixture.sweep("app"), 1u);
  EXPECT_FALSE(fixture.now().manifest(app(), digest("signature")).value());
}

// Otherwise a user with only push rights could have other users' signatures removed.
TEST(Sweep, KeepsReferrerWhenOtherUsersSubjectIsCollected) {
  Fixture fixture;
  fixture.put("app", "signature", referrer("m", "sig"));
  ManifestPut copy = fixture.push("app", "m", image({}));
  copy.user = "another";
  fixture.must([copy](const Planning& p) { return plan_put_manifest(p, copy); });
  fixture.put("app", "signature", referrer("m", "sig"));  // Pushed again while the subject exists.
  fixture.tick(10);
  EXPECT_EQ(fixture.sweep("app"), 1u);
  EXPECT_FALSE(fixture.now().manifest(app(), digest("m")).value());
  for (int i = 0; i < 3; ++i) {
    fixture.tick(10);
    fixture.sweep("app");
  }
  EXPECT_TRUE(fixture.now().manifest(app(), digest("signature")).value());
}

TEST(Sweep, ARenewalDoesNotForgetThatTheSubjectWasDeleted) {
  Fixture fixture;
  fixture.put("app", "signature", referrer("m", "sig"));
  fixture.put("app", "m", image({}), {"latest"});
  fixture.must(fixture.deleting_manifest("app", "m"));
  fixture.tick(5);
  fixture.must([](const Planning& p) { return plan_renew_manifest(p, app(), digest("signature")); });
  fixture.tick(5);
  EXPECT_EQ(fixture.sweep("app"), 1u);  // The tombstone of "m".
  fixture.tick(5);
  EXPECT_EQ(fixture.sweep("app"), 1u);
  EXPECT_FALSE(fixture.now().manifest(app(), digest("signature")).value());
}

TEST(Sweep, TombstoneProtectsItsBlobsAfterTheirLinksHaveGone) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.put("app", "m", image({"layer"}));
  fixture.tick(10);
  EXPECT_EQ(fixture.sweep("app"), 1u);  // The untagged manifest.
  EXPECT_EQ(fixture.sweep("app"), 1u);  // The link.
  fixture.tick(9);
  EXPECT_TRUE(fixture.candidates("app").empty());
  EXPECT_TRUE(fixture.now().is_referenced(digest("layer")).value());
  EXPECT_TRUE(fixture.now().satisfies_push(app(), digest("layer")).value());
  fixture.tick(1);
  EXPECT_EQ(fixture.sweep("app"), 1u);  // The tombstone.
  EXPECT_FALSE(fixture.now().is_referenced(digest("layer")).value());
  EXPECT_EQ(fixture.now().repository_state(app()).value()->tombstones, 0u);
}

TEST(Sweep, GoneLinkOutlivesTombstonesThatItOverrides) {
  Fixture fixture;
  fixture.link("app", "layer");
  fixture.put("app", "m", image({"layer"}));
  fixture.must(fixture.deleting_manifest("app", "m"));
  fixture.must(fixture.deleting_blob("app", "layer"));
  fixture.tick(10);
  const auto items = fixture.candidates("app");
  ASSERT_EQ(items.size(), 1u);
  EXPECT_EQ(items[0].kind, SweepKind::tombstone);
  fixture.sweep("app");
  EXPECT_EQ(fixture.sweep("app"), 1u);
  EXPECT_FALSE(fixture.now().link(app(), digest("layer")).value());
}

TEST(Sweep, KeepsCandidateThatIsReferencedAgainAfterScan) {
  Fixture fixture;
  fixture.link("app", "stray");
  fixture.put("app", "m", image({}));
  fixture.tick(10);
  const auto items = fixture.candidates("app");
  ASSERT_EQ(items.size(), 2u);
  fixture.put("app", "user", image({"stray"}), {"v"});
  fixture.put("app", "m", image({}), {"w"});
  const auto done = fixture.submit(fixture.sweeping("app", items));
  ASSERT_TRUE(done);
  EXPECT_FALSE(done->changed);
}

TEST(SweepScan, PassesOverATaggedImageWithoutCheckingIt) {
  Fixture fixture;
  const auto steps_with = [&fixture](int images) {
    for (int i = 0; i < images; ++i) fixture.put("app", std::to_string(i), image({}), {std::to_string(i)});
    return testing::query_steps(fixture, [&fixture] { EXPECT_TRUE(fixture.candidates("app").empty()); });
  };
  const auto few = steps_with(5);
  EXPECT_LT((steps_with(25) - few) / 20, 80);  // Enough to read the row of its tag, and its own row twice.
}

}  // namespace
}  // namespace hansa::catalog::snapshot_test
