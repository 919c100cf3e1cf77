// Tests the pure parts: ranks, times, the limits on content, and pages of a large table.
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "extensions/search/content.h"
#include "extensions/search/image_tree.h"
#include "extensions/search/selection.h"
#include "sim/ports/clock.h"

namespace hansa::search::rules_test {
namespace {

TEST(SearchContent, OnlyTheRecordNamesTheConfigurationToRead) {
  ManifestFields fields;
  fields.config.digest = "recorded";
  read_manifest_body(R"({"config":{"digest":"other"},"layers":[]})", fields);
  EXPECT_EQ(describe_manifest(fields).summary.config.digest, "recorded");
}

TEST(Rank, FollowsZot) {
  EXPECT_EQ(rank_of("", "a/b"), 1);
  EXPECT_EQ(rank_of("foo/bar", "foo/bar"), 0);
  EXPECT_EQ(rank_of("ar", "foo/bar"), 2);
  EXPECT_EQ(rank_of("oo", "foo/bar"), 20);
  EXPECT_EQ(rank_of("foo/bar/epo", "foo/bar/baz/repo"), 2);
  EXPECT_EQ(rank_of("foo/bar/b", "foo/bar/baz/repo"), 10);
  EXPECT_EQ(rank_of("bar/ba", "foo/bar/baz/repo"), 500);
  EXPECT_EQ(rank_of("foo/foo", "foo"), std::nullopt);
  EXPECT_EQ(rank_of("fo/bar", "foo/bar"), std::nullopt);
}

TEST(ParseTime, KeepsNanosecondsAndAppliesTheOffset) {
  EXPECT_EQ(parse_time("1970-01-01T00:00:00Z"), 0);
  EXPECT_EQ(parse_time("1970-01-01T01:00:01.5+01:00"), 1'500'000'000);
  EXPECT_EQ(parse_time("1969-12-31T23:30:00.0000000019-00:30"), 1);
  for (const char* text : {"", "0001-01-01T00:00:00Z", "9999-01-01T00:00:00Z", "2023-02-29T00:00:00Z",
                           "2023-01-01T00:00:00", "2023-01-01T00:00:00.Z", "2023-01-01T24:00:00Z"}) {
    EXPECT_EQ(parse_time(text), unknown_time) << text;
  }
}

TEST(AddConfig, CutsLongTextsAndRejectsDeepNesting) {
  Content content;
  add_config(R"({"os":7,"config":{"Labels":{"n":1,"long":")" + std::string(max_value_bytes - 1, 'a') + "é\"}}}",
             content);
  EXPECT_EQ(content.summary.config_state, ConfigState::read);
  EXPECT_EQ(content.extras.labels, (TextMap{{"long", std::string(max_value_bytes - 1, 'a') + cut_mark}}));
  add_config(R"({"config":)" + std::string(100, '[') + std::string(100, ']') + "}", content);
  EXPECT_EQ(content.summary.config_state, ConfigState::invalid);
}

TEST(AddConfig, MarksWhereLabelsAndStepsAreMissing) {
  std::string labels = R"("first":"")";
  std::string steps = "{}";
  for (std::size_t i = 0; i < max_build_steps; ++i) {
    labels += ",\"" + std::to_string(i) + "\":\"" + std::string(max_section_bytes / max_build_steps, 'a') + "\"";
    steps += ",{}";
  }
  Content content;
  add_config(R"({"config":{"Labels":{)" + labels + R"(}},"history":[)" + steps + "]}", content);
  EXPECT_TRUE(content.extras.labels.contains(cut_mark));
  EXPECT_EQ(content.extras.history.back().created_by, cut_mark);
}

TEST(Flatten, StopsInIndexesThatNestWithoutEnd) {
  ManifestRow row;
  row.outline.is_index = true;
  row.outline.children.resize(max_visited_children);
  std::size_t lookups = 0;
  ASSERT_TRUE(flatten(row, [&](const std::string&) -> Result<const ManifestRow*> { return ++lookups, &row; })
                  .value()
                  .truncated);
  EXPECT_EQ(lookups, max_visited_children);
}

class LargeTable : public ::testing::Test {
 protected:
  static constexpr std::size_t count = max_page_items + 1;
  LargeTable() {
    Table::Changes changes;
    for (std::size_t i = 0; i < count; ++i) {
      auto entry = std::make_shared<RepositoryEntry>();
      entry->name = "r" + std::to_string(i);
      entry->id = static_cast<std::uint32_t>(i);
      entry->size = i * 7919 % count;  // A permutation.
      entry->tags = 1;
      entry->platforms = {{{"linux", i % 3 == 0 ? "arm64" : "amd64"}, true}};
      entry->newest.is_signed = i % 1000 == 7;
      changes[entry->name] = entry;
    }
    table = Table().with(changes);
    budget.begin_query();
  }
  Result<Page<Match>> select(PageRequest page) {
    ReadSet readable(caller, cache, budget);
    return select_repositories(table, readable, {.page = page}, {});
  }

