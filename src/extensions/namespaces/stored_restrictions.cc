#include "extensions/namespaces/stored_restrictions.h"

#include "extensions/accounts/stored.h"
#include "extensions/namespaces/records.h"

namespace hansa::namespaces {

Result<std::shared_ptr<const StoredRestrictions::Compiled>> StoredRestrictions::read(const std::string& name,
                                                                                     std::string table_version) {
  constexpr std::uint64_t pattern_weight = 8;
  catalog::Catalog* const catalog = catalog_;
  if (catalog == nullptr) return make_error(ErrorCode::unavailable, "the node is starting");
  const std::string key = keys::name_space(name);
  return catalog->read([&](catalog::Snapshot& view) -> Result<std::shared_ptr<const StoredRestrictions::Compiled>> {
    Compiled next{.restrictions = nullptr, .mod = 0, .table_version = std::move(table_version)};
    HANSA_TRY(next.mod, view.mod_of(key));
    if (next.mod == 0) return std::make_shared<const Compiled>(std::move(next));
    if (auto known = compiled_.find(name); known != nullptr && known->mod == next.mod) {
      if (next.table_version.empty()) return known;
      next.restrictions = known->restrictions;
    } else {
      HANSA_TRY(const auto stored, catalog::find_record<Namespace>(view, key));
      const Namespace record = stored.value_or(Namespace{});
      auto compiled = compile_(name, restrictions_document(record.quota, record.retention, record.rules));
      if (!compiled) {
        return make_error(ErrorCode::corrupt, Subject::repository,
                          "this node cannot apply the settings of namespace " + name + " (" + compiled.error().message +
                              "); upgrade it, or ask an owner to change them");
      }
      next.restrictions = std::make_shared<const Restrictions>(*std::move(compiled));
    }
    auto shared = std::make_shared<const Compiled>(std::move(next));
    compiled_.put(name, shared, 1 + pattern_weight * shared->restrictions->patterns);
    return shared;
  });
}

Result<std::shared_ptr<const policy::Settings>> StoredRestrictions::in_view(const oci::RepositoryName& repository) {
  if (const auth::Namespaces* const directory = directory_; directory != nullptr && directory->are_unused())
    return nullptr;
  HANSA_TRY(const auto found, read(std::string(auth::namespace_of(repository)), ""));
  return found->restrictions ? found->restrictions->policy : nullptr;
}

Result<std::shared_ptr<const policy::Settings>> StoredRestrictions::for_pull(const oci::RepositoryName& repository) {
  const auth::Namespaces* const directory = directory_;
  if (directory == nullptr) return in_view(repository);
  const auth::TablePtr table = directory->known();
  const auth::NamespaceRules* const rules = table ? table->find(auth::namespace_of(repository)) : nullptr;
  if (rules == nullptr || !rules->may_restrict()) return nullptr;
  const std::string name(auth::namespace_of(repository));
  auto found = compiled_.find(name);
  if (found == nullptr || found->table_version != table->version()) {
    HANSA_TRY(found, read(name, table->version()));
  }
  return found->restrictions ? found->restrictions->policy : nullptr;
}

Result<maintenance::RepositoryRetention> StoredRestrictions::retention_of(const oci::RepositoryName& repository) {
  const std::string name(auth::namespace_of(repository));
  HANSA_TRY(const auto found, read(name, ""));
  maintenance::RepositoryRetention retention{.policy = nullptr, .key = keys::name_space(name), .mod = found->mod};
  if (found->restrictions)
    retention.policy = {found->restrictions, found->restrictions->retention.policy_of(repository)};
  return retention;
}

std::vector<std::string> StoredRestrictions::warnings_of(const std::string& name) {
  const auto found = read(name, "");
  if (!found) return {found.error().message};
  return (*found)->restrictions ? (*found)->restrictions->warnings : std::vector<std::string>();
}

}  // namespace hansa::namespaces
