// Tests the queries that concern vulnerabilities. The tests store results as the scanner does, so they need no trivy.
#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "catalog/internal_repository.h"
#include "extensions/scan/results/records.h"
#include "extensions/search/image_tree.h"
#include "extensions/search/index_writer.h"
#include "extensions/search/selection.h"
#include "extensions/search/testing/fixture.h"
#include "host/node/components.h"

namespace hansa::search::testing::scans_test {
namespace {

using scan::Severity;
using State = Scan::State;

node::Options with_scans() {
  node::Options options = node::testing::small_options();
  add_to(options, /*scans=*/true);
  return options;
}

scan::Finding finding(std::string id, Severity severity = Severity::high, std::string fixed = "2") {
  return {
      .id = std::move(id),
      .severity = severity,
      .title = "A flaw",
      .description = "",
      .reference = "",
      .packages = {{.name = "openssl", .path = "lib", .installed_version = "1", .fixed_version = std::move(fixed)}}};
}

Names ids_of(const Findings& findings) {
  Names ids;
  for (const scan::Finding& one : findings.items) ids.push_back(one.id);
  return ids;
}

class Scans : public ::testing::Test, public SearchFixture {
 protected:
  Scans() : SearchFixture(with_scans()) {}

  void store(const std::string& manifest, const scan::ResultRecord& record) {
    catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
      catalog::Plan plan;
      plan.commit.emplace().operation = planning.operation;
      meta::Put& put = plan.commit->puts.emplace_back();
      put.key = scan::keys::result(digest(manifest));
      put.value = scan::ResultRecord::codec.write(record, planning.operation);
      return plan;
    };
    ASSERT_TRUE(run(node->catalog().submit(std::move(planner))));
  }
  void store_report(const scan::Report& report) {
    const std::string bytes = scan::encode_report(report);
    registry::BlobPlane& plane = node->components().plane;
    const oci::RepositoryName repository = catalog::internal_repository();
    ASSERT_TRUE(run(plane.link(repository, run(plane.put(repository, digest(bytes), bytes)).value())));
  }
  void store_summary(const std::string& manifest, const scan::Report& report) {
    const std::string bytes = scan::encode_report(report);
    scan::ResultRecord record;
    record.summary.emplace().counts = scan::count_findings(report);
    record.summary->report = {.digest = digest(bytes), .size = bytes.size(), .manifest = digest("manifest")};
    store(manifest, record);
  }
  // `findings` must be sorted by id. Returns `manifest`.
  std::string scanned(const std::string& manifest, std::vector<scan::Finding> findings) {
    const scan::Report report{std::move(findings)};
    store_report(report);
    store_summary(manifest, report);
    return manifest;
  }
  std::string failed(const std::string& manifest) {
    scan::ResultRecord record;
    record.failure.emplace().reason = "trivy crashed";
    store(manifest, record);
    return manifest;
  }

