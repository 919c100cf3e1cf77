#include "catalog/records/kind_record.h"

#include "catalog/records/key_names.h"
#include "catalog/records/record_json.h"

namespace hansa::catalog {

std::string keys::repository_kind(const oci::RepositoryName& name) {
  return key_name::repository_kind + name.text();
}

void for_fields(Is<KindRecord> auto& record, auto field) {
  bool is_cache = record.kind == RepositoryKind::cache;
  field.sparse("cache", is_cache);
  if constexpr (field.reads) record.kind = is_cache ? RepositoryKind::cache : RepositoryKind::hosted;
  field.sparse("converted", record.converted);
  field.sparse("from", record.upstream);
  field.sparse("wildcard", record.by_wildcard);
  field.sparse("dropping", record.dropping);
}

constinit const Codec<KindRecord> KindRecord::codec = json::codec<KindRecord>("repository kind");

}  // namespace hansa::catalog
