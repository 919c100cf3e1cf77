// Tests that the summaries, which are updated in place, stay exact, and that their cost does not follow their size.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "extensions/search/index.h"
#include "extensions/search/report_rows.h"
#include "extensions/search/repository_writer.h"
#include "extensions/search/selection.h"
#include "extensions/search/tag_cache.h"
#include "extensions/search/testing/fixture.h"

namespace hansa::search::testing::growth_test {
namespace {

class RandomChanges : public ::testing::Test, public SearchFixture {
 protected:
  // Prepares images that share layers, nested indexes, a signature, and tags that cosign's rules hide.
  RandomChanges() {
    push("app", "kept");
    const Names architectures = {"amd64", "arm64", "s390x"};
    for (std::size_t i = 0; i < 5; ++i) {
      const std::string& settings = blobs_.emplace_back(config(architectures[i % 3], i < 2 ? 2021 : 2022));
      const std::string vendor = fmt::format(R"(,"annotations":{{"org.opencontainers.image.vendor":"v{}"}})", i % 4);
      bodies_.push_back(node::testing::image(settings, {"layer", blobs_[i % 2]}, vendor));
    }
    bodies_.push_back(node::testing::index({bodies_[1], bodies_[0]}));
    bodies_.push_back(node::testing::index({bodies_[2], bodies_[5], bodies_[0]}));
    bodies_.push_back(node::testing::image(
        "{}", {"layer"}, R"(,"artifactType":"application/vnd.cncf.notary.signature")" + subject(bodies_[1])));
    for (const char* suffix : {".sig", ".att", ""}) tags_.push_back("sha256-" + digest(bodies_[0]).hex() + suffix);
    for (const std::string& blob : blobs_) push_blob("app", blob);
  }

  // The registry refuses some of these, such as the removal of an absent tag.
  void change() {
    const std::string& body = bodies_[dice_.below(bodies_.size())];
    const std::string reference = dice_.below(3) == 0 ? digest(body).text() : tags_[dice_.below(tags_.size())];
    const auto action = dice_.below(10);
    if (action < 5) {
      for (const std::string& blob : blobs_) {
        if (body.contains(digest(blob).hex())) push_blob("app", blob);
      }
      static_cast<void>(put("app", reference, body));
    } else if (action < 8) {
      static_cast<void>(remove("app", reference));
    } else {
      pull("app", reference);
    }
  }

  // The figures of an Image are computed from its manifests for each query, so they do not depend on the summary.
  void expect_summary_of_images() {
    const Page<Image> all = images();
    std::vector<Platform> platforms;
    std::map<std::string, std::uint64_t> pulls;
    for (const Image& one : all.items) {
      pulls[one.digest] = one.downloads;
      for (const Manifest& part : one.manifests) {
        if (!part.platform.empty() && std::ranges::count(platforms, part.platform) == 0)
          platforms.push_back(part.platform);
      }
    }
    std::uint64_t downloads = 0;
    for (const auto& [manifest_digest, count] : pulls) downloads += count;
    const Repository summary = repository("app");
    EXPECT_EQ(summary.tags, all.items.size());
    const auto grouped = ask(&Session::tagged_images, TaggedImageQuery{.repository = "app"}).value().page;
    EXPECT_EQ(grouped.total, pulls.size());
    EXPECT_EQ(grouped.items.size(), pulls.size());
    EXPECT_EQ(summary.platforms, platforms);
    EXPECT_EQ(summary.downloads, downloads);
    const auto expect_order = [&](Sort sort, auto figure) {
      Page<Image> sorted = all;
      std::ranges::sort(sorted.items, [figure](const Image& a, const Image& b) {
        return a.*figure != b.*figure ? a.*figure > b.*figure : a.tag < b.tag;
      });
      EXPECT_EQ(names_of(images({.repository = "app", .page = {.sort = sort}})), names_of(sorted));
    };
    expect_order(Sort::size, &Image::size);
    expect_order(Sort::downloads, &Image::downloads);
    expect_order(Sort::updated, &Image::updated);
    expect_order(Sort::pushed, &Image::tagged);
    expect_order(Sort::pulled, &Image::last_pull);
    Page<Image> with_signature = all;
    std::erase_if(with_signature.items, [](const Image& one) { return one.signatures.empty(); });
    EXPECT_EQ(names_of(images({.filter = {.signed_only = true}})), names_of(with_signature));
  }

