#include "cluster/managed_etcd/stale_data_check.h"

#include <gtest/gtest.h>

#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace hansa::managed_etcd::stale_data_check_test {
namespace {

LocalIdentity own() {
  return {.node = "n1", .disk = "d", .boot = "b7", .next = "b8", .at = 70, .marks = 12};
}

NodeRecords seen(std::string disk, std::string boot, meta::Revision mod) {
  catalog::NodeRecord record;
  record.operation = "op";
  record.disk = std::move(disk);
  record.boot = std::move(boot);
  NodeRecords out;
  out.node = meta::KeyValue{.key = "node/n1", .value = encode(record), .mod = mod};
  return out;
}

TEST(StaleDataCheck, LatestAndPendingStartsAreCurrent) {
  EXPECT_EQ(classify_data(own(), seen("d", "b7", 70)), DataVerdict::current);
  EXPECT_EQ(classify_data(own(), seen("d", "b8", 80)), DataVerdict::current) << "a crash right after the commit";
  EXPECT_EQ(classify_data(own(), seen("d", "b7", 90)), DataVerdict::current) << "the record was rewritten by a drain";
}

TEST(StaleDataCheck, LaterStartOrAnotherDiskMeansOldCopy) {
  EXPECT_EQ(classify_data(own(), seen("d", "b9", 90)), DataVerdict::old_copy);
  EXPECT_EQ(classify_data(own(), seen("other", "b9", 90)), DataVerdict::old_copy);
}

// This happens with a disk image that was taken while the node was running.
TEST(StaleDataCheck, LaterWatermarkOfSameDiskMeansOldCopy) {
  NodeRecords records = seen("d", "b7", 70);
  catalog::ReplicationWatermark watermark;
  watermark.operation = "op";
  watermark.disk = "d";
  for (const std::uint64_t number : {11U, 12U, 13U}) {
    watermark.number = number;
    records.watermark = meta::KeyValue{.key = "watermark/n1", .value = encode(watermark)};
    EXPECT_EQ(classify_data(own(), records), number > own().marks ? DataVerdict::old_copy : DataVerdict::current)
        << number;
  }
  watermark.disk = "another";
  records.watermark->value = encode(watermark);
  EXPECT_EQ(classify_data(own(), records), DataVerdict::current) << "the watermark belongs to the previous disk";
}

TEST(StaleDataCheck, LaggingVoterIsNoEvidence) {
  EXPECT_EQ(classify_data(own(), seen("d", "b6", 60)), DataVerdict::current);
  EXPECT_EQ(classify_data(own(), {}), DataVerdict::current) << "the voter has no record of the node";
}

TEST(StaleDataCheck, LivenessLeaseMeansInUse) {
  NodeRecords records = seen("d", "b7", 70);
  records.alive = true;
  EXPECT_EQ(classify_data(own(), records), DataVerdict::in_use);
}

TEST(StaleDataCheck, UnparsableRecordIsAnError) {
  NodeRecords records = seen("d", "b7", 70);
  records.node->value = "nonsense";
  EXPECT_FALSE(classify_data(own(), records));
}

}  // namespace
}  // namespace hansa::managed_etcd::stale_data_check_test
