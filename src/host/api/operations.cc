#include "host/api/operations.h"

#include <functional>
#include <utility>

#include "host/api/admin/serve.h"
#include "host/api/api.h"
#include "host/api/body.h"
#include "host/api/mode_check.h"
#include "host/api/spec_error.h"
#include "host/api/token.h"

namespace hansa::api {
namespace {

Result<http::Response> health(bool good, std::string_view what) {
  http::Response response;
  response.headers.add("Content-Type", "text/plain; charset=utf-8");
  if (!good) {
    response.status = 503;
    response.headers.add("Retry-After", std::string(retry_after_seconds));
    response.body = "not " + std::string(what) + "\n";
  } else {
    response.body = std::string("ok");
  }
  return response;
}

io::Task<Result<http::Response>> ready(Call& call) {
  const std::string reason = call.services.unready_reason ? call.services.unready_reason() : std::string();
  HANSA_CO_TRY(http::Response response, health(reason.empty(), "ready: this node " + reason));
  // HAProxy lets running requests finish only if a health check fails with 404 (`http-check disable-on-404`).
  if (response.status == 503 && call.request.query.get(json_name(&requests::ReadinessCheck::unready)) == "404") {
    response.status = 404;
  }
  co_return response;
}

io::Task<Result<http::Response>> started(Call& call) {
  co_return health(!call.services.started || call.services.started(), "started yet");
}

// Omits the series that name a repository or a namespace for which `is_hidden` is true.
std::string without_series(std::string_view text, const std::function<bool(const oci::RepositoryName&)>& is_hidden) {
  std::string kept;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1);
    text.remove_prefix(line.size());
    const std::string_view label = line.starts_with("hansa_namespace_") ? "hansa_namespace=\"" : "repo=\"";
    if (const std::size_t at = line.find(label); at != std::string_view::npos) {
      const std::string_view value = line.substr(at + label.size());
      const auto name = oci::RepositoryName::parse(value.substr(0, value.find('"')));
      if (name && is_hidden(*name)) continue;
    }
    kept += line;
  }
  return kept;
}

io::Task<Result<http::Response>> scrape(Call& call) {
  http::Response response;
  response.headers.add("Content-Type", std::string(metrics::text_format));
  std::string text = call.services.metrics.render();
  if (caller_may_be_revoked(call)) {
    text = without_series(text, [](const oci::RepositoryName&) { return true; });
  } else if (!call.caller.privileges.trusted_with_names) {
    // Without accessControl every user may read the metrics, but not the names in a private namespace.
    text = without_series(text, [&who = call.access](const oci::RepositoryName& name) {
      return who.policy()->has_namespace(auth::namespace_of(name)) && !who.may(auth::Action::read, name);
    });
  }
  response.body = std::move(text);
  co_return response;
}

// Removes the texts of a cluster status that may name a repository.
void remove_private_texts(answers::ClusterStatus& status) {
  status.retention_waits.clear();
  status.stale_tags.clear();
  for (answers::Job& job : status.jobs) {
    if (job.last_result && !job.last_result->error.empty())
      job.last_result->error = "an administrator can see the reason";
  }
}

Reply<answers::ClusterStatus> members(AdminCall& call) {
  if (!call.services.cluster) {
    co_return make_error(ErrorCode::not_found, Subject::request, "this server does not provide a cluster status");
  }
  HANSA_CO_TRY(answers::ClusterStatus status, co_await call.services.cluster());
  if (!may_see_errors(call)) remove_private_texts(status);
  co_return status;
}

// Bypasses the adapter of the admin routes, so that a monitor never waits for a turn.
Route monitoring_route(const OperationInfo& operation, std::string path, RouteHandler handler) {
  return {.method = operation.method,
          .pattern = std::move(path),
          .need = operation.need,
          .modes = operation.modes,
          .caching = Caching::never,
          .handler = std::move(handler),
          .logged = operation.logged};
}

Route probe_route(const OperationInfo& operation, RouteHandler handler) {
  Route route = monitoring_route(operation, operation.path, std::move(handler));
  route.rate_limited = false;
  return route;
}

}  // namespace

io::Task<Result<http::Response>> check_liveness(Call& call) {
  co_return health(!call.services.live || call.services.live(), "live");
}

std::vector<Route> operation_routes(const std::string& metrics_path) {
  std::vector<Route> routes = {
      probe_route(operations::check_live, check_liveness),
      probe_route(operations::check_ready, ready),
      probe_route(operations::check_started, started),
      serve(operations::cluster_status, members),
      token_route(token_path),
      token_route(guessed_token_path),
  };
  if (!metrics_path.empty()) routes.push_back(monitoring_route(operations::scrape_metrics, metrics_path, scrape));
  return routes;
}

bool may_see_errors(const Call& call) {
  return call.caller.privileges.admin || call.access.policy()->reads_everything(call.access.identity());
}

}  // namespace hansa::api
