#include "registry/maintenance/storage/bucket_ports.h"

#include <utility>
#include <vector>

#include "base/oci/manifest.h"

namespace hansa::maintenance {

io::Task<Result<std::string>> read_manifest_object(catalog::Catalog& catalog, const BucketPorts& buckets,
                                                   oci::Digest digest) {
  HANSA_CO_TRY(auto entries, catalog.read(catalog::objects_of, digest));
  Error failure = make_error(ErrorCode::corrupt, Subject::manifest, "no store has an intact copy of " + digest.text());
  for (const catalog::ObjectEntry& entry : entries) {
    const auto store = buckets.stores.find(entry.store);
    if (store == buckets.stores.end()) continue;
    auto body = co_await object_store::read_object(*store->second, entry.record.object.key, oci::max_manifest_size);
    if (body && oci::Digest::compute(digest.algorithm(), as_bytes(*body)) == digest) co_return body;
    if (!body) failure = std::move(body).error();
  }
  co_return failure;
}

}  // namespace hansa::maintenance
