// Tests the answers to queries, on a simulated node with the real catalog.
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "extensions/accounts/preferences.h"
#include "extensions/search/content.h"
#include "extensions/search/query_pool.h"
#include "extensions/search/testing/fixture.h"

namespace hansa::search::testing::queries_test {
namespace {

using node::testing::index;
using node::testing::name;

Timestamp new_year(int year) {
  return io::WallTime(std::chrono::sys_days(std::chrono::year(year) / 1 / 1));
}

std::string artifact_type(std::string_view type) {
  return R"(,"artifactType":")" + std::string(type) + "\"";
}

class Queries : public ::testing::Test, public SearchFixture {
 protected:
  Names related(Relation relation, std::string repository, std::string tag) {
    const RelatedQuery query{.relation = relation, .repository = repository, .reference = tag};
    return names_of(ask(&Session::related, query).value());
  }
  void mark(std::string who, accounts::Mark kind, std::string_view repository) {
    accounts::Preferences preferences(node->catalog());
    ASSERT_TRUE(run(preferences.toggle(who, kind, name(repository))));
  }
};

TEST_F(Queries, ImageCombinesManifestAndConfiguration) {
  const std::string blob = config("arm", 2021,
                                  R"(,"variant":"v7","author":"Ann","config":{"Cmd": ["sh"],"Labels":{)"
                                  R"("org.label-schema.name":"label","org.label-schema.vendor":"Acme"}},)"
                                  R"("history":[{"created_by":"ENV","empty_layer":true},{"created_by":"RUN"}])");
  const std::string body =
      push("app", "v1", blob, {"one"}, R"(,"annotations":{"org.opencontainers.image.title":"App"})");
  const Image found = image("app", "v1", {.history = true, .metadata = true}).value();
  EXPECT_EQ(found.digest, digest(body).text());
  EXPECT_EQ(found.kind, Kind::image);
  EXPECT_EQ(found.size, body.size() + blob.size() + 3);
  EXPECT_EQ(found.updated, new_year(2021));
  EXPECT_TRUE(found.pushed && found.tagged);
  EXPECT_EQ(found.pushed_by, "alice");
  EXPECT_EQ(found.description.title, "App");
  EXPECT_EQ(found.description.vendor, "Acme");
  EXPECT_EQ(found.description.authors, "Ann");
  const Manifest& manifest = found.manifests.at(0);
  EXPECT_EQ(manifest.platform, (Platform{"linux", "arm/v7"}));
  EXPECT_TRUE(manifest.configuration.starts_with(R"({"Cmd":["sh"])"));
  ASSERT_EQ(manifest.history.size(), 2U);
  EXPECT_FALSE(manifest.history[0].layer);
  EXPECT_EQ(manifest.history[1].layer->digest, digest("one").text());
  EXPECT_EQ(manifest.history[1].step->created_by, "RUN");
  EXPECT_EQ(image("app", found.digest)->tag, "");
  EXPECT_TRUE(fails_with(image("app", "v2"), ErrorCode::not_found, Subject::manifest));
  EXPECT_TRUE(fails_with(image("other", "v1"), ErrorCode::not_found, Subject::repository));
}

TEST_F(Queries, RepositorySummarizesItsTags) {
  const std::string newer = push("app", "b", config("amd64", 2022), {"base", "top"});
  const std::string older = push("app", "a", config("arm64", 2021), {"base"});
  push("app", "", config("arm64", 2021), {"unused"});
  push("only-untagged", "");
  const Repository found = repository("app");
  EXPECT_EQ(found.newest->tag, "b");
  EXPECT_EQ(found.tags, 2U);
  EXPECT_EQ(found.size, newer.size() + older.size() + 2 * config("amd64").size() + 7);
  EXPECT_EQ(found.platforms, (std::vector<Platform>{{"linux", "arm64"}, {"linux", "amd64"}}));
  EXPECT_EQ(names_of(repositories()), Names{"app"});
  const Totals totals = ask(&Session::totals).value();
  EXPECT_EQ(totals.repositories, 1U);
  EXPECT_EQ(totals.size, found.size);
}

TEST_F(Queries, RepositoriesAreRankedFilteredSortedAndPaged) {
  push("x/web/y", "v1", config("amd64", 2100));
  push("team/myweb", "v1", config("arm64", 2103), {"a large layer"});
  push("web", "v1", config("amd64", 2101));
  push("other", "v1", config("amd64", 2102));
  EXPECT_EQ(names_of(repositories({.text = "web"})), (Names{"web", "team/myweb", "x/web/y"}));
  EXPECT_EQ(repositories({.text = "/web/"}).items.at(1).rank, 3);
  EXPECT_EQ(names_of(repositories({.filter = {.os = {"Linux"}, .arch = {"arm64", "s390x"}}})), Names{"team/myweb"});
  EXPECT_EQ(repositories({.filter = {.os = {"windows"}}}).total, 0U);
  const auto page = repositories({.page = {.offset = 1, .limit = 2, .sort = Sort::updated}});
  EXPECT_EQ(names_of(page), (Names{"other", "web"}));
  EXPECT_EQ(page.total, 4U);
  EXPECT_EQ(names_of(repositories({.page = {.limit = 1, .sort = Sort::name_descending}})), Names{"x/web/y"});
  EXPECT_EQ(names_of(repositories({.page = {.limit = 1, .sort = Sort::size}})), Names{"team/myweb"});
  const RepositoryQuery too_long{.text = std::string(max_text_bytes + 1, 'a')};
  EXPECT_TRUE(fails_with(ask(&Session::repositories, too_long), ErrorCode::invalid));
}

TEST_F(Queries, PartOfATagIsLiteralAndFollowsChanges) {
  push("app", "a_b");
  push("app", "axb");
  for (const char* name : {"", "app"}) {
    EXPECT_EQ(names_of(images({.repository = name, .tag_contains = "A_"})), Names{"app:a_b"});
    for (const std::string& part : Names{"%", "!a", std::string("b\0", 2)}) {
      EXPECT_EQ(images({.repository = name, .tag_contains = part}).total, 0U);
    }
  }
  ASSERT_TRUE(remove("app", "a_b"));
  push("app", "a_c");
  EXPECT_EQ(names_of(images({.tag_contains = "A_"})), Names{"app:a_c"});
}

TEST_F(Queries, ImagesAreFoundByTagAndByDigest) {
  const std::string amd = push("app", "", config("amd64"), {"amd"});
  const std::string arm = push("app", "1.0-RC", config("arm64"), {"arm"});
  const std::string both = put_body("app", "1.0", index({amd, arm}));
  push("other", "rc");
  EXPECT_EQ(names_of(images({.tag_contains = "rC"})), (Names{"app:1.0-RC", "other:rc"}));
  EXPECT_EQ(names_of(images({.repository = "app", .tag_prefix = "1.0-"})), Names{"app:1.0-RC"});
  EXPECT_EQ(names_of(images({.repository = "app", .filter = {.arch = {"amd64"}}})), Names{"app:1.0"});
  EXPECT_EQ(images({.digest = digest(both).text()}).items.at(0).manifests.size(), 2U);
  const std::string layer = digest("amd").text();
  for (const std::string& part : {layer, layer.substr(0, 12), layer.substr(7), layer.substr(20, 12)}) {
    const auto page = images({.digest = part});
    ASSERT_EQ(names_of(page), Names{"app:1.0"}) << part;
    ASSERT_EQ(page.items[0].manifests.size(), 1U);
    EXPECT_EQ(page.items[0].manifests[0].digest, digest(amd).text());
  }
  EXPECT_EQ(images({.digest = layer.substr(0, 30) + "z"}).total, 0U);
}

TEST_F(Queries, BaseAndDerivedImagesShareTheirFirstLayers) {
  push("base", "v1", config("amd64"), {"a"});
  push("copy", "v1", config("amd64"), {"a"});
  push("middle", "v1", config("amd64"), {"a", "b"});
  put_body("top", "v1", index({push("top", "", config("amd64"), {"a", "b", "c"})}));
  push("reordered", "v1", config("amd64"), {"b", "a"});
  push("scratch", "v1", config("amd64"), {});
  EXPECT_EQ(related(Relation::derived, "base", "v1"), (Names{"middle:v1", "top:v1"}));
  EXPECT_EQ(related(Relation::base, "top", "v1"), (Names{"base:v1", "copy:v1", "middle:v1"}));
  EXPECT_EQ(related(Relation::derived, "scratch", "v1"), Names{});
  ASSERT_TRUE(remove("middle", "v1"));
  EXPECT_EQ(related(Relation::derived, "base", "v1"), Names{"top:v1"});
}

TEST_F(Queries, SparseIndexFillsInWhenChildrenArrive) {
  put_body("app", "v1", index({node::testing::image(config("arm64"), {"layer"})}));
  EXPECT_EQ(names_of(repositories()), Names{"app"});
  EXPECT_EQ(image("app", "v1")->absent_platforms.size(), 1U);
  push("app", "", config("arm64"));
  const Image found = image("app", "v1").value();
  EXPECT_EQ(found.kind, Kind::index);
  EXPECT_EQ(found.manifests.size(), 1U);
  EXPECT_EQ(found.absent_platforms.size(), 0U);
  EXPECT_EQ(names_of(repositories({.filter = {.arch = {"arm64"}}})), Names{"app"});
}

TEST_F(Queries, SignaturesAreReportedAndTheirTagsHidden) {
  const std::string first = push("app", "v1");
  const std::string second = push("app", "v2", config("arm64", 2021));
  push("app", "sha256-" + digest(first).hex() + ".sig", "{}", {"one", "two"});
  push("app", "sha256-" + digest(first).hex(), "{}", {"referrers"});
  push("app", "", "{}", {"sbom"}, artifact_type("application/spdx+json") + subject(second));
  EXPECT_EQ(names_of(images()), (Names{"app:v1", "app:v2"}));
  EXPECT_EQ(image("app", "v1")->signatures.size(), 2U);
  EXPECT_EQ(names_of(images({.filter = {.signed_only = true}})), Names{"app:v1"});
  EXPECT_EQ(repositories({.filter = {.signed_only = true}}).total, 0U);

  const std::string signature =
      push("app", "", "{}", {"jws"}, artifact_type("application/vnd.cncf.notary.signature") + subject(second));
  EXPECT_EQ(repositories({.filter = {.signed_only = true}}).total, 1U);
  EXPECT_EQ(image("app", "v2")->signatures.at(0).tool, "notation");
  const auto referrers = ask(&Session::referrers, "app", digest(second).text()).value();
  ASSERT_EQ(referrers.size(), 2U);
  EXPECT_EQ(referrers[0].kind, Kind::sbom);
  EXPECT_TRUE(!referrers[0].is_signature && referrers[1].is_signature);
  ASSERT_TRUE(remove("app", digest(signature).text()));
  EXPECT_EQ(repositories({.filter = {.signed_only = true}}).total, 0U);
}

TEST_F(Queries, LatestChartIsTheNewest) {
  for (const std::string version : {"1.0", "2.0"}) {
    const std::string blob = R"({"version":")" + version + "\"}";
    push_blob("chart", blob);
    put_body("chart", version,
             R"({"schemaVersion":2,"layers":[],"config":)" +
                 descriptor("application/vnd.cncf.helm.config.v1+json", blob) + "}");
  }
  push("app", "v1");
  const auto page = repositories({.filter = {.kinds = {Kind::helm_chart}}, .detail = {.metadata = true}});
  ASSERT_EQ(names_of(page), Names{"chart"});
  EXPECT_EQ(page.items[0].newest->manifests.at(0).configuration, R"({"version":"2.0"})");
}

