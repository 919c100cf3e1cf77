#include "extensions/mirror/setup/kind_routes.h"

#include <functional>
#include <string>
#include <utility>

#include "extensions/mirror/kinds/explain.h"
#include "extensions/mirror/kinds/resolve_tags.h"
#include "extensions/mirror/kinds/set_kind.h"
#include "extensions/mirror/setup/operations.h"
#include "host/api/admin/serve.h"
#include "host/api/api.h"
#include "registry/auth/audit.h"

namespace hansa::mirror::kinds {
namespace {

struct KindPorts {
  catalog::Catalog& catalog;
  const Mirror& mirror;
  const maintenance::Options& maintenance;
};

using KindWork = api::LongWork<answers::KindChangeTotals>;

api::Reply<answers::KindExplanation> get_explanation(KindPorts ports, api::AdminCall&,
                                                     requests::KindExplanation request) {
  const auto explain = [&](catalog::Snapshot& view) -> Result<answers::KindExplanation> {
    HANSA_TRY(const catalog::NameState state, catalog::name_state(view, request.repository));
    HANSA_TRY(const catalog::Mode mode, ports.catalog.mode().in(view));
    return explain_name(*ports.mirror.upstreams(), request.repository, state, mode);
  };
  co_return co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, explain);
}

api::Reply<answers::CachePage> get_caches(KindPorts ports, api::AdminCall&, requests::CachePage page) {
  const auto list = [&](catalog::Snapshot& view) { return list_caches(view, *ports.mirror.upstreams(), page.last); };
  co_return co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, list);
}

Result<oci::Glob> repository_pattern(std::string_view text) {
  auto pattern = oci::Glob::compile(text);
  const Result<void> usable = pattern ? pattern->require_matchable() : Result<void>(pattern.error());
  if (!usable) return invalid_field("pattern", usable.error().message);
  return pattern;
}

Result<KindRequest> parse_kind_request(const requests::KindChanges& sent) {
  KindRequest request{.pattern = {}, .kind = {}, .drop = sent.drop, .confirmed = sent.confirm};
  HANSA_TRY(request.pattern, repository_pattern(sent.pattern));
  if (sent.kind == "hosted") request.kind = RepositoryKind::hosted;
  if (sent.kind == "cache") request.kind = RepositoryKind::cache;
  if (sent.drop && sent.kind == "cache") {
    return invalid_field("drop", "needs the kind hosted or free; to empty a cache, make it free");
  }
  return request;
}

// `author` says who acts. Each repository that changes gets an event of its own.
api::Reply<answers::KindChangeTotals> stream_kind_changes(KindPorts ports, KindRequest request, auth::Audit audit,
                                                          auth::AuditEvent author, api::Progress& progress) {
  const auto report = [&](const answers::KindChange& change) {
    progress.add(json_of(change));
    if (!request.confirmed || !change.refusal.empty()) return;
    auth::AuditEvent event = author;
    event.object = change.name;
    event.detail = change.from + " to " + change.to + (request.drop ? ", without its content" : "");
    audit.record(event);
  };
  const auto upstreams = ports.mirror.upstreams();
  co_return co_await set_kinds(ports.catalog, *upstreams, request, report);
}

Result<KindWork> prepare_kind_changes(KindPorts ports, api::AdminCall& call, const requests::KindChanges& sent) {
  HANSA_TRY(KindRequest request, parse_kind_request(sent));
  HANSA_TRY(const catalog::Mode mode, ports.catalog.mode().current());
  if (!request.changes_only_caches() && !catalog::modes::writable.contains(mode)) {
    return catalog::refusal_in(mode, catalog::modes::writable);
  }
  const auth::Identity& who = call.caller.login.identity;
  auth::AuditEvent author{
      .action = "repository_kind_changed", .user = who.user, .method = who.method, .client = call.credentials.address};
  return KindWork(std::bind_front(stream_kind_changes, ports, std::move(request), auth::Audit(call.services.audit),
                                  std::move(author)));
}

api::Reply<answers::KindChangeTotals> stream_resolutions(KindPorts ports, ResolveRequest request,
                                                         api::Progress& progress) {
  const auto upstreams = ports.mirror.upstreams();
  const auto report = [&progress](const std::string& line) { progress.add(line); };
  co_return co_await resolve_tags(ports.catalog, *upstreams, request, report);
}

Result<KindWork> prepare_resolutions(KindPorts ports, api::AdminCall& call, const requests::StaleTagResolution& sent) {
  const std::size_t colon = sent.pattern.find(':');
  HANSA_TRY(oci::Glob repositories, repository_pattern(sent.pattern.substr(0, colon)));
  auto tags = oci::Glob::compile(colon == std::string::npos ? "*" : sent.pattern.substr(colon + 1));
  if (!tags) return invalid_field("pattern", tags.error().message);
  const bool keeps = sent.choice == "keep";
  if (sent.confirm) call.audit(keeps ? "stale_tags_kept" : "stale_tags_followed", sent.pattern);
  ResolveRequest request{.repositories = std::move(repositories),
                         .tags = *std::move(tags),
                         .choice = keeps ? TagChoice::keep : TagChoice::upstream,
                         .confirmed = sent.confirm,
                         .is_immutable = ports.maintenance.is_immutable};
  return KindWork(std::bind_front(stream_resolutions, ports, std::move(request)));
}

}  // namespace

void add_kind_routes(std::vector<api::Route>& routes, catalog::Catalog& catalog, const Mirror& mirror,
                     const maintenance::Options& maintenance) {
  const KindPorts ports{catalog, mirror, maintenance};
  routes.push_back(api::serve(operations::explain_repository_kind, std::bind_front(get_explanation, ports)));
  routes.push_back(api::serve(operations::list_caches, std::bind_front(get_caches, ports)));
  routes.push_back(api::serve(operations::set_repository_kinds, std::bind_front(prepare_kind_changes, ports)));
  routes.push_back(api::serve(operations::resolve_stale_tags, std::bind_front(prepare_resolutions, ports)));
}

}  // namespace hansa::mirror::kinds
