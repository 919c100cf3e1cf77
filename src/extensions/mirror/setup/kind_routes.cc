#include "extensions/mirror/setup/kind_routes.h"

#include <functional>
#include <string>
#include <utility>

#include "extensions/mirror/kinds/explain.h"
#include "extensions/mirror/kinds/resolve_tags.h"
#include "extensions/mirror/kinds/set_kind.h"
#include "extensions/mirror/setup/commands.h"
#include "host/api/admin/route.h"
#include "host/api/api.h"
#include "registry/auth/audit.h"

namespace hansa::mirror::kinds {
namespace {

struct KindPorts {
  catalog::Catalog& catalog;
  const Mirror& mirror;
  const maintenance::Options& maintenance;
};

api::JsonAnswer get_explanation(KindPorts ports, api::AdminCall& call) {
  const auto name = call.query.required<oci::RepositoryName>("repository");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  const auto explain = [&](catalog::Snapshot& view) -> Result<Json> {
    HANSA_TRY(const catalog::NameState state, catalog::name_state(view, name));
    HANSA_TRY(const catalog::Mode mode, ports.catalog.mode().in(view));
    return json_of(explain_name(*ports.mirror.upstreams(), name, state, mode));
  };
  co_return co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, explain);
}

api::JsonAnswer get_caches(KindPorts ports, api::AdminCall& call) {
  const std::string after = call.query.word("last");
  HANSA_CO_RETURN_IF_ERROR(call.finish());
  const auto list = [&](catalog::Snapshot& view) { return list_caches(view, *ports.mirror.upstreams(), after); };
  HANSA_CO_TRY(const CachePage page, co_await ports.catalog.read(catalog::Freshness::current, io::Pool::query, list));
  co_return json_of(page);
}

Result<KindRequest> parse_kind_request(api::AdminCall& call) {
  RequestFields& body = call.body;
  auto pattern = oci::Glob::compile(body.required<std::string>("pattern"));
  const auto kind = body.required<std::string>("kind");
  KindRequest request{.pattern = {}, .kind = {}, .drop = body.flag("drop"), .confirmed = body.flag("confirm")};
  const Result<void> usable = pattern ? pattern->require_matchable() : Result<void>(pattern.error());
  if (!usable) body.refuse("pattern", usable.error().message);
  if (kind == "hosted") request.kind = RepositoryKind::hosted;
  if (kind == "cache") request.kind = RepositoryKind::cache;
  if (kind != kind_text(request.kind)) body.refuse("kind", "must be hosted, cache or free");
  if (request.drop && kind == "cache")
    body.refuse("drop", "needs the kind hosted or free; to empty a cache, make it free");
  HANSA_RETURN_IF_ERROR(call.finish());
  request.pattern = *std::move(pattern);
  return request;
}

// `author` says who acts. Each repository that changes gets an event of its own.
api::JsonAnswer stream_kind_changes(KindPorts ports, KindRequest request, auth::Audit audit, auth::AuditEvent author,
                                    api::Progress& progress) {
  const auto report = [&](const KindChange& change) {
    progress.add(json_of(change));
    if (!request.confirmed || !change.refusal.empty()) return;
    auth::AuditEvent event = author;
    event.object = change.name;
    event.detail = change.from + " to " + change.to + (request.drop ? ", without its content" : "");
    audit.record(event);
  };
  const auto upstreams = ports.mirror.upstreams();
  HANSA_CO_TRY(const ChangeTotals totals, co_await set_kinds(ports.catalog, *upstreams, request, report));
  co_return json_of(totals);
}

Result<api::LongOperation> prepare_kind_changes(KindPorts ports, api::AdminCall& call) {
  HANSA_TRY(KindRequest request, parse_kind_request(call));
  HANSA_TRY(const catalog::Mode mode, ports.catalog.mode().current());
  if (!request.changes_only_caches() && !catalog::modes::writable.contains(mode)) {
    return catalog::refusal_in(mode, catalog::modes::writable);
  }
  const auth::Identity& who = call.caller.login.identity;
  auth::AuditEvent author{
      .action = "repository_kind_changed", .user = who.user, .method = who.method, .client = call.credentials.address};
  return api::LongOperation(std::bind_front(stream_kind_changes, ports, std::move(request),
                                            auth::Audit(call.services.audit), std::move(author)));
}

api::JsonAnswer stream_resolutions(KindPorts ports, ResolveRequest request, api::Progress& progress) {
  const auto upstreams = ports.mirror.upstreams();
  const auto report = [&progress](const std::string& line) { progress.add(line); };
  HANSA_CO_TRY(const ChangeTotals totals, co_await resolve_tags(ports.catalog, *upstreams, request, report));
  co_return json_of(totals);
}

Result<api::LongOperation> prepare_resolutions(KindPorts ports, api::AdminCall& call) {
  RequestFields& body = call.body;
  const auto pattern = body.required<std::string>("pattern");
  const auto choice = body.required<std::string>("choice");
  const std::size_t colon = pattern.find(':');
  auto repositories = oci::Glob::compile(pattern.substr(0, colon));
  auto tags = oci::Glob::compile(colon == std::string::npos ? "*" : pattern.substr(colon + 1));
  const Result<void> usable = repositories ? repositories->require_matchable() : Result<void>(repositories.error());
  if (!usable || !tags) body.refuse("pattern", (usable ? tags.error() : usable.error()).message);
  if (choice != "upstream" && choice != "keep") body.refuse("choice", "must be upstream or keep");
  const bool confirmed = body.flag("confirm");
  HANSA_RETURN_IF_ERROR(call.finish());
  if (confirmed) call.audit(choice == "keep" ? "stale_tags_kept" : "stale_tags_followed", pattern);
  ResolveRequest request{.repositories = *std::move(repositories),
                         .tags = *std::move(tags),
                         .choice = choice == "keep" ? TagChoice::keep : TagChoice::upstream,
                         .confirmed = confirmed,
                         .is_immutable = ports.maintenance.is_immutable};
  return api::LongOperation(std::bind_front(stream_resolutions, ports, std::move(request)));
}

}  // namespace

void add_kind_routes(std::vector<api::Route>& routes, catalog::Catalog& catalog, const Mirror& mirror,
                     const maintenance::Options& maintenance) {
  const KindPorts ports{catalog, mirror, maintenance};
  routes.push_back(api::json_route({http::Method::get, api::kinds_path, api::Need::admin, catalog::modes::serving},
                                   std::bind_front(get_explanation, ports)));
  routes.push_back(api::json_route({http::Method::get, api::caches_path, api::Need::admin, catalog::modes::serving},
                                   std::bind_front(get_caches, ports)));
  routes.push_back(
      api::stream_route({http::Method::post, api::kinds_path, api::Need::full_admin, catalog::modes::serving},
                        std::bind_front(prepare_kind_changes, ports)));
  routes.push_back(
      api::stream_route({http::Method::post, api::stale_tags_path, api::Need::full_admin, catalog::modes::writable},
                        std::bind_front(prepare_resolutions, ports)));
}

}  // namespace hansa::mirror::kinds