TEST_F(Queries, UnparsableConfigurationDoesNotHideItsRepository) {
  push("app", "v1", "not JSON");
  EXPECT_EQ(repositories().items.at(0).newest->manifests.at(0).config_state, ConfigState::invalid);
}

TEST_F(Queries, TagsFollowMovesAndDeletes) {
  push("app", "v1");
  const std::string second = push("app", "v1", config("arm64"));
  EXPECT_EQ(image("app", "v1")->digest, digest(second).text());
  ASSERT_TRUE(remove("app", digest(second).text()));
  EXPECT_EQ(repositories().total, 0U);
  put_body("app", "", second);
  EXPECT_EQ(repositories().total, 0U) << "the tag does not return with its manifest";
}

TEST_F(Queries, StarsAreCountedAndMarksArePersonal) {
  push("a", "v1");
  push("b", "v1");
  mark("alice", accounts::Mark::star, "b");
  mark("bob", accounts::Mark::star, "b");
  mark("bob", accounts::Mark::bookmark, "a");
  const auto page = repositories({.page = {.sort = Sort::stars}});
  EXPECT_EQ(names_of(page), (Names{"b", "a"}));
  EXPECT_EQ(page.items[0].stars, 2U);
  EXPECT_TRUE(page.items[0].starred);
  EXPECT_EQ(names_of(repositories({.filter = {.starred = false}})), Names{"a"});
  EXPECT_EQ(repositories({.filter = {.bookmarked = true}}).total, 0U);
  user = "bob";
  EXPECT_EQ(names_of(repositories({.filter = {.bookmarked = true}})), Names{"a"});
}

