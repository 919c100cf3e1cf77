#include "catalog/query/usage.h"

#include <algorithm>
#include <set>
#include <utility>

#include "catalog/view/interning.h"
#include "catalog/view/usage_counter.h"

namespace hansa::catalog {

Result<NamespaceUsage> Usage::of(std::string_view name) {
  HANSA_TRY(auto find, view_.read_->connection().prepare("SELECT bytes, unloaded FROM catalog_usage WHERE name=?1"));
  HANSA_TRY(const bool found, find.bind(1, name).step());
  if (!found) return NamespaceUsage{};
  return NamespaceUsage{.bytes = unsigned_of(find.column_int(0)), .complete = find.column_int(1) == 0};
}

Result<std::uint64_t> Usage::kept_by(std::string_view name) {
  HANSA_TRY(const NamespaceUsage kept, of(kept_usage_name(name)));
  return kept.bytes;
}

Result<bool> Usage::counts(std::string_view name, const oci::Digest& digest, std::uint64_t size) {
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  if (id == 0) return false;
  HANSA_TRY(auto find,
            view_.read_->connection().prepare("SELECT 1 FROM catalog_usage u CROSS JOIN catalog_usage_blob b "
                                              "ON b.digest=?2 AND b.usage=u.id AND b.size=?3 WHERE u.name=?1"));
  return find.bind(1, name).bind(2, id).bind(3, signed_of(size)).step();
}

Result<std::uint64_t> Usage::added_by(std::string_view name, const oci::Digest& digest, const oci::Manifest& manifest,
                                      Content* assumed) {
  Content sizes = {{digest, manifest.size}};
  for (const ReferenceItem& item : references_of(manifest)) {
    sizes.emplace(item.descriptor.digest, std::min(item.descriptor.size, max_counted_size));
  }
  std::uint64_t added = 0;
  for (const auto& [blob, size] : sizes) {
    HANSA_TRY(const bool counted, counts(name, blob, size));
    if (!counted && (assumed == nullptr || assumed->emplace(blob, size).second)) added += size;
  }
  return added;
}

}  // namespace hansa::catalog
