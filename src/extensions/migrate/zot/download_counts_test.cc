// Imports from a meta.db that zot 2.1.23 wrote. It has the repositories team/app00 to team/app11, whose one manifest
// was pulled as often as the name says. Its tag is v1. team/app11 also has v2 to v40, so that its record spans pages.
#include "extensions/migrate/zot/download_counts.h"
#include "catalog/query/pulls.h"

#include <gtest/gtest.h>

#include <fstream>
#include <iterator>
#include <string>

#include "catalog/testing/fixture.h"
#include "extensions/migrate/zot/bolt_file.h"
#include "extensions/migrate/zot/repo_meta.h"

namespace hansa::importer::zot::download_counts_test {
namespace {

using catalog::testing::digest;
using catalog::testing::name;

constexpr std::size_t page_size = 4096;
const std::string manifest =
    R"({"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":{"mediaType":)"
    R"("application/vnd.oci.image.config.v1+json","digest":)"
    R"("sha256:c5b1d63604f273462ef36fadac3182d43ae6a6138731cf594b314835cf1c034f","size":78},"layers":[]})";

class DownloadCounts : public ::testing::Test {
 protected:
  DownloadCounts() {
    std::ifstream file(HANSA_SOURCE_DIRECTORY "/src/extensions/migrate/zot/testing/zot-2.1.23-meta.db",
                       std::ios::binary);
    database.assign(std::istreambuf_iterator<char>(file), {});
    for (const char* repository : {"team/app00", "team/app03", "team/app11"}) {
      fixture.put(repository, manifest, catalog::testing::image({}), {"v1"});
    }
  }
  Result<DownloadCountReport> import(const std::string& bytes, const std::string& source_id = "test",
                                     std::string_view bucket = repo_meta_table) {
    auto file = fixture.disk.open("/data/meta.db", io::OpenMode::create).value();
    EXPECT_TRUE(file->truncate(0));
    EXPECT_TRUE(file->write(0, as_bytes(bytes)));
    const auto source = bolt_bucket(fixture.disk, "/data/meta.db", std::string(bucket));
    return sim::run(fixture.world, fixture.executor,
                    import_download_counts(*fixture.catalog, *source, source_id, fixture.log));
  }
  struct Stats : catalog::StatsRecord {
    catalog::PullCounts entries;
  };
  Stats stats(std::string_view repository) {
    auto view = fixture.now();
    const auto stored = view.stats(name(repository)).value();
    return {stored ? stored->record : catalog::StatsRecord(), catalog::folded_pulls(view, name(repository)).value()};
  }

  catalog::testing::Fixture fixture;
  std::string database;
};

TEST_F(DownloadCounts, ExistingManifestsAndTagsGetZotsCounts) {
  const auto report = import(database).value();
  EXPECT_EQ(report.repositories, 2U);
  EXPECT_EQ(report.downloads, 14U);
  EXPECT_EQ(report.malformed, 0U);
  EXPECT_EQ(stats("team/app03").pulls, 3U);
  const auto large = stats("team/app11");
  EXPECT_EQ(large.entries.size(), 2U);
  EXPECT_EQ(large.entries.at(catalog::pull_id(digest(manifest).text())).pulls, 11U);
  EXPECT_GT(large.entries.at(":v1").last_ms, 1'700'000'000'000);
  EXPECT_NE(large.entries.at(":v1").measured_ms, 0);
  EXPECT_TRUE(stats("team/app00").entries.empty());  // It was never pulled.
  EXPECT_TRUE(stats("team/app05").entries.empty());  // It does not exist here.
}

TEST_F(DownloadCounts, RepeatedImportsDoNotCountTwice) {
  ASSERT_TRUE(import(database));
  EXPECT_TRUE(import(database).value().imported_earlier);
  EXPECT_EQ(import(database, "another").value().repositories, 0U);
  EXPECT_EQ(stats("team/app03").pulls, 3U);
}

TEST_F(DownloadCounts, AFailedImportIsNotRemembered) {
  EXPECT_EQ(import(database.substr(0, 3 * page_size)).error().code, ErrorCode::corrupt);
  EXPECT_EQ(import("").error().code, ErrorCode::corrupt);
  EXPECT_EQ(import(database).value().repositories, 2U);
}

TEST_F(DownloadCounts, EitherMetaPageMayBeTorn) {
  for (const std::size_t page : {0U, 1U}) {
    std::string torn = database;
    torn[page * page_size + 40] ^= 1;
    ASSERT_TRUE(import(torn, std::to_string(page)));
    EXPECT_EQ(stats("team/app03").pulls, 3U);
  }
}

TEST_F(DownloadCounts, AnAbsentBucketIsEmptyAndAnInlineBucketIsRead) {
  EXPECT_EQ(import(database, "absent", "NoSuchBucket").value().malformed, 0U);
  EXPECT_EQ(import(database, "inline", "Version").value().malformed, 1U);  // Its one record is no RepoMeta.
}

TEST_F(DownloadCounts, DamagedPageHeadersNeverCrashOrHang) {
  for (std::size_t page = 2; page * page_size < database.size(); ++page) {
    for (const std::size_t offset : {8U, 11U, 12U, 21U, 24U, 29U}) {
      std::string damaged = database;
      damaged[page * page_size + offset] ^= 0x13;
      const auto report = import(damaged, std::to_string(page * page_size + offset));
      EXPECT_TRUE(report || report.error().code == ErrorCode::corrupt);
    }
  }
}

}  // namespace
}  // namespace hansa::importer::zot::download_counts_test