  std::vector<Names> answers() {
    const Repository summary = repository("app");
    return {Names{fmt::format("{} {} {} {}", summary.size, summary.downloads, summary.newest.value().tag,
                              summary.updated.value().time_since_epoch().count())},
            summary.vendors, names_of(images()), names_of(images({.filter = {.arch = {"arm64"}}})),
            names_of(images({.digest = digest("other").text()}))};
  }

 private:
  sim::SimRandom dice_{world.random("changes")};
  Names blobs_ = {"one", "other", "{}"};
  Names bodies_;
  Names tags_ = {"a", "b", "c", "d", "z"};
};

TEST_F(RandomChanges, LeaveTheSameAnswersAsABuildFromScratch) {
  for (int round = 0; round < 12 && !HasFailure(); ++round) {
    SCOPED_TRACE(round);
    if (round % 4 == 3) restart(node::testing::small_options());  // The index then gets many changes at once.
    for (int i = 0; i < 25; ++i) change();
    restart(with_search());  // Commits the pulls.
    expect_summary_of_images();
    const auto updated = answers();
    ASSERT_TRUE(disk.remove(index_path));
    run_for(std::chrono::seconds(3));
    EXPECT_EQ(status().rebuilds, 1U);
    EXPECT_EQ(answers(), updated);
  }
}

class SummaryCost : public ::testing::Test {
 protected:
  SummaryCost() {
    EXPECT_TRUE(disk.make_directories("/data"));
    file = IndexFile::open(disk, clock, index_path, "owner").value();
    EXPECT_TRUE(file->writer().execute("BEGIN"));
  }
  SummaryRows rows() { return SummaryRows(file->writer()); }
  RepositoryWriter writer() { return {file->writer(), rows().repository("app").value()}; }

  static ManifestId add(RepositoryWriter& to, const std::string& tag, std::string vendor = "", std::uint64_t size = 1) {
    const std::string id = digest(tag).text();
    Content content;
    content.outline.platform = {"linux", "amd64"};
    content.outline.vendor = std::move(vendor);
    content.outline.blobs = {{fingerprint_of(digest(id).text()), size}, {1, 100}};
    EXPECT_TRUE(to.set_tag(tag, TagRow{.name = tag, .digest = id}));
    return to.put_manifest(id, {}, content, std::nullopt).value().id;
  }

  // Returns the instructions that SQLite runs for a push, a pull, some pages and a delete, or 0 if it cannot tell.
  std::int64_t cost_with(std::size_t images) {
    RepositoryWriter filling = writer();
    for (std::size_t i = 0; i < images; ++i) add(filling, std::to_string(i));
    EXPECT_EQ(filling.finish().value().tags, images);
    const std::int64_t before = instructions();
    RepositoryWriter pushing = writer();
    const std::vector<ManifestId> pushed = {add(pushing, "new")};
    EXPECT_TRUE(pushing.finish());
    RepositoryWriter pulling = writer();
    EXPECT_TRUE(pulling.set_pulls(pushed[0], {.count = 1}) && pulling.finish());
    for (const Sort sort : {Sort::name, Sort::pushed, Sort::updated, Sort::size, Sort::downloads, Sort::severity,
                            Sort::pulled, Sort::natural, Sort::natural_descending}) {
      EXPECT_EQ(rows().sorted_tags("app", sort, 0, 2).value().size(), 2U);
    }
    TagRange range;
    range.manifests = &pushed;
    EXPECT_TRUE(rows().for_each_tag(range, [](std::string_view, const TagEntry&) { return Result<void>{}; }));
    RepositoryWriter deleting = writer();
    EXPECT_TRUE(deleting.remove_manifest(digest("new").text()) && deleting.set_tag("new", std::nullopt) &&
                deleting.finish());
    return instructions() - before;
  }
  std::int64_t instructions() {
    const auto sum = Sql(file->writer()).number("SELECT sum(nstep) FROM sqlite_stmt WHERE NOT busy");
    return sum ? sum->value_or(0) : 0;
  }

