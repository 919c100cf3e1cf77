#include "catalog/records/bucket_cluster_record.h"

#include "catalog/records/record_json.h"

namespace hansa::catalog {

void for_fields(Is<BucketClusterRecord> auto& record, auto field) {
  field("id", record.id);
  field("secret", record.secret);
}

std::string encode(const BucketClusterRecord& record) {
  return json::encode(record);
}

Result<BucketClusterRecord> decode_bucket_cluster(std::string_view value) {
  HANSA_TRY(auto record, json::decode<BucketClusterRecord>("cluster", value));
  if (record.id.empty() || record.secret.empty()) return json::damaged("cluster", "it lacks the id or the secret");
  return record;
}

}  // namespace hansa::catalog