TEST_F(Queries, PullsCountOnceBeforeAndAfterTheyAreMerged) {
  push("a", "v1");
  push("b", "v1");
  for (std::uint64_t pulls = 1; pulls <= 4; ++pulls) {
    pull("b", "v1");
    run_for(std::chrono::seconds(pulls == 3 ? 130 : 11));
    EXPECT_EQ(image("b", "v1")->downloads, pulls);
  }
  restart();
  const auto page = repositories({.page = {.sort = Sort::downloads}});
  EXPECT_EQ(names_of(page), (Names{"b", "a"}));
  EXPECT_EQ(page.items[0].downloads, 4U);
  EXPECT_TRUE(page.items[0].newest->last_pull);
  EXPECT_EQ(page.items[1].downloads, 0U) << "indexing is not a pull";
}

TEST_F(Queries, APullCountsOnceForARepositoryWhateverTheNumberOfTags) {
  put_body("a", "latest", push("a", "v1"));
  pull("a", "v1");
  run_for(std::chrono::seconds(11));
  EXPECT_EQ(image("a", "latest")->downloads, 1U);
  EXPECT_EQ(repositories().items.at(0).downloads, 1U);
}

TEST_F(Queries, NothingRevealsAnUnreadableRepository) {
  push("open", "v1", config("amd64"), {"base"});
  const std::string secret = push("secret", "v1", config("s390x"), {"base", "top"});
  push("secret", "", "{}", {"note"}, subject(secret));
  mark("bob", accounts::Mark::star, "secret");
  rights->hidden = {name("secret"), name("absent")};
  user = "bob";
  EXPECT_EQ(repositories().total, 1U);
  EXPECT_EQ(repositories({.text = "secret"}).total, 0U);
  EXPECT_EQ(repositories({.filter = {.starred = true}}).total, 0U);
  EXPECT_EQ(images({.tag_contains = "v1"}).total, 1U);
  EXPECT_EQ(images({.repository = "secret"}).total, 0U);
  EXPECT_EQ(images({.digest = digest("top").text()}).total, 0U);
  EXPECT_EQ(related(Relation::derived, "open", "v1"), Names{});
  const Totals totals = ask(&Session::totals).value();
  EXPECT_EQ(totals.platforms, (std::vector<Platform>{{"linux", "amd64"}}));
  EXPECT_EQ(totals.tags, 1U);
  EXPECT_EQ(totals.size, repository("open").size);
  for (const std::string hidden : {"secret", "absent"}) {
    EXPECT_TRUE(fails_with(image(hidden, "v1"), ErrorCode::denied));
    EXPECT_TRUE(fails_with(ask(&Session::repository, hidden, Detail{}), ErrorCode::denied));
    EXPECT_TRUE(fails_with(ask(&Session::referrers, hidden, digest(secret).text()), ErrorCode::denied));
    EXPECT_TRUE(fails_with(ask(&Session::related, RelatedQuery{.repository = hidden}), ErrorCode::denied));
  }
  const RelatedQuery foreign{.repository = "open", .reference = "v1", .manifest = digest(secret).text()};
  EXPECT_TRUE(fails_with(ask(&Session::related, foreign), ErrorCode::not_found));
}

