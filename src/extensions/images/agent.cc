#include "extensions/images/agent.h"

#include <utility>

#include "catalog/query/history.h"
#include "registry/permissions.h"

namespace hansa::images {

io::Task<Result<auth::Access>> reader_of(const Agent& agent, const oci::RepositoryName& name, std::string reference) {
  HANSA_CO_TRY(auth::Access who, co_await agent.access_for("GET", std::move(reference)));
  HANSA_CO_RETURN_IF_ERROR(registry::require(who, auth::Action::read, name));
  co_return who;
}

io::Task<Result<oci::Reference>> whole_reference(const Agent& agent, const oci::RepositoryName& name,
                                                 std::string text) {
  if (auto whole = oci::parse_reference(text); whole || !text.contains(':')) co_return whole;
  HANSA_CO_TRY(const auto digits, oci::ShortDigest::parse(text));
  HANSA_CO_RETURN_IF_ERROR(co_await reader_of(agent, name, ""));
  auto expand = [&](catalog::Snapshot& view) {
    return catalog::History(view).expand_digest(name, digits, catalog::DigestScope::pullable);
  };
  HANSA_CO_TRY(const oci::Digest digest,
               co_await agent.catalog.read(catalog::Freshness::current, io::Pool::query, std::move(expand)));
  co_return oci::Reference(digest);
}

Result<void> ask_rules(catalog::Snapshot& view, const registry::Amendment& rules) {
  catalog::Plan plan;
  plan.commit.emplace();
  return rules ? rules({.view = view, .operation = {}}, plan) : Result<void>();
}

}  // namespace hansa::images
