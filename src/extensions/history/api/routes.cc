#include "extensions/history/api/routes.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <utility>

#include "base/strings.h"
#include "extensions/accounts/records.h"
#include "extensions/history/api/operations.h"
#include "extensions/history/lists.h"
#include "extensions/history/purge.h"
#include "host/api/admin/serve.h"
#include "host/api/admin/step_access.h"

namespace hansa::history {
namespace {

Result<std::set<std::string>> cache_sites(catalog::Snapshot& view) {
  std::set<std::string> sites;
  const auto add = [&sites](const meta::KeyValue&, accounts::CacheCredentialRecord record) -> Result<void> {
    sites.insert(std::move(record.site));
    return {};
  };
  HANSA_RETURN_IF_ERROR(
      catalog::for_each_record<accounts::CacheCredentialRecord>(view, accounts::keys::cache_credential_prefix, add));
  return sites;
}

Caller caller_of(const api::Call& call) {
  return {.access = call.access, .admin = call.caller.privileges.admin};
}

// Only a caller who sees the history may use a short digest, because the errors reveal which digests it has.
io::Task<Result<oci::Digest>> whole_digest(const Manager& manager, const Caller& caller,
                                           const oci::RepositoryName& name, const oci::ShortDigest& digest) {
  if (digest.is_whole()) co_return digest.first();
  HANSA_CO_RETURN_IF_ERROR(require_history(caller, name));
  co_return co_await manager.catalog().read(catalog::Freshness::current, io::Pool::query, [&](catalog::Snapshot& view) {
    return catalog::History(view).expand_digest(name, digest, catalog::DigestScope::recorded);
  });
}

api::Reply<answers::ActivityPage> get_activity(const Manager& manager, api::AdminCall& call,
                                               requests::ActivityPage page) {
  HANSA_CO_TRY(const auto since, parse_instant("since", page.since));
  HANSA_CO_TRY(const auto until, parse_instant("until", page.until));
  const auto text_of = [](const auto& name) { return name ? name->text() : std::string(); };
  ActivityQuery query{.filter = {}, .limit = page.size};
  catalog::ActivityFilter& filter = query.filter;
  filter.repository = text_of(page.repository);
  filter.name_space = text_of(page.name_space);
  filter.tag = text_of(page.tag);
  filter.digest = text_of(page.digest);
  filter.user = page.user;
  filter.action = page.action;
  filter.first_key = catalog::activity_key_at(since.value_or(0));
  filter.before_key = catalog::activity_key_at(until.value_or(latest_request_ms) + 1);
  if (!page.last.empty()) {
    filter.before_key = std::min(filter.before_key, std::string(catalog::activity_prefix) + page.last);
  }
  co_return co_await list_activity(manager, caller_of(call), std::move(query));
}

api::Reply<answers::UntaggedPage> get_untagged(const Manager& manager, api::AdminCall& call,
                                               requests::UntaggedPage page) {
  UntaggedQuery query{.repository = page.repository,
                      .before = strings::parse_number<std::int64_t>(page.last).value_or(0),
                      .limit = page.size};
  if (!page.last.empty() && query.before <= 0) {
    co_return invalid_field("last", "must be the \"next\" of the previous answer");
  }
  co_return co_await list_untagged(manager, caller_of(call), std::move(query));
}

api::Reply<answers::RestorePage> post_restore(const Manager& manager, Restorer::Ports ports, api::AdminCall& call,
                                              requests::HistoryRestore sent) {
  HANSA_CO_TRY(RestoreRequest request, checked(sent));
  Caller caller = caller_of(call);
  caller.access_for = api::StepAccess(call);
  if (sent.short_digest) {
    HANSA_CO_TRY(request.digest, co_await whole_digest(manager, caller, *request.repository, *sent.short_digest));
  }
  Restorer restorer(ports, manager, caller, request);
  co_return co_await restorer.run();
}

api::Reply<answers::Purge> post_purge(const Manager& manager, api::AdminCall& call, requests::HistoryPurge sent) {
  HANSA_CO_TRY(PurgeRequest request, checked(sent));
  const Caller caller = caller_of(call);
  if (sent.short_digest) {
    HANSA_CO_TRY(request.digest, co_await whole_digest(manager, caller, request.repository, *sent.short_digest));
  }
  HANSA_CO_TRY(answers::Purge answer, co_await purge(manager, caller, request));
  HANSA_CO_TRY(const auto caches,
               co_await manager.catalog().read(catalog::Freshness::local, io::Pool::query, cache_sites));
  answer.caches.assign(caches.begin(), caches.end());
  co_return answer;
}

}  // namespace

std::vector<api::Route> routes(const Manager& manager, Restorer::Ports ports) {
  return {api::serve(operations::list_activity, std::bind_front(get_activity, std::cref(manager))),
          api::serve(operations::list_untagged, std::bind_front(get_untagged, std::cref(manager))),
          api::serve(operations::restore_tags, std::bind_front(post_restore, std::cref(manager), ports)),
          api::serve(operations::purge_history, std::bind_front(post_purge, std::cref(manager)))};
}

}  // namespace hansa::history