  Scan scan_of(std::string repository, std::string tag) { return image(repository, tag, {.scans = true}).value().scan; }
  AffectedImages affected(std::string id) { return ask(&Session::affected, AffectedQuery{.id = id}).value(); }
  Names fixed(std::string repository, std::string id) {
    const AffectedQuery query{.id = id, .fixed = true, .images = {.repository = repository}};
    return names_of(ask(&Session::affected, query).value().page);
  }
  Result<Findings> findings(const std::string& manifest, FindingQuery query = {}) {
    query.image = {"app", digest(manifest).text()};
    return ask(&Session::vulnerabilities, query);
  }
};

TEST_F(Scans, OnlyACompleteResultHasCountsOfZero) {
  const std::string clean = scanned(push("app", "clean"), {});
  const std::string broken = failed(push("app", "broken", config("arm64")));
  const std::string waiting = push("app", "waiting", config("s390x"));
  put_body("app", "mixed", node::testing::index({clean, broken}));
  put_body("app", "half", node::testing::index({clean, waiting}));
  EXPECT_EQ(scan_of("app", "clean").counts, scan::Counts{});
  for (const auto& [tag, state] : {std::pair("broken", State::failed), std::pair("waiting", State::pending),
                                   std::pair("mixed", State::failed), std::pair("half", State::pending)}) {
    const Scan found = scan_of("app", tag);
    EXPECT_EQ(found.state, state) << tag;
    EXPECT_FALSE(found.counts) << tag;
    EXPECT_NE(found.reason, "") << tag;
  }
  EXPECT_TRUE(scan_of("app", "mixed").partial);
  EXPECT_TRUE(fails_with(findings(waiting), ErrorCode::unavailable));
  restart(with_search());
  EXPECT_EQ(scan_of("app", "clean").state, State::disabled);
  EXPECT_FALSE(scan_of("app", "clean").counts);
}

TEST_F(Scans, IndexWithUnexaminedManifestsIsNotClean) {
  Names children(max_described_manifests, scanned(push("app", ""), {}));
  put_body("app", "whole", node::testing::index(children));
  children.push_back(children.back());
  put_body("app", "cut", node::testing::index(children));
  EXPECT_EQ(scan_of("app", "whole").counts, scan::Counts{});
  EXPECT_TRUE(scan_of("app", "cut").partial);
  EXPECT_FALSE(scan_of("app", "cut").counts);
}

TEST_F(Scans, IndexCountsEachVulnerabilityOnceWithItsHighestSeverity) {
  const std::string amd = scanned(push("app", ""), {finding("A", Severity::low), finding("B")});
  const std::string arm = scanned(push("app", "", config("arm64")), {finding("A", Severity::critical), finding("C")});
  const std::string index = put_body("app", "v1", node::testing::index({amd, arm}));
  const scan::Counts expected{.all = {0, 0, 0, 2, 1}};
  EXPECT_EQ(scan_of("app", "v1").counts, expected);
  EXPECT_EQ(findings(index)->unfiltered, expected);
  const Page<Image> page = affected("c").page;
  ASSERT_EQ(page.items.size(), 1U);
  ASSERT_EQ(page.items[0].manifests.size(), 1U);
  EXPECT_EQ(page.items[0].manifests[0].digest, digest(arm).text());

  put_body("app", "v2", node::testing::index({arm, push("app", "", config("s390x"))}));
  const Scan partial = scan_of("app", "v2");
  EXPECT_TRUE(partial.partial);
  EXPECT_EQ(partial.counts.value().highest(), Severity::critical) << "a missing platform must not hide the others";
}

TEST_F(Scans, FindingsAreFilteredSortedPagedAndSubtracted) {
  const std::string first = scanned(push("app", "v1"), {finding("A", Severity::low, ""), finding("B"),
                                                        finding("C", Severity::critical), finding("D")});
  const std::string second = scanned(push("app", "v2", config("arm64")), {finding("B"), finding("E")});
  EXPECT_EQ(ids_of(findings(first).value()), (Names{"C", "B", "D", "A"}));
  const Findings page = findings(first, {.page = {.offset = 1, .limit = 2, .sort = Sort::name_descending}}).value();
  EXPECT_EQ(ids_of(page), (Names{"C", "B"}));
  EXPECT_EQ(page.total, 4U);
  EXPECT_EQ(ids_of(findings(first, {.page = {.offset = 9}}).value()), Names{});
  EXPECT_EQ(ids_of(findings(first, {.severity = Severity::high}).value()), (Names{"B", "D"}));
  EXPECT_EQ(ids_of(findings(first, {.text = "critical"}).value()), Names{"C"});
  EXPECT_EQ(ids_of(findings(first, {.text = "OpenSSL", .excluded = "not specified"}).value()), (Names{"C", "B", "D"}));
  const ManifestName other{"app", digest(second).text()};
  EXPECT_EQ(ids_of(findings(first, {.except = other}).value()), (Names{"C", "D", "A"}));
}

TEST_F(Scans, ResultAppliesToEveryRepositoryAndIsReplacedByTheNextScan) {
  const std::string manifest = push("a", "v1");
  push("b", "v1");
  EXPECT_EQ(affected("A").unchecked, 2U);
  scanned(manifest, {finding("A")});
  push("c", "v1");
  EXPECT_EQ(names_of(affected("A").page), (Names{"a:v1", "b:v1", "c:v1"}));
  EXPECT_EQ(affected("A").unchecked, 0U);
  scanned(manifest, {finding("B")});
  EXPECT_EQ(affected("A").page.total, 0U);
  EXPECT_EQ(affected("B").page.total, 3U);

  restart(node::testing::small_options());
  scanned(manifest, {finding("C")});
  restart(with_scans());
  EXPECT_EQ(affected("C").page.total, 3U) << "a result that the index has missed";
  ASSERT_TRUE(disk.remove(index_path));
  run_for(std::chrono::seconds(3));
  EXPECT_EQ(affected("C").page.total, 3U);
  restart();
  run_for(std::chrono::seconds(3));
  EXPECT_EQ(affected("C").page.total, 3U) << "a start must keep the reports in use";
}

TEST_F(Scans, CommonVulnerabilityIsFoundByAScanAndARareOneByItsReports) {
  const std::uint64_t count = max_lookups_among(0) + 1;
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::string own = std::to_string(i);
    scanned(push("app", own, config("amd64"), {own}), {finding(own), finding("common")});
  }
  push("app", "waiting");
  for (const auto& [id, total] : {std::pair("common", count), std::pair("7", std::uint64_t{1})}) {
    EXPECT_EQ(affected(id).page.total, total);
    EXPECT_EQ(affected(id).unchecked, 1U);
  }
}

