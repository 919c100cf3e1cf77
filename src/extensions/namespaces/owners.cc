#include "extensions/namespaces/owners.h"

#include "extensions/accounts/stored.h"
#include "extensions/namespaces/records.h"

namespace hansa::namespaces {

Result<std::optional<history::Terms>> NamespaceOwners::terms_of(catalog::Snapshot& view, std::string_view group) const {
  HANSA_TRY(const auto record, catalog::find_record<Namespace>(view, keys::name_space(group)));
  if (!record) return std::optional<history::Terms>();
  HANSA_TRY(const auto pending, catalog::find_record<Pending>(view, keys::pending(group)));
  return std::optional(history::Terms{.keep_for = std::chrono::milliseconds(record->keep_content_ms),
                                      .quota = record->max_bytes(),
                                      .exempt_bytes = pending ? pending->exempt_bytes : 0});
}

Result<bool> NamespaceOwners::manages(catalog::Snapshot&, const auth::Access& who, std::string_view scope) const {
  return who.policy()->role_in(who.identity(), catalog::history_group_of(scope)) == auth::Role::owner;
}

}  // namespace hansa::namespaces
