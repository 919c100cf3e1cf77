// The HTTP face of a node: routes, authentication, authorization, errors, access log. One Handler for http::listen().
//
// Order for each request: route, (OPTIONS: answer at once), authentication, coarse authorization by the route's need,
// handler. The registry checks rights once more, exactly, against the revision that it reads or commits.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "api/body_memory.h"
#include "api/route.h"
#include "auth/authenticator.h"
#include "base/log.h"
#include "http/server/server.h"
#include "io/clock.h"
#include "metrics/server_metrics.h"
#include "registry/registry.h"

namespace hansa::api {

struct Options {
  // Access-Control-Allow-Origin (http.allowOrigin); empty: "*" for reading, and no page of another origin may change
  // anything.
  std::string allow_origin;
  // Where the metrics are served: begins with '/', not "/" and not below "/v2". Empty: nowhere.
  std::string metrics_path = "/metrics";
  // http(s)://host[:port], without a path: where clients reach this server (http.externalUrl). Empty: as they say.
  std::string external_url = {};
};

// All that is named outlives the handler and every request; callbacks may be called on any executor's thread.
struct Services {
  registry::Registry& registry;
  auth::Authenticator& authenticator;
  metrics::ServerMetrics& metrics;
  Logger& log;
  io::Clock& clock;
  // For /livez, /readyz and /startupz; empty: always true.
  std::function<bool()> live;
  std::function<bool()> ready;
  std::function<bool()> started;
  Options options;
  // GET /v2/_hansa/cluster: the members as JSON (cluster/status/status.h).
  std::function<io::Task<Result<std::string>>()> cluster;
  Logger* audit = nullptr;  // a line per successful change (log.audit); null: none is kept
  std::shared_ptr<BodyMemory> bodies = std::make_shared<BodyMemory>();   // of requests
  std::shared_ptr<BodyMemory> answers = std::make_shared<BodyMemory>();  // so that who reads keeps nobody from pushing
};

// The handler for these routes and those of every server: /livez, /readyz, /startupz and the metrics.
//   http::listen(loops, options, api::make_handler(services, api::distribution::routes()), log)
http::Handler make_handler(Services services, std::vector<Route> routes);

}  // namespace hansa::api