TEST_F(Scans, UnreadableRepositoryAffectsNoListAndNoCount) {
  const std::string secret = scanned(push("secret", "v1"), {finding("A")});
  push("secret", "waiting", config("s390x"));
  const std::string open = scanned(push("app", "v1", config("arm64")), {finding("A")});
  rights->hidden.insert(node::testing::name("secret"));
  user = "bob";
  const AffectedImages found = affected("A");
  EXPECT_EQ(names_of(found.page), Names{"app:v1"});
  EXPECT_EQ(found.page.total, 1U);
  EXPECT_EQ(found.unchecked, 0U);
  const ManifestName hidden{"secret", digest(secret).text()};
  EXPECT_TRUE(fails_with(ask(&Session::vulnerabilities, FindingQuery{.image = hidden}), ErrorCode::denied));
  EXPECT_TRUE(fails_with(findings(open, {.except = hidden}), ErrorCode::denied));
  EXPECT_TRUE(fails_with(findings(secret), ErrorCode::not_found)) << "a digest must not lead into another repository";
  const AffectedQuery fixes{.id = "A", .fixed = true, .images = {.repository = "secret"}};
  EXPECT_TRUE(fails_with(ask(&Session::affected, fixes), ErrorCode::denied));
}

TEST_F(Scans, FixedImagesAreScannedAndNotOlderThanTheFirstAffectedOne) {
  scanned(push("app", "before", config("amd64", 2019)), {});
  scanned(push("app", "affected", config("amd64", 2020)), {finding("A")});
  scanned(push("app", "fixed", config("amd64", 2021)), {finding("B")});
  push("app", "waiting", config("amd64", 2022));
  failed(push("app", "broken", config("amd64", 2023)));
  scanned(push("other", "clean", config("amd64", 2024)), {});
  EXPECT_EQ(fixed("app", "A"), Names{"app:fixed"});
  EXPECT_EQ(fixed("app", "never-found"), (Names{"app:affected", "app:before", "app:fixed"}));
}

TEST_F(Scans, ImageWhoseReportCannotBeReadIsUncheckedUntilItCan) {
  const scan::Report report{{finding("A")}};
  const std::string manifest = push("app", "v1");
  store_summary(manifest, report);
  EXPECT_EQ(affected("A").unchecked, 1U);
  EXPECT_EQ(fixed("app", "A"), Names{});
  EXPECT_TRUE(fails_with(findings(manifest), ErrorCode::unavailable));
  store_report(report);
  run_for(std::chrono::minutes(1));
  EXPECT_EQ(names_of(affected("A").page), Names{"app:v1"});
}

TEST_F(Scans, ListIsRefusedWhileManyReportsAreUnread) {
  for (std::size_t i = 0; i <= max_step_keys; ++i) push("copy" + std::to_string(i), "v1");
  store_summary(push("app", "v1"), {{finding("A")}});
  EXPECT_TRUE(fails_with(ask(&Session::affected, AffectedQuery{.id = "A"}), ErrorCode::unavailable));
}

TEST_F(Scans, SortingPutsUnscannedImagesBetweenVulnerableAndCleanOnes) {
  scanned(push("a", "clean", config("amd64", 2001)), {});
  push("b", "waiting", config("amd64", 2002));
  scanned(push("c", "unknown", config("amd64", 2003)), {finding("A", Severity::unknown)});
  scanned(push("d", "high", config("amd64", 2004)), {finding("A"), finding("B")});
  scanned(push("e", "critical", config("amd64", 2005)), {finding("A", Severity::critical)});
  EXPECT_EQ(names_of(images({.page = {.sort = Sort::severity}})),
            (Names{"e:critical", "d:high", "c:unknown", "b:waiting", "a:clean"}));
  EXPECT_EQ(names_of(repositories({.page = {.sort = Sort::severity}})), (Names{"e", "d", "c", "b", "a"}));
}

}  // namespace
}  // namespace hansa::search::testing::scans_test