  sim::World world{{.seed = 1}};
  sim::SimClock clock{world, "node"};
  Budget budget{clock};
  ReadSetCache cache;
  auth::Access caller{{}, auth::allow_everything()};
  Table table;
};

TEST_F(LargeTable, PagesAreExactAndBounded) {
  const auto page = select({.offset = 300, .limit = 3, .sort = Sort::size}).value();
  EXPECT_EQ(page.total, count);
  ASSERT_EQ(page.items.size(), 3U);
  for (std::size_t i = 0; i < 3; ++i) EXPECT_EQ(page.items[i].repository->size, count - 301 - i);
  EXPECT_EQ(select({}).error().code, ErrorCode::too_large);
  EXPECT_EQ(select({.offset = 1})->items.size(), max_page_items);

  const Table changed = table.with({{"r5000", nullptr}});
  EXPECT_EQ(changed.find("r5000"), nullptr);
  EXPECT_EQ(changed.repositories(), count - 1);
  EXPECT_EQ(table.find("r5000")->id, 5000U);
}

TEST_F(LargeTable, SkippingChunksChangesNoPage) {
  const std::pair<Filter, std::size_t> filters[] = {
      {{}, count}, {{.arch = {"arm64"}}, 3334}, {{.signed_only = true}, 10}, {{.os = {"windows"}}, 0}};
  for (const auto& [filter, total] : filters) {
    for (const Sort sort : {Sort::size, Sort::downloads, Sort::name, Sort::name_descending}) {
      RepositoryQuery query{.filter = filter, .page = {.offset = 5, .limit = 20, .sort = sort}};
      ReadSet readable(caller, cache, budget);
      const auto page = select_repositories(table, readable, query, {}).value();
      query.text = "r";  // Every chunk has this text, so none is skipped.
      const auto scanned = select_repositories(table, readable, query, {}).value();
      EXPECT_EQ(page.total, total);
      EXPECT_TRUE(std::ranges::equal(page.items, scanned.items, {}, &Match::repository, &Match::repository));
    }
  }
}

TEST_F(LargeTable, NamespaceAcrossChunksHasExactlyItsRepositories) {
  constexpr std::uint32_t inside = 5000;
  Table::Changes changes;
  for (std::uint32_t i = 0; i < inside; ++i) {
    auto entry = std::make_shared<RepositoryEntry>();
    entry->name = "r5/app" + std::to_string(i);
    entry->id = static_cast<std::uint32_t>(count) + i;
    entry->size = count + i;
    entry->tags = i == 2222 ? 0 : 1;
    changes[entry->name] = entry;
  }
  table = table.with(changes);
  const auto list = [this](const char* name, const char* text) {
    RepositoryQuery query{.text = text, .page = {.limit = 1, .sort = Sort::size}};
    query.filter.name_space = name;
    ReadSet readable(caller, cache, budget);
    return select_repositories(table, readable, query, {}).value();
  };
  EXPECT_EQ(list("r5", "").total, inside + 1);  // The repository r5 belongs to it too.
  EXPECT_EQ(list("r5", "").items.at(0).repository->name, "r5/app4999");
  EXPECT_EQ(list("r5", "app2222").total, 1U);
  EXPECT_EQ(list("r6", "").total, 1U);
  EXPECT_EQ(list("a", "").total + list("z", "").total, 0U);
}

TEST_F(LargeTable, TextFindsNamesAndDescriptionsInAnyChunk) {
  ReadSet readable(caller, cache, budget);
  const auto page = select_repositories(table, readable, {.text = "r999"}, {}, {"r2", "r5000"}).value();
  EXPECT_EQ(page.total, 11U + 2U);
}

TEST_F(LargeTable, CursorFindsWhatASearchFinds) {
  TableCursor cursor(table);
  for (const char* name : {"a", "r0", "r0", "r1", "r1x", "r2", "r5000", "r9999", "z"}) {
    EXPECT_EQ(cursor.find(name), table.find(name)) << name;
  }
}

class EveryName final : public auth::AccessPolicy {
  bool allows(const auth::Identity&, auth::Action, const oci::RepositoryName&) const override { return true; }
  bool is_admin(const auth::Identity&) const override { return false; }
};

TEST_F(LargeTable, QueryThatRunsOutOfTimeFailsInsteadOfOmittingRepositories) {
  caller = {{}, std::make_shared<EveryName>()};
  world.run_for(2 * max_query_time);
  EXPECT_EQ(select({.limit = 1}).error().code, ErrorCode::timeout);
}

}  // namespace
}  // namespace hansa::search::rules_test
