#include "host/node/bucket/cluster_record.h"

#include <optional>
#include <utility>

#include "base/crypto/mac.h"
#include "catalog/bucket/object.h"
#include "catalog/plan/stateless_plan.h"
#include "host/node/bucket/descriptor.h"

namespace hansa::node {
namespace {

constexpr std::size_t cluster_secret_bytes = 32;
constexpr std::size_t fingerprint_digits = 16;

Error other_cluster(const std::string& owner) {
  return make_error(ErrorCode::invalid, Subject::config,
                    "the metadata belongs to " + owner +
                        ", and not to the cluster in this bucket; correct cluster.metadata.etcd.prefix or "
                        "storage.storageDriver");
}

// Returns nullopt if the metadata is empty.
Result<std::optional<catalog::BucketClusterRecord>> read_cluster_record(catalog::Catalog& catalog,
                                                                        const std::string& id) {
  HANSA_TRY(auto view, catalog.snapshot());
  HANSA_TRY(const auto stored, view.get(catalog::bucket_cluster_key));
  if (stored == nullptr) {
    HANSA_TRY(const auto tick, view.tick());
    if (tick) return other_cluster("a cluster that stores its blobs on local disks");
    return std::optional<catalog::BucketClusterRecord>();
  }
  HANSA_TRY(auto record, catalog::decode_bucket_cluster(stored->value));
  if (record.id != id) return other_cluster("the cluster " + record.id);
  return std::optional(std::move(record));
}

}  // namespace

Result<bool> has_cluster_record(catalog::Catalog& catalog) {
  HANSA_TRY(auto view, catalog.snapshot());
  HANSA_TRY(const auto stored, view.get(catalog::bucket_cluster_key));
  return stored != nullptr;
}

io::Task<Result<bool>> has_content(const Ports& ports, std::string cluster) {
  for (const auto& [name, store] : ports.stores) {
    HANSA_CO_TRY(const bool found, co_await has_objects(*store, bucket::objects_prefix(cluster)));
    if (found) co_return true;
  }
  co_return false;
}

io::Task<Result<catalog::BucketClusterRecord>> open_cluster_record(const Ports& ports, catalog::Catalog& catalog,
                                                                   std::string id, io::Duration tick_length) {
  HANSA_CO_TRY(auto record, read_cluster_record(catalog, id));
  if (record) co_return *std::move(record);
  HANSA_CO_TRY(const bool used, co_await has_content(ports, id));
  if (!used) {
    catalog::BucketClusterRecord first;
    first.id = id;
    first.secret = ports.random.hex(cluster_secret_bytes);
    catalog::Planner plan = [first, tick_length](const catalog::Planning& planning) {
      return plan_bucket_bootstrap(planning, first, tick_length);
    };
    HANSA_CO_TRY(const auto done, co_await catalog.submit(std::move(plan)));
    if (done.changed) {
      ports.log.info("created a new registry", {{"path", ports.stores.at(std::string(default_store))->location("")}});
    }
  }
  // Another node may have created the catalog and received a push since the first read.
  HANSA_CO_CHECK(co_await catalog.barrier());
  HANSA_CO_TRY(record, read_cluster_record(catalog, id));
  if (record) co_return *std::move(record);
  const std::string advice = ports.commit_log == nullptr
                                 ? "Correct cluster.metadata.etcd, or restore the metadata from a backup"
                                 : "The commit log was restored to a state from before the first push; restore a "
                                   "backup into another rootdirectory";
  co_return make_error(ErrorCode::corrupt, "the metadata store is empty, but the bucket has content under " +
                                               bucket::objects_prefix(id) + ", which a new registry would delete. " +
                                               advice);
}

std::string cluster_secret(const catalog::BucketClusterRecord& record, const std::string& secret_file) {
  return crypto::hmac_sha256_hex(record.secret, "hansa cluster secret\n" + secret_file);
}

std::string secret_file_fingerprint(const catalog::BucketClusterRecord& record, const std::string& secret_file) {
  if (secret_file.empty()) return std::string(catalog::no_secret_file);
  return crypto::hmac_sha256_hex(cluster_secret(record, secret_file), "fingerprint").substr(0, fingerprint_digits);
}

}  // namespace hansa::node
