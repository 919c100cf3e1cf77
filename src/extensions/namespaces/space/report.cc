#include "extensions/namespaces/space/report.h"

#include <fmt/core.h>

#include <utility>

#include "catalog/query/history.h"
#include "catalog/query/usage.h"
#include "extensions/history/limits.h"
#include "extensions/namespaces/space/pinned_space.h"
#include "extensions/namespaces/space/warnings.h"
#include "extensions/policy/upload_quotas.h"

namespace hansa::namespaces {
namespace {

std::map<std::string, std::string> remedies_of(const registry::SpaceAccount& account) {
  std::map<std::string, std::string> remedies;
  for (const registry::SpacePart part : registry::all_space_parts) {
    if (account.bytes(part) > 0) remedies[registry::key_of(part)] = remedy_for(account, part);
  }
  return remedies;
}

}  // namespace

Result<SpaceLimits> SpaceReport::limits_of(catalog::Snapshot& view, const registry::SpaceAccount& account) const {
  LimitUse changes;
  HANSA_TRY(changes.used, catalog::History(view).kept_weight(account.name));
  if (sources_.history != nullptr) {
    changes.limit =
        sources_.history->settings().max_kept_changes * (account.name.empty() ? history::groups_at_kept_limit : 1);
  }
  // Settings that this node cannot compile count as no quota, so that an owner can still see the namespace.
  const auto name = oci::RepositoryName::parse(account.name);
  const auto settings =
      name ? sources_.settings.of(*name).value_or(policy::RepositorySettings()).of_namespace : nullptr;
  const std::uint64_t quota = settings ? settings->max_namespace_bytes : 0;
  if (quota == 0) return SpaceLimits{{{}, {}, {}, {}, changes}};
  return SpaceLimits{{{account.stored.images(), quota},
                      {policy::bytes_with_uploads(account), policy::upload_limit(quota)},
                      {account.stored.waiting, policy::waiting_limit(quota)},
                      {account.stored.kept, history::kept_bytes_limit(quota)},
                      changes}};
}

Result<LimitUse> SpaceReport::metadata(catalog::Snapshot& view) const {
  if (const auto etcd = sources_.etcd()) return *etcd;
  HANSA_TRY(const std::uint64_t bytes, catalog::Usage(view).database_bytes());
  return LimitUse{.used = bytes};
}

Result<answers::Space> SpaceReport::account_of(catalog::Snapshot& view, const std::string& name,
                                               const UploadsByNamespace& uploads) const {
  registry::SpaceAccount account{.name = name, .uploads = uploads.of(name)};
  HANSA_TRY(account.stored, catalog::Usage(view).space_of(name));
  HANSA_TRY(const catalog::NamespaceUsage usage, catalog::Usage(view).of(name));
  answers::Space shown{.name = name,
                       .total = account.total(),
                       .remedies = remedies_of(account),
                       .loading = !usage.complete,
                       .all_uploads = uploads.complete};
  for (const registry::SpacePart part : registry::all_space_parts)
    shown.bytes[registry::key_of(part)] = account.bytes(part);
  HANSA_TRY(const SpaceLimits limits, limits_of(view, account));
  for (std::size_t i = 0; i < limits.size(); ++i) {
    if (limits[i].limit != 0) shown.limits[space_limit_names[i]] = limits[i];
  }
  if (name.empty()) {
    HANSA_TRY(shown.metadata, metadata(view));
  }
  return shown;
}

Result<answers::SpaceOverview> SpaceReport::overview(catalog::Snapshot& view, const UploadsByNamespace& uploads) const {
  HANSA_TRY(answers::Space whole, account_of(view, "", uploads));
  answers::SpaceOverview shown{std::move(whole)};
  HANSA_TRY(const auto account, registry::read_account(view, "", uploads.of("")));
  shown.remedies = remedies_of(account);
  HANSA_TRY(const NearlyUsedQuotas quotas, find_nearly_used_quotas(view, sources_.settings));
  shown.warnings = quota_warnings(quotas, QuotaNames::shown);
  HANSA_TRY(auto largest, catalog::Usage(view).largest(max_listed_spaces + 1));
  shown.truncated = largest.size() > max_listed_spaces;
  if (largest.size() > max_listed_spaces) largest.pop_back();
  shown.namespaces.emplace();
  for (const catalog::NamedSpace& one : largest) {
    HANSA_TRY(answers::Space entry, account_of(view, one.name, uploads));
    shown.namespaces->push_back(std::move(entry));
  }
  return shown;
}

Result<void> check_space_role(const Request& request, auth::Role needed) {
  const std::string& name = request.name;
  if (name.empty() && request.caller.is_admin()) return {};
  const auth::Role role = request.caller.role_in(name);
  if (role == auth::Role::none || name.contains('/') || !oci::RepositoryName::parse(name))
    return no_such_namespace(name);
  if (role >= needed) return {};
  return make_error(ErrorCode::denied, Subject::request,
                    fmt::format("only a {} or an owner of the namespace may do this", to_string(needed)));
}

io::Task<Result<answers::SpaceOverview>> get_space(const Request& request) {
  HANSA_CO_RETURN_IF_ERROR(check_space_role(request, auth::Role::reader));
  const std::string& name = request.name;
  const SpaceReport& report = request.ports.space;
  const UploadsByNamespace uploads = co_await report.uploads().everywhere();
  // The account is needed most when the metadata store fails, so it then comes from the view as it is.
  const auto current = co_await request.ports.catalog.barrier();
  auto read = [&](catalog::Snapshot& view) -> Result<answers::SpaceOverview> {
    answers::SpaceOverview shown;
    if (name.empty()) {
      HANSA_TRY(shown, report.overview(view, uploads));
    } else {
      HANSA_TRY(static_cast<answers::Space&>(shown), report.account_of(view, name, uploads));
    }
    HANSA_TRY(shown.pulled_by_digest, measure_pinned(view, name, request.ports.maintenance, request.ports.pulls));
    return shown;
  };
  HANSA_CO_TRY(answers::SpaceOverview answer,
               co_await request.ports.catalog.read(catalog::Freshness::local, io::Pool::query, std::move(read)));
  // An administrator may also ask for a prefix that is not a namespace. If it stores nothing, it is probably misspelt.
  if (current && !name.empty() && answer.total == 0) {
    const auto known = co_await request.ports.directory.current(std::nullopt);
    if (known && (!known->table || known->table->find(name) == nullptr)) {
      co_return make_error(
          ErrorCode::not_found, Subject::request,
          "there is no namespace \"" + name + "\", and nothing is stored under that name; see `hansa space`");
    }
  }
  answer.stale = !current;
  co_return answer;
}

}  // namespace hansa::namespaces
