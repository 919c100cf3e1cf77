// Connects the metadata with the bucket when a stateless node starts (catalog/records/bucket_cluster_record.h).
#pragma once

#include <string>

#include "catalog/catalog.h"
#include "catalog/records/bucket_cluster_record.h"
#include "host/node/node.h"

namespace hansa::node {

// Returns true if the view shows that the cluster has been bootstrapped.
Result<bool> has_cluster_record(catalog::Catalog& catalog);

// Returns true if any store has content of the cluster.
io::Task<Result<bool>> has_content(const Ports& ports, std::string cluster);

// Returns the record of the cluster `id`, and creates the catalog if the metadata is empty. Fails with
// ErrorCode::invalid if the metadata is that of another cluster, and with corrupt if it is empty although a store has
// content, which garbage collection would then delete.
io::Task<Result<catalog::BucketClusterRecord>> open_cluster_record(const Ports& ports, catalog::Catalog& catalog,
                                                                   std::string id, io::Duration tick_length);

// Returns the secret from which all keys are derived. `secret_file` is the content of that file, or empty.
std::string cluster_secret(const catalog::BucketClusterRecord& record, const std::string& secret_file);
// Returns the value of catalog::secret_file_rule, which does not reveal the secret.
std::string secret_file_fingerprint(const catalog::BucketClusterRecord& record, const std::string& secret_file);

}  // namespace hansa::node
