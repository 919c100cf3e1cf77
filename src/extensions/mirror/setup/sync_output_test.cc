#include "extensions/mirror/setup/sync_output.h"

#include <gtest/gtest.h>

#include "base/strings.h"

#include <vector>

#include "host/cli/progress_bar.h"

namespace hansa::cli::sync_output_test {
namespace {

TEST(SyncOutput, StatusShowsATableAndTheProblems) {
  std::vector<answers::Upstream> upstreams(2);
  upstreams[0].name = "docker.io";
  upstreams[0].on_demand = true;
  upstreams[1].name = "quay.io";
  upstreams[1].poll_interval_ms = 3'600'000;
  upstreams[1].last = {.finished_ms = 10'000,
                       .tally = {.copied = 2, .failed = 1, .errors = {"app:v1: denied"}, .skips = {}}};
  upstreams[1].next_ms = 3'610'000;
  upstreams[1].usage = {.bytes = 3 << 20, .limit = 1536, .kept_bytes = 2048};
  EXPECT_EQ(strings::join(format_sync_status(upstreams, 70'000), "\n"),
            "UPSTREAM   MODE       SIZE                NEXT    LAST    COPIED  UNCHANGED  SKIPPED  FAILED\n"
            "docker.io  on demand  0 B                 -       -       -       -          -        -\n"
            "quay.io    every 1h   3.0 MiB of 1.5 KiB  in 59m  1m ago  2       0          0        1\n"
            "\nquay.io: 1 failure in the last round\n  app:v1: denied\n"
            "\nquay.io: the size limit cannot be met, because 2.0 KiB are in caches that no rule fills any more; raise "
            "maxSize, or remove those caches with `hansa sync set-kind PATTERN free --drop`");
}

TEST(SyncOutput, BarFitsTheTerminal) {
  const mirror::periodic::RunProgress progress{.fraction = 0.5, .tags = 1, .fetched_bytes = 7, .current = "app:v1"};
  const std::string text = format_sync_progress(progress);
  EXPECT_EQ(format_bar_line(0.5, text, 80), "[############------------]  50%  1 tag  7 B  app:v1");
  EXPECT_EQ(format_bar_line(0.5, text, 20).size(), 19U);
}

}  // namespace
}  // namespace hansa::cli::sync_output_test
