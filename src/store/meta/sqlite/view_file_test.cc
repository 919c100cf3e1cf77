// Tests ViewFile without a Replica.
#include "store/meta/sqlite/view_file.h"

#include <gtest/gtest.h>

#include "sim/ports/testing/harnesses.h"
#include "store/meta/sqlite/record_tables.h"

namespace hansa::meta::sqlite::view_file_test {
namespace {

// Most reads of a view are SQL queries on the tables of projections.
TEST(ViewFile, DetectsCorruptionFoundByAQueryAndQuarantinesTheFile) {
  sim::SimHarness harness;
  NullLogger log;
  DatabaseOptions options;
  options.path = harness.directory() + "/view.db";
  ViewFile file(harness.disk(), harness.clock(), log, options);
  ASSERT_TRUE(file.open());
  {
    const auto writer = file.connect(RealConnection::Role::writer).value();
    ASSERT_TRUE(create_record_tables(*writer, options.path));
    ASSERT_TRUE(
        writer->execute("CREATE TABLE own(v TEXT);"
                        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<200) "
                        "INSERT INTO own SELECT hex(zeroblob(400)) FROM n;"));
  }
  auto view = file.read();
  ASSERT_TRUE(view);
  auto& disk = static_cast<sim::SimDisk&>(harness.disk());
  const std::uint64_t size = disk.info(options.path).value().size;
  for (std::uint64_t at = 100; at < size; at += page_size) disk.flip(options.path, at);
  EXPECT_FALSE(file.damaged());
  const auto sum = (*view)->connection().prepare("SELECT sum(length(v)) FROM own").value().step();
  ASSERT_FALSE(sum);
  EXPECT_EQ(sum.error().code, ErrorCode::corrupt);
  EXPECT_TRUE(file.damaged());
  EXPECT_EQ(file.quarantine().error().code, ErrorCode::unavailable) << "the file still has a reader";
  view->reset();
  ASSERT_TRUE(file.quarantine());
  EXPECT_FALSE(file.damaged());
}

}  // namespace
}  // namespace hansa::meta::sqlite::view_file_test
