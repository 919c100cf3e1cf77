// StoredRestrictions finds the restrictions that apply to a repository in the records of namespaces, and keeps the
// compiled ones.
//
// The lookups fail with the errors of catalog::Snapshot, and with corrupt if the record cannot be compiled.
//
// Thread safety: all methods are thread-safe, and may block for a short read.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/lru.h"
#include "catalog/catalog.h"
#include "extensions/namespaces/restrictions.h"
#include "extensions/policy/current_settings.h"
#include "registry/auth/namespaces.h"
#include "registry/maintenance/options.h"

namespace hansa::namespaces {

// Bounds the cache of compiled restrictions. A namespace weighs 1, and each of its patterns 8. A compiled pattern
// usually needs a few KiB.
inline constexpr std::uint64_t max_compiled_weight = 200'000;

class StoredRestrictions final : public policy::NamespaceSettings {
 public:
  explicit StoredRestrictions(CompileRestrictions compile) : compile_(std::move(compile)) {}

  // Sets the catalog, which does not exist yet when retention is given this object. Until this call, the lookups fail
  // with unavailable.
  void attach(catalog::Catalog& catalog) { catalog_ = &catalog; }
  // Lets for_pull() use the table from which requests get their permissions. It must outlive all requests.
  void follow(const auth::Namespaces& directory) { directory_ = &directory; }

  Result<std::shared_ptr<const policy::Settings>> in_view(const oci::RepositoryName& repository) override;
  Result<std::shared_ptr<const policy::Settings>> for_pull(const oci::RepositoryName& repository) override;
  Result<maintenance::RepositoryRetention> retention_of(const oci::RepositoryName& repository);
  // Returns Restrictions::warnings of a namespace, or the reason why this node cannot read its restrictions.
  std::vector<std::string> warnings_of(const std::string& name);

 private:
  struct Compiled {
    std::shared_ptr<const Restrictions> restrictions;  // Null if there is no such namespace.
    catalog::Revision mod = 0;
    std::string table_version;  // Of a table that is no newer than the record, or empty.
  };
  Result<std::shared_ptr<const Compiled>> read(const std::string& name, std::string table_version);

  const CompileRestrictions compile_;
  std::atomic<catalog::Catalog*> catalog_ = nullptr;
  std::atomic<const auth::Namespaces*> directory_ = nullptr;
  LruCache<std::string, const Compiled> compiled_{{.weight = max_compiled_weight}};
};

}  // namespace hansa::namespaces
