#include "catalog/records/bucket_cluster_record.h"

#include "catalog/records/record_json.h"

namespace hansa::catalog {

std::string encode(const BucketClusterRecord& record) {
  json::Json out = json::begin(record);
  out["id"] = record.id;
  out["secret"] = record.secret;
  return json::text_of(out);
}

Result<BucketClusterRecord> decode_bucket_cluster(std::string_view value) {
  const auto read = [](json::Fields& fields, BucketClusterRecord& record) -> Result<void> {
    fields.take("id", record.id);
    fields.take("secret", record.secret);
    if (record.id.empty() || record.secret.empty()) return json::damaged("cluster", "it lacks the id or the secret");
    return {};
  };
  return json::decoded<BucketClusterRecord>("cluster", value, read);
}

}  // namespace hansa::catalog
