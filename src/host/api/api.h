// The HTTP API of a node: routing, authentication, authorization, error responses and the access log, combined into one
// Handler for http::listen().
//
// Each request is routed, counted against the rate limits, authenticated, checked against the permission that its route
// requires and the modes in which it runs, and passed to the route's handler. OPTIONS requests are not authenticated.
// The registry then checks permissions precisely, against the revision that it reads or commits.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/random.h"
#include "base/json.h"
#include "base/log.h"
#include "base/metrics/server_metrics.h"
#include "cluster/status/answers.h"
#include "host/api/admin/limits.h"
#include "host/api/answers.h"
#include "host/api/audience.h"
#include "host/api/body.h"
#include "host/api/external_url.h"
#include "host/api/route.h"
#include "net/http/server/rate_limiter.h"
#include "net/http/server/server.h"
#include "registry/auth/authenticator.h"
#include "registry/auth/refusal_limit.h"
#include "registry/registry.h"

namespace hansa::catalog {
class Catalog;
}

namespace hansa::api {

struct FirstLoop;

struct Options {
  // Value of Access-Control-Allow-Origin (http.allowOrigin). If empty, responses have no CORS header.
  std::string allow_origin;
  // Starts with '/', and is neither "/" nor below "/v2". Empty disables the metrics endpoint.
  std::string metrics_path = "/metrics";
  std::shared_ptr<const ExternalUrls> external_urls = std::make_shared<ExternalUrls>();  // Never null.
  std::string node = {};  // The member id that responses name. Empty on a single node.
  http::RateLimits rate_limits = {};
  std::chrono::seconds public_blob_lifetime = {};  // http.publicBlobLifetime. With zero, no blob is public.
};

// The referenced objects must outlive the handler and all requests. Callbacks may run on any executor's thread.
struct Services {
  registry::Registry& registry;
  auth::Authenticator& authenticator;
  metrics::ServerMetrics& metrics;
  Logger& log;
  io::Clock& clock;
  // Checks for /livez, /readyz and /startupz. An empty function counts as success.
  std::function<bool()> live;
  // Returns "" if the node is ready, and otherwise the end of a sentence that begins with "this node".
  std::function<std::string()> unready_reason;
  std::function<bool()> started;
  Options options;
  // Returns the answer of GET /v2/_hansa/cluster.
  std::function<io::Task<Result<answers::ClusterStatus>>()> cluster;
  Logger* audit = nullptr;                                              // The audit log (log.audit), or null.
  std::shared_ptr<BodyMemory> bodies = std::make_shared<BodyMemory>();  // Budget for request bodies.
  // Budget for response bodies. It is separate so that slow readers cannot block pushes.
  std::shared_ptr<BodyMemory> responses = std::make_shared<BodyMemory>();
  // Returns the current hydrateBlobOnRead of the repository's store. An empty function counts as false.
  std::function<bool(const oci::RepositoryName&)> hydrate_blobs = nullptr;
  // Optional. Returns the advice to append to the error for a full disk, with only what this caller may know.
  std::function<std::string(const auth::Access&)> space_advice = nullptr;
  std::shared_ptr<AdminLimits> admin_limits = std::make_shared<AdminLimits>();
  FirstLoop* first_loop = nullptr;            // Required for long operations and OperationInfo::first_loop.
  http::Pacer* pacer = nullptr;               // Null without http.limits.bandwidth.
  catalog::Catalog* catalog = nullptr;        // The source of the mode. Without it, every route runs.
  auth::RefusalLimit* audit_limit = nullptr;  // If null, the lines of refused changes have no limit.
  io::Random* random = nullptr;  // For the IDs of requests. If null, every process generates the same ones.
  std::function<Audience()> audience = nullptr;  // An empty function counts as Audience::anyone.
};

// Returns the handler for the network. It serves /livez, /readyz, /startupz, the metrics, and `routes` except those
// with Need::local. Example:
//   http::listen(loops, options, api::make_handler(services, api::distribution::routes()), log)
http::Handler make_handler(Services services, std::vector<Route> routes);

// Returns the handler for the admin socket. It serves all routes and treats every caller as the local operator, so
// never give it to another listener. It shares no limit and no budget with the network.
http::Handler make_local_handler(const Services& network, std::vector<Route> routes);

// Lists all routes of such a handler.
answers::RouteList describe_routes(const Options& options, const std::vector<Route>& routes);

}  // namespace hansa::api
