#include <gtest/gtest.h>

#include <thread>

#include "base/metrics/download_metrics.h"
#include "base/metrics/server_metrics.h"

namespace hansa::metrics::metrics_test {
namespace {

bool has_line(const std::string& text, const std::string& line) {
  return ("\n" + text).find("\n" + line + "\n") != std::string::npos;
}

BuildInfo build() {
  return {.version = "0.1", .spec_version = "1.1.1", .commit = "abc"};
}

TEST(DownloadMetrics, FollowTheBacklogAndListEveryReasonForACut) {
  Registry registry;
  io::Traffic traffic;
  registry.before_scrape([&] { export_downloads(registry, traffic); });
  traffic.report_backlog(this, {.running = 3, .waiting = 2, .bytes_to_go = 700, .held_by_pacing = 2});
  traffic.add_cut(io::CutReason::shutdown);
  for (const char* line :
       {R"(hansa_downloads{state="running"} 3)", R"(hansa_downloads{state="waiting"} 2)",
        "hansa_download_pending_bytes 700", "hansa_link_full 1", R"(hansa_downloads_cut_total{reason="shutdown"} 1)",
        R"(hansa_downloads_cut_total{reason="wrong_content"} 0)"}) {
    EXPECT_TRUE(has_line(registry.render(), line)) << line;
  }
  traffic.report_backlog(this, {});
  EXPECT_TRUE(has_line(registry.render(), "hansa_link_full 0"));
}

TEST(ServerMetrics, CountsRequestsByMethodAndCode) {
  ServerMetrics metrics(build());
  metrics.requests().handled("GET", 200, 0.05);
  metrics.requests().handled("GET", 200, 0.6);
  metrics.requests().handled("PUT", 201, 0.01);
  metrics.requests().handled("BREW", 405, 0.01);
  for (const char* repository : {"a/b", "a/b", "", ""}) metrics.repositories().request(repository, 0.01, {}, false);
  const std::string text = metrics.render();
  EXPECT_TRUE(has_line(text, R"(zot_http_requests_total{code="200",method="GET"} 2)")) << text;
  EXPECT_TRUE(has_line(text, R"(zot_http_requests_total{code="201",method="PUT"} 1)"));
  EXPECT_TRUE(has_line(text, R"(zot_http_requests_total{code="405",method="OTHER"} 1)"));
  EXPECT_TRUE(has_line(text, R"(zot_http_method_latency_seconds_bucket{method="GET",le="0.05"} 1)"));
  EXPECT_TRUE(has_line(text, R"(zot_http_method_latency_seconds_count{method="GET"} 2)"));
  EXPECT_TRUE(has_line(text, R"(zot_http_repo_latency_seconds_count{repo="a/b"} 2)"));
  EXPECT_TRUE(has_line(text, R"(zot_http_repo_latency_seconds_count{repo="N/A"} 2)"));
}

TEST(ServerMetrics, CountsDownloadsAndUploadsByRepository) {
  ServerMetrics metrics(build());
  metrics.repositories().download("r", {});
  metrics.repositories().download("r", {});
  metrics.repositories().upload("s", {});
  const std::string text = metrics.render();
  EXPECT_TRUE(has_line(text, R"(zot_repo_downloads_total{repo="r"} 2)")) << text;
  EXPECT_TRUE(has_line(text, R"(zot_repo_uploads_total{repo="s"} 1)"));
}

TEST(ServerMetrics, ManyRepositoriesShareOneLabel) {
  ServerMetrics metrics(build());
  for (std::size_t i = 0; i < max_repository_labels + 50; ++i) {
    metrics.repositories().download("r" + std::to_string(i), {});
  }
  const std::string text = metrics.render();
  EXPECT_TRUE(has_line(text, R"(zot_repo_downloads_total{repo="_other"} 50)"));
  EXPECT_TRUE(has_line(text, R"(zot_repo_downloads_total{repo="r999"} 1)"));
  EXPECT_EQ(text.find(R"(repo="r1000")"), std::string::npos);
}

TEST(RepositoryMetrics, IdleRepositoriesGiveUpTheirLabels) {
  RepositoryMetrics metrics;
  const io::MonotonicTime start;
  for (std::size_t i = 0; i < max_repository_labels; ++i) metrics.download("r" + std::to_string(i), start);
  metrics.download("r7", start + max_idle_label / 2);
  metrics.download("early", start + max_idle_label / 2);
  metrics.download("late", start + max_idle_label);
  EXPECT_TRUE(metrics.render().ends_with(R"( counter
zot_repo_downloads_total{repo="_other"} 1
zot_repo_downloads_total{repo="late"} 1
zot_repo_downloads_total{repo="r7"} 2
)"));
}

TEST(ServerMetrics, NodeNumbersAreReadAtEachScrape) {
  ServerMetrics metrics(build());
  std::uint64_t uploads = 1;
  metrics.set_source([&] { return NodeNumbers{.ready = true, .uploads = uploads}; });
  EXPECT_TRUE(has_line(metrics.render(), "hansa_uploads 1"));
  uploads = 7;
  EXPECT_TRUE(has_line(metrics.render(), "hansa_uploads 7"));
  EXPECT_TRUE(has_line(metrics.render(), "hansa_ready 1"));
}

TEST(ServerMetrics, SingleNodeOmitsClusterMetrics) {
  ServerMetrics metrics(build());
  metrics.set_source([] { return NodeNumbers{.ready = true, .replication = {.missing = 2}}; });
  const std::string text = metrics.render();
  EXPECT_TRUE(has_line(text, "hansa_members 1")) << text;
  EXPECT_TRUE(has_line(text, "hansa_missing_blobs 2")) << "a single node reports missing blobs too";
  EXPECT_TRUE(has_line(text, "hansa_members_alive 1"));
  EXPECT_EQ(text.find("hansa_metadata"), std::string::npos);
  EXPECT_EQ(text.find("hansa_view"), std::string::npos);
}

TEST(ServerMetrics, MemberReportsClusterMetrics) {
  ServerMetrics metrics(build());
  NodeNumbers numbers{.ready = true, .members = 3, .members_alive = 2, .redirects = 12};
  numbers.metadata = MetadataNumbers{.reachable = true,
                                     .alarm = true,
                                     .view_lag = 4,
                                     .barriers = 50,
                                     .engine_reads = 6,
                                     .commits = 7,
                                     .unknown_commits = 8,
                                     .resyncs = 9,
                                     .view_differences = 10,
                                     .size = 11};
  numbers.replication = {.missing = 13,
                         .missing_bytes = 14,
                         .exceptions = 15,
                         .backfilled = 16,
                         .backfilled_bytes = 17,
                         .fetched = 18,
                         .fetched_bytes = 19};
  metrics.set_source([&] { return numbers; });
  const std::string text = metrics.render();
  for (const char* line : {"hansa_members 3",
                           "hansa_members_alive 2",
                           "hansa_metadata_reachable 1",
                           "hansa_metadata_alarm 1",
                           "hansa_view_lag_revisions 4",
                           "hansa_metadata_barriers_total 50",
                           "hansa_metadata_barrier_reads_total 6",
                           "hansa_metadata_commits_total 7",
                           "hansa_metadata_unknown_commits_total 8",
                           "hansa_view_resyncs_total 9",
                           "hansa_redirects_total 12",
                           "hansa_view_differences_total 10",
                           "hansa_metadata_size_bytes 11",
                           "hansa_missing_blobs 13",
                           "hansa_missing_bytes 14",
                           "hansa_watermark_exceptions 15",
                           "hansa_backfilled_blobs_total 16",
                           "hansa_backfilled_bytes_total 17",
                           "hansa_fetched_blobs_total 18",
                           "hansa_fetched_bytes_total 19"}) {
    EXPECT_TRUE(has_line(text, line)) << line << "\n" << text;
  }
  numbers.metadata->alarm = false;
  EXPECT_TRUE(has_line(metrics.render(), "hansa_metadata_alarm 0"));
}

TEST(ServerMetrics, CumulativeCountsAreCounters) {
  ServerMetrics metrics(build());
  std::uint64_t swept = 3;
  metrics.set_source([&] { return NodeNumbers{.swept_blobs = swept}; });
  EXPECT_TRUE(has_line(metrics.render(), "# TYPE hansa_swept_blobs_total counter"));
  EXPECT_TRUE(has_line(metrics.render(), "hansa_swept_blobs_total 3"));
  swept = 5;
  EXPECT_TRUE(has_line(metrics.render(), "hansa_swept_blobs_total 5"));
}

TEST(ServerMetrics, CountsConcurrentUpdates) {
  ServerMetrics metrics(build());
  const auto work = [&] {
    for (int i = 0; i < 1000; ++i) {
      metrics.requests().handled("GET", 200, 0.001);
      metrics.repositories().request("r" + std::to_string(i % 5), 0.001, {}, false);
      metrics.repositories().download("r", {});
    }
  };
  {
    std::jthread a(work);
    std::jthread b(work);
  }
  const std::string text = metrics.render();
  EXPECT_TRUE(has_line(text, R"(zot_http_requests_total{code="200",method="GET"} 2000)")) << text;
  EXPECT_TRUE(has_line(text, R"(zot_repo_downloads_total{repo="r"} 2000)"));
}

}  // namespace
}  // namespace hansa::metrics::metrics_test
