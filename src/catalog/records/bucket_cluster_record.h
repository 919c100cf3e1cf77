// The record that marks a catalog as that of a cluster on a bucket. Such a catalog has no layout.
#pragma once

#include <string>
#include <string_view>

#include "catalog/records/records.h"

namespace hansa::catalog {

inline constexpr std::string_view bucket_cluster_key = "bucket-cluster";

struct BucketClusterRecord : RecordBase {
  std::string id;      // The cluster id in the bucket's descriptor.
  std::string secret;  // Random. The nodes derive the cluster secret from it and from cluster.secretFile.
};

std::string encode(const BucketClusterRecord& record);
Result<BucketClusterRecord> decode_bucket_cluster(std::string_view value);

}  // namespace hansa::catalog
