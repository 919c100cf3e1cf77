#include "catalog/query/repository_kind.h"

#include "catalog/query/usage.h"
#include "catalog/records/key_names.h"

namespace hansa::catalog {

Result<Stored<KindRecord>> kind_record(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto row, view.get(keys::repository_kind(name)));
  if (row == nullptr) return Stored<KindRecord>{};
  return Stored<KindRecord>{decode<KindRecord>(row->value).value_or(KindRecord{}), row->create, row->mod};
}

Result<bool> is_cache(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto stored, kind_record(view, name));
  return stored.record.kind == RepositoryKind::cache;
}

std::string namespace_key_of(const oci::RepositoryName& name) {
  return std::string(key_name::name_space).append(namespace_of(name.text()));
}

Result<NameState> name_state(Snapshot& view, const oci::RepositoryName& name) {
  NameState state;
  HANSA_TRY(const Revision name_space, view.mod_of(namespace_key_of(name)));
  state.in_namespace = name_space != 0;
  HANSA_TRY(auto stored, kind_record(view, name));
  if (stored.mod == 0) {
    HANSA_TRY(const auto content, view.repository_state(name));
    if (content && content->manifests > 0) state.kind = RepositoryKind::hosted;
    return state;
  }
  state.kind = stored.record.kind;
  state.upstream = std::move(stored.record.upstream);
  state.is_dropped = stored.record.dropping || (stored.record.by_wildcard && state.in_namespace);
  return state;
}

Result<std::vector<NamedKind>> list_kinds(Snapshot& view, const std::string& prefix, const std::string& after,
                                          std::size_t limit) {
  const std::string all = key_name::repository_kind;
  HANSA_TRY(const auto rows, view.range(all + prefix, after.empty() ? after : all + after, limit));
  std::vector<NamedKind> kinds;
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(auto name, oci::RepositoryName::parse(row.key.substr(all.size())));
    kinds.push_back({std::move(name), decode<KindRecord>(row.value).value_or(KindRecord{}).kind});
  }
  return kinds;
}

}  // namespace hansa::catalog