  sim::World world{{.seed = 1}};
  sim::SimClock clock{world, "node"};
  sim::SimDisk disk{world, "node"};
  std::shared_ptr<IndexFile> file;
};

TEST_F(SummaryCost, DoesNotFollowTheSizeOfTheRepository) {
  const std::int64_t small = cost_with(5);
  if (small == 0) GTEST_SKIP() << "SQLite was built without SQLITE_ENABLE_STMTVTAB";
  EXPECT_LE(cost_with(1000), small * 11 / 10);
}

TEST_F(SummaryCost, OfASearchForARareTagOrVulnerabilityFollowsItsMatches) {
  if (instructions() == 0) GTEST_SKIP() << "SQLite was built without SQLITE_ENABLE_STMTVTAB";
  ReportRows reports(file->writer());
  std::size_t added = 0;
  const auto cost_among = [&](std::size_t images) {
    RepositoryWriter filling = writer();
    for (; added < images; ++added) {
      const std::string tag = added == 0 ? "needle" : "hay-" + std::to_string(added);
      const scan::Content report{digest("report " + tag), 1, digest(tag)};
      const ManifestRow row{.id = add(filling, tag), .digest = digest(tag).text(), .push = {}, .outline = {}};
      scan::Report findings;
      findings.findings.emplace_back().id = added == 0 ? "rare" : "common";
      EXPECT_TRUE(reports.want(report) && reports.put(report, findings));
      EXPECT_TRUE(filling.set_scan(row, {.report = fingerprint_of(report.digest.text())}));
    }
    EXPECT_TRUE(filling.finish());
    EXPECT_TRUE(
        file->writer().execute("INSERT INTO tag_gram(tag_gram) VALUES('optimize');"
                               "INSERT INTO finding(finding) VALUES('optimize')"));
    const std::int64_t before = instructions();
    std::size_t visited = 0;
    const auto count = [&visited](std::string_view, const auto&) { return ++visited, Result<void>{}; };
    EXPECT_TRUE(rows().is_rare("EEDL", 1).value());
    EXPECT_TRUE(rows().for_each_tag({"", "", "EEDL", nullptr, false, true}, count));
    Budget budget(clock);
    const ReportMatches matches = reports.find("rare", budget).value();
    EXPECT_TRUE(rows().for_each_exposed_state({matches.affected.begin(), matches.affected.end()}, count));
    EXPECT_EQ(visited, 2U);
    return instructions() - before;
  };
  const std::int64_t small = cost_among(5);
  EXPECT_LE(cost_among(1000), small * 3 / 2);
  EXPECT_FALSE(rows().is_rare("hay", 998).value());
}

class TagParts : public ::testing::Test, public SearchFixture {};

// A part of at least three characters is looked up in the index, unless too many tags have it.
TEST_F(TagParts, AreFoundAlikeInTheIndexAndByAScan) {
  const std::string body = push("team/app", "v1.20_RC-1");
  push("team", "rc-1");
  push("team/app", "1.20-v1.2");  // It has the n-grams of "v1.20", but not that text.
  for (std::uint64_t i = 0; i <= max_lookups_among(0); ++i) put_body("team/app", fmt::format("build-{}", i), body);
  const auto found = [this](std::string part, std::string repository = "") {
    return names_of(images({.repository = repository, .tag_contains = part}));
  };
  for (const char* part : {"c-", "c-1", "Rc-1"}) EXPECT_EQ(found(part), (Names{"team:rc-1", "team/app:v1.20_RC-1"}));
  for (const char* part : {"v1.20", "0_r", "v1.20_rc-1"}) EXPECT_EQ(found(part), Names{"team/app:v1.20_RC-1"});
  for (const char* part : {"rc_1", "rc 1", R"(rc-1" OR "v1.2)", "rc*"}) EXPECT_EQ(found(part), Names{});
  EXPECT_EQ(found("rc-1", "team"), Names{"team:rc-1"});
  EXPECT_EQ(found("build").size(), max_lookups_among(0) + 1);
  ASSERT_TRUE(remove("team/app", "build-64"));
  EXPECT_EQ(found("ld-64"), Names{});
  put_body("team/app", "successor", body);  // It may get the number of the removed tag.
  EXPECT_EQ(found("build").size(), max_lookups_among(0));
  EXPECT_EQ(found("cess"), Names{"team/app:successor"});
}

TEST_F(SummaryCost, FiguresBeyondTheirLimitsRecover) {
  constexpr std::uint64_t huge = std::uint64_t{1} << 62;
  RepositoryWriter filling = writer();
  add(filling, "kept", "Acme");
  for (std::size_t i = 0; i < max_examined_traits; ++i) add(filling, std::to_string(i), std::to_string(i), huge);
  const RepositoryEntry full = filling.finish().value();
  EXPECT_TRUE(full.truncated);
  EXPECT_EQ(full.vendors.size(), max_repository_vendors);
  EXPECT_EQ(full.platforms.size(), 1U);
  EXPECT_EQ(full.size, 2 * huge - 1);
  RepositoryWriter emptying = writer();
  for (std::size_t i = 0; i < max_examined_traits; ++i) ASSERT_TRUE(emptying.set_tag(std::to_string(i), std::nullopt));
  const RepositoryEntry rest = emptying.finish().value();
  EXPECT_FALSE(rest.truncated);
  EXPECT_EQ(rest.vendors, Names{"Acme"});
  EXPECT_EQ(rest.size, 101U);
}

TEST_F(SummaryCost, TagsAreCachedOnlyWithinTheLimits) {
  RepositoryWriter filling = writer();
  const std::string expected = fmt::format("one {} ", add(filling, "one"));
  ASSERT_TRUE(filling.finish());
  const auto usage = std::make_shared<TagCache::Usage>(max_cached_tag_bytes);
  auto cache = std::make_unique<TagCache>(usage);
  const auto list = [&](std::uint64_t count) {
    std::string found;
    const auto note = [&found](std::string_view, const TagEntry& tag) -> Result<void> {
      found += fmt::format("{} {} ", tag.name, tag.leaves.at(0).id);
      return {};
    };
    SummaryRows summary = rows();
    EXPECT_TRUE(cache->for_each(summary, {"app", "", "", nullptr, true}, count, note));
    return found;
  };
  EXPECT_EQ(list(1), expected);
  EXPECT_EQ(usage->exchange(0), max_cached_tag_bytes);
  EXPECT_EQ(list(max_cached_repository_tags + 1), expected);
  EXPECT_EQ(usage->load(), 0U);
  EXPECT_EQ(list(1), expected);
  ASSERT_TRUE(file->writer().execute("DELETE FROM image"));
  EXPECT_EQ(list(1), expected) << "a filled cache must read no row";
  cache.reset();
  EXPECT_EQ(usage->load(), 0U);
}

TEST(SearchManifestSet, IsNotListedBeyondItsLimit) {
  ManifestSet manifests;
  for (ManifestId id = 1; id <= ManifestId{max_looked_up_manifests}; ++id) manifests.insert(id);
  EXPECT_NE(manifests.few(), nullptr);
  manifests.insert(max_looked_up_manifests + 1);
  EXPECT_EQ(manifests.few(), nullptr);
}

}  // namespace
}  // namespace hansa::search::testing::growth_test
