#include "base/error.h"

#include <gtest/gtest.h>

namespace hansa::redact_test {
namespace {

TEST(Redact, ReplacesFilePathsAndKeepsUrls) {
  EXPECT_EQ(without_paths("/data/view.db: disk full"), "<path>: disk full");
  EXPECT_EQ(without_paths("n1: the disk of /data has 0 bytes (see \"/var/log/x\")."),
            "n1: the disk of <path> has 0 bytes (see \"<path>\").");
  for (const char* kept : {"", "a / b", "GET /v2/team/app/tags/list", "https://host/a/b", "team/app"}) {
    EXPECT_EQ(without_paths(kept), kept);
  }
}

}  // namespace
}  // namespace hansa::redact_test