TEST_F(Queries, RequestsWaitForATurnAndPushesDoNot) {
  Search& search = of(*node);
  std::vector<io::Semaphore::Permit> turns;
  while (turns.size() < max_concurrent_queries) turns.push_back(run(search.take_turn()).value());
  push("app", "v1");
  const auto refused = run(search.take_turn());
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::too_many);
  EXPECT_EQ(of(*node).statistics().limited_queries, 1U);
  turns.pop_back();
  EXPECT_TRUE(run(search.take_turn()));
}

TEST_F(Queries, ResultsAreLimitedByTheirMemoryAndNotByTheirStoredSize) {
  std::string history = R"(,"history":[{})";
  for (std::size_t i = 1; i < max_build_steps; ++i) history += R"(,{"empty_layer":true})";
  const std::string child = push("app", "", config("amd64", 2020, history + "]"));
  const std::size_t copies = max_result_bytes / (max_build_steps * sizeof(HistoryEntry)) * 5 / 4;
  put_body("app", "v1", index(Names(copies, child)));
  EXPECT_EQ(image("app", "v1")->manifests.size(), copies);
  EXPECT_TRUE(fails_with(image("app", "v1", {.history = true}), ErrorCode::too_large));
}

// Lets each user read the repositories whose names start with the user's.
class OwnPrefix final : public auth::AccessPolicy {
 public:
  bool allows(const auth::Identity& caller, auth::Action, const oci::RepositoryName& repository) const override {
    ++questions;
    return repository.text().starts_with(caller.user);
  }
  bool is_admin(const auth::Identity&) const override { return false; }
  std::string read_set_key(const auth::Identity& caller) const override { return caller.user; }
  mutable int questions = 0;
};

TEST_F(Queries, ReadableRepositoriesAreRememberedForEachKey) {
  const auto policy = std::make_shared<OwnPrefix>();
  const auto list = [&](std::string who) {
    const auto session = run(of(*node).open({{.user = who, .groups = {}}, policy})).value();
    return names_of(run(session->repositories({})).value());
  };
  const std::string body = push("ann/app", "v1");
  push("ben/app", "v1");
  EXPECT_EQ(list("ann"), Names{"ann/app"});
  EXPECT_EQ(list("ben"), Names{"ben/app"});
  EXPECT_EQ(list("ann"), Names{"ann/app"});
  EXPECT_EQ(policy->questions, 4);
  ASSERT_TRUE(remove("ann/app", digest(body).text()));
  push("ben/new", "v1");
  EXPECT_EQ(list("ann"), Names{});
}

}  // namespace
}  // namespace hansa::search::testing::queries_test
