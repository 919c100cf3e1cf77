#include "host/api/api.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/json.h"
#include "base/oci/clients.h"
#include "host/api/access_log.h"
#include "host/api/caller.h"
#include "host/api/canonical_path.h"
#include "host/api/cors.h"
#include "host/api/credentials.h"
#include "host/api/external_url.h"
#include "host/api/mirrored_name.h"
#include "host/api/mode_check.h"
#include "host/api/operations.h"
#include "host/api/request_kind.h"
#include "host/api/spec_error.h"
#include "net/http/protocol/request_id.h"
#include "net/http/protocol/text.h"
#include "net/http/server/client_network.h"
#include "registry/auth/access.h"
#include "registry/auth/audit.h"
#include "registry/auth/local_operator.h"
#include "registry/auth/own_tokens.h"
#include "registry/hooks.h"

namespace hansa::api {
namespace {

// Connects requests to the conditions of the access policy (registry/auth/conditions.h).

// Returns the facts of a request that matched a route.
auth::RequestFacts request_facts(const http::Request& request, const RouteTable::Match& match, io::WallTime now,
                                 Logger& log) {
  auth::RequestFacts facts{.time = now,
                           .method = std::string(http::to_string(request.method)),
                           .user_agent = std::string(request.headers.get("User-Agent").value_or("")),
                           .peer_address = request.connection.client,
                           .tls_version = std::string(request.connection.tls_version),
                           .log = &log};
  for (const std::string_view field : request.headers.all("X-Forwarded-For")) {
    for (const std::string_view address : http::split_list(field)) facts.forwarded_for.emplace_back(address);
  }
  if (request.relay) {
    auth::RequestFacts relay = facts;
    facts.peer_address = request.relay->claimed_client;
    relay.forwarded_for = request.relay->forwarded_for;
    relay.tls_version = request.relay->tls_version;
    facts.relay = std::make_shared<const auth::RequestFacts>(std::move(relay));
  }
  const bool pushes = match.route->need == Need::push;
  if (!match.route->pattern.ends_with("{reference}")) {
    if (pushes) facts.mounted_digest = request.query.get("mount").value_or("");
    return facts;
  }
  auto& references = facts.references;
  references.push_back(match.parameter);
  if (!pushes) return facts;
  for (const std::string_view value : request.query.all("tag")) {
    for (const std::string_view tag : http::split_list(value)) {
      // The handler rejects a push with more tags than these.
      if (references.size() > registry::max_tags_per_push + 1) return facts;
      if (std::ranges::find(references, tag) == references.end()) references.emplace_back(tag);
    }
  }
  return facts;
}

// Returns the message of the condition that refused a call, or an empty string if there is none.
std::string denial_reason(const Call& call, Need need) {
  const auto message = [&call](auth::Action action) {
    return call.access.policy()->denial_message(call.access.identity(), action, repository_to_check(call));
  };
  switch (need) {
    case Need::admin:  // These three have no repository, so the policy answers for adminPolicy.
    case Need::full_admin:
    case Need::status:
    case Need::read:
    case Need::read_or_ticket: return message(auth::Action::read);
    case Need::remove: return message(auth::Action::remove);
    case Need::push: {
      std::string reason = message(auth::Action::create);
      return reason.empty() ? message(auth::Action::update) : reason;
    }
    default: return {};
  }
}

// Chooses the members of an error's "detail" object that name what the error is about. The keys are those of zot.

constexpr std::size_t max_detail_value = 256;  // Bytes. Longer values are invalid input, and are cut.

std::string joined_name(const std::vector<std::string_view>& segments) {
  std::string name;
  for (const auto segment : segments) name += "/" + std::string(segment);
  return name.erase(0, 1);
}

// Returns the key for the last parameter of a route's pattern, or an empty string.
std::string parameter_key(std::string_view pattern) {
  if (pattern.ends_with("{reference}")) return "reference";
  if (pattern.ends_with("{digest}")) return "digest";
  return pattern.ends_with("{session}") ? "session_id" : "";
}

// Returns the error's own details and some of "name", "reference", "digest", "digest-algorithm", "session_id" and
// "mediaType" for a request that matched a route. Adds none of these for 401 and 403, which must look the same for all
// content, or for server errors.
ErrorDetail error_detail(const Error& error, const http::Request& request, const RouteTable::Match& match) {
  const SpecError spec = spec_error_of(error);
  ErrorDetail detail = error.details ? *error.details : ErrorDetail();
  if (registry::is_quota_refusal(error) || spec.status == 401 || spec.status == 403 || spec.status >= 500)
    return detail;
  const auto add = [&detail](const std::string& key, std::string_view value) {
    if (!key.empty() && !value.empty()) detail.emplace(key, value.substr(0, max_detail_value));
  };
  if (spec.code.starts_with("NAME_")) {
    add("name", joined_name(match.name));
    return detail;
  }
  add(parameter_key(match.route->pattern), match.parameter);
  if (error.subject == Subject::media_type) add("mediaType", request.headers.get("Content-Type").value_or(""));
  if (spec.code == "DIGEST_INVALID") {
    for (const char* key : {"digest", "digest-algorithm"}) add(key, request.query.get(key).value_or(""));
  }
  return detail;
}

// Denies everything. It is the policy of requests that have not been authenticated.
class DenyAll final : public auth::AccessPolicy {
 public:
  bool allows(const auth::Identity&, auth::Action, const oci::RepositoryName&) const override { return false; }
  bool is_admin(const auth::Identity&) const override { return false; }
};

Result<oci::RepositoryName> repository_of(const RouteTable::Match& match) {
  if (has_encoded_name(match)) return oci::RepositoryName::parse(match.name.front());
  std::string name;
  bool first = true;
  for (const auto segment : match.name) {
    // An encoded slash does not separate name components.
    if (segment.find('/') != std::string_view::npos) {
      return make_error(ErrorCode::invalid, Subject::name, "a repository name must not contain encoded slashes (%2F)");
    }
    if (!std::exchange(first, false)) name += '/';
    name += segment;
    if (name.size() > oci::max_repository_name) break;  // parse() rejects the name.
  }
  return oci::RepositoryName::parse(name);
}

// Returns true for what protected mode leaves alone: health checks, paired sites, and clients that a member has
// admitted and redirected. The handler checks their ticket.
bool is_for_any_address(const Call& call, const Route& route) {
  if (route.need == Need::nothing && is_probe_path(route.pattern)) return true;
  return !call.ticket.empty() || (route.is_exempt && route.is_exempt(call.request));
}

// What handling a request has revealed, for logging and error responses.
struct RequestInfo {
  io::MonotonicTime arrived;
  std::string external_url;  // See ChosenUrl.
  LoggedFacts facts;
  std::optional<metrics::Operation> operation = metrics::Operation::other;  // Empty if the metrics omit the request.
  std::string repository;
  bool cross_origin = false;  // The request is a forbidden cross-origin write.
  bool logged = true;
  bool audited = true;
  bool is_open = true;  // The request has not passed any check of a permission.
  Caching caching = Caching::never;
  std::chrono::seconds public_lifetime = {};
};

class Api {
 public:
  Api(Services services, std::vector<Route> routes)
      : services_(std::move(services)),
        table_(std::move(routes)),
        deny_all_(std::make_shared<DenyAll>()),
        rate_limiter_(services_.options.rate_limits),
        request_ids_(services_.random) {
    for (const Route& route : table_.routes()) operations_.push_back(operation_of(route));
  }

  io::Task<http::Response> handle(http::Request& request) {
    io::TaskContext& context = co_await io::current_context();
    request.trace = io::RequestTrace(request_ids_.id_for(request.headers), services_.clock);
    const io::Traced traced(context, &request.trace);
    RequestInfo info;
    info.arrived = services_.clock.monotonic();
    http::Response response = co_await answer(request, info);
    response.status = final_status(response.status, context.cancelled());
    finish(request, info, response);
    identify_response(response, request.trace.id(), services_.options.node);
    // A proxy cannot repeat a body that it sends just as a stopping node closes its idle connections.
    if (services_.started && !services_.started() && http::shows_sign_of_proxy(request)) response.close = true;
    record(request, std::move(info), response);
    co_return response;
  }

  // Commands appear neither in the metrics nor in the access log, because scripts poll the status and a backup sends
  // one request for each blob.
  io::Task<http::Response> handle_local(http::Request& request) {
    request.connection.client = auth::admin_socket_address;
    RequestInfo info;
    info.arrived = services_.clock.monotonic();
    http::Response response = co_await answer(request, info);
    response.status = final_status(response.status, (co_await io::current_context()).cancelled());
    finish(request, info, response);
    if (!info.audited || only_reads(request.method)) co_return response;
    services_.log.info("received an admin command", {{"method", http::to_string(request.method)},
                                                     {"path", loggable_target(request)},
                                                     {"statusCode", response.status}});
    if (services_.audit != nullptr) log_audit({*services_.audit}, request, response, {.user = "local operator"}, false);
    co_return response;
  }

 private:
  // Reports a request to the metrics and the logs, in part only when its response has ended.
  void record(const http::Request& request, RequestInfo&& info, http::Response& response) const {
    const auto seconds = [start = info.arrived](io::MonotonicTime now) {
      return std::chrono::duration<double>(now - start).count();
    };
    if (info.operation) {
      const io::MonotonicTime now = services_.clock.monotonic();
      services_.metrics.requests().handled(http::to_string(request.method), response.status, seconds(now));
      // Labels are limited in number, so failed requests must not create labels for made-up names.
      if (response.status >= 400) info.repository.clear();
      services_.metrics.repositories().request(info.repository, seconds(now), now,
                                               info.operation == metrics::Operation::remove);
    }
    const bool is_audited = services_.audit != nullptr && info.audited && !only_reads(request.method);
    const bool is_logged = info.logged && services_.log.enabled(LogLevel::info);
    if (is_audited || is_logged) info.facts.digest = digest_of_response(response);
    if (is_audited) log_audit({*services_.audit, services_.audit_limit}, request, response, info.facts, info.is_open);
    if (!info.operation && !info.logged) return;
    const bool is_download = info.logged && response.transfer.priority == http::Priority::download;
    response.on_end = [this, seconds, is_download, is_logged, start = info.arrived, operation = info.operation,
                       facts = std::move(info.facts)](const http::Request& answered, const http::Delivery& delivery) {
      const io::MonotonicTime now = services_.clock.monotonic();
      if (is_download) services_.metrics.sent(delivery.bytes);
      if (operation) {
        services_.metrics.requests().ended(*operation, delivery.status, seconds(now));
        services_.metrics.requests().waited(answered.trace);
      }
      if (is_logged) log_access(services_.log, answered, delivery, facts, now - start);
    };
  }

  Cors cors() const {
    return {.allow_origin = services_.options.allow_origin,
            .own_urls = *services_.options.external_urls,
            .credentials = services_.authenticator.enabled()};
  }

  io::Task<http::Response> answer(http::Request& request, RequestInfo& info) {
    info.external_url = services_.options.external_urls->choose(request).url;
    const std::string_view prefix = prefix_of(info.external_url);
    // A proxy may or may not have removed the prefix.
    if (!prefix.empty() && !table_.match(request.method, request.segments).path_is_known()) {
      strip_prefix(prefix, request.segments);
    }
    auto match = table_.match(request.method, request.segments);
    if (match.parameter.contains('&') && match.route != nullptr && match.route->pattern.ends_with("{session}")) {
      move_appended_parameters(request);
      match = table_.match(request.method, request.segments);
    }
    if (!match.path_is_known() || (!is_clean_path(request.segments) && !has_encoded_name(match))) {
      const auto path = canonical_path(table_, prefix, request.method, request.segments);
      if (path) co_return redirect_to_path(request, *path);
    }
    const bool is_exempt = match.route != nullptr && match.route->is_exempt && match.route->is_exempt(request);
    if (match.route != nullptr) {
      const auto index = static_cast<std::size_t>(match.route - table_.routes().data());
      info.operation = is_exempt ? std::nullopt : operations_[index];
    }
    if (!is_exempt && (match.route == nullptr || match.route->rate_limited) &&
        !rate_limiter_.admit(request, services_.clock.monotonic())) {
      co_return error_response(make_error(ErrorCode::too_many, Subject::request,
                                          "this client exceeds http.ratelimit; try again in a second"));
    }
    if (match.route == nullptr) co_return unmatched(request, match);
    info.logged = match.route->logged && !is_exempt;
    info.audited = match.route->audited;
    const Result<oci::RepositoryName> name = match.name.empty() ? oci::RepositoryName() : repository_of(match);
    Call call = call_for(request, match, name.value_or(oci::RepositoryName()));
    call.credentials.external_url = info.external_url;
    if (match.route->pattern.ends_with("{session}")) call.credentials.target.upload = match.parameter;
    // Two pointers fit into a std::function without an allocation, so a policy without conditions costs nothing.
    call.credentials.facts = [this, &request] {
      return request_facts(request, table_.match(request.method, request.segments), services_.clock.wall(),
                           services_.log);
    };
    auto result = co_await run(call, *match.route, name, info);
    http::Response response = result ? *std::move(result) : failed(call, match, std::move(result).error(), info);
    for (auto& cookie : call.caller.set_cookies) response.headers.add("Set-Cookie", std::move(cookie));
    info.caching = match.route->caching;
    if (call.is_public) info.public_lifetime = services_.options.public_blob_lifetime;
    co_return response;
  }

  http::Response unmatched(const http::Request& request, const RouteTable::Match& match) const {
    if (request.method == http::Method::options && (!match.methods.empty() || request.target == "*")) {
      return preflight(cors(), match.methods);
    }
    if (match.methods.empty()) {
      return error_response(make_error(ErrorCode::not_found, Subject::request, "no such endpoint"));
    }
    const std::string allowed = method_list(match.methods);
    auto response = error_response(
        make_error(ErrorCode::unsupported, Subject::request, "this path supports only the methods " + allowed));
    response.headers.add("Allow", allowed);
    return response;
  }

  Call call_for(http::Request& request, const RouteTable::Match& match, oci::RepositoryName repository) const {
    const Need need = match.route->need;
    return {.request = request,
            .services = services_,
            .credentials = credentials_of(request, cors(), need, repository),
            .caller = {.access = auth::Access({}, deny_all_)},
            .access = auth::Access({}, deny_all_),
            .repository = std::move(repository),
            .parameter = match.parameter,
            .ticket = std::string(need == Need::read_or_ticket ? request.query.get("ticket").value_or("") : "")};
  }

  // An invalid `name` is reported only to a caller that has been admitted.
  io::Task<Result<http::Response>> run(Call& call, const Route& route, const Result<oci::RepositoryName>& name,
                                       RequestInfo& info) {
    const http::Request& request = call.request;

    // 1. Refuse a stranger in protected mode, and a request that a mirror of this registry has sent to it.
    if (services_.audience) {
      const Result<void> served = check_audience(services_.audience(), request);
      if (!served && !is_for_any_address(call, route)) co_return served.error();
    }
    if (const auto id = request.headers.get("Hansa-Unless"); id && services_.registry.has_mirror_id(*id)) {
      http::Response response = error_response(
          make_error(ErrorCode::precondition, Subject::request, "this request comes from this registry itself"));
      response.headers.add("Hansa-Self", "true");
      co_return response;
    }

    // 2. Identify the caller (registry/auth/chain.cc). The ticket of a redirect replaces a login.
    if (route.need != Need::nothing && call.ticket.empty()) {
      auth::MirrorHints hints = aim_at_mirrored_name(call, route);
      HANSA_CO_TRY(call.caller, co_await services_.authenticator.authenticate(call.credentials));
      call.access = call.caller.access;
      if (const auth::Identity& who = call.access.identity(); !who.anonymous()) {
        info.facts = {.user = who.user, .auth_method = auth::to_string(who.method), .credential = who.credential};
      }
      if (route.need == Need::push) {
        call.access.set_client(call.credentials.client);
        call.access.options.upload = {.token_fingerprint = auth::fingerprint_of_own_token(call.credentials),
                                      .through_proxy = http::shows_sign_of_proxy(request)};
      }
      call.access.options.mirror = std::move(hints);
    }
    call.access.options.deadline = info.arrived + auth::max_read_wait;

    // 3. Refuse a write that a foreign web page has caused.
    // This also applies to anonymous requests, because a browser can reach registries that the page's author cannot.
    // A cookie counts as a login, because the logout acts on it without authentication.
    info.cross_origin =
        is_cross_origin_write(cors(), request, !info.facts.user.empty() || request.headers.get("Cookie"));
    if (info.cross_origin) {
      co_return make_error(
          ErrorCode::denied, Subject::request,
          "cross-origin write requests are not allowed; set http.allowOrigin to permit them. If the page belongs to "
          "this registry, list it in http.externalUrl, or make the proxy pass on the Host header with its port");
    }

    // 4. Check what the route declares: its permission, its modes and the size of its body.
    if (!name) co_return name.error();
    if (route.implies_existence) info.repository = call.repository.text();
    HANSA_CO_RETURN_IF_ERROR(check_need(call, route));
    if (!mode_admits(call, route)) HANSA_CO_RETURN_IF_ERROR(co_await check_current_mode(call, route));
    if (route.body_limit && request.content_length.value_or(0) > *route.body_limit) {
      co_return make_error(ErrorCode::too_large, route.body_subject,
                           fmt::format("the body of this request may have at most {} bytes, not {}", *route.body_limit,
                                       *request.content_length));
    }

    // 5. Call the handler, such as get_blob() in distribution/blobs.cc.
    info.is_open = route.need == Need::nothing;
    co_return co_await route.handler(call);
  }

  http::Response failed(const Call& call, const RouteTable::Match& match, Error error, const RequestInfo& info) const {
    const http::Request& request = call.request;
    auth::Refusal refusal = auth::Refusal::credentials;
    // Logging in would not help with an invalid ticket or a cross-origin write, and would hide a policy's reason.
    const bool lacks_permission =
        error.code == ErrorCode::denied && !info.cross_origin && !registry::is_policy_refusal(error);
    if (lacks_permission && call.ticket.empty()) {
      if (call.caller.needs_wider_token) {
        refusal = auth::Refusal::scope;
        error = make_error(ErrorCode::unauthenticated, Subject::request, "the token does not cover this operation");
      } else if (info.facts.user.empty() && services_.authenticator.enabled()) {
        refusal = auth::Refusal::permission;  // An authenticated user may have the permission.
        error = make_error(ErrorCode::unauthenticated, Subject::request, "this operation requires a login");
      }
    }
    if (error.code == ErrorCode::unauthenticated && !services_.authenticator.enabled()) {
      error.code = ErrorCode::denied;  // No authentication method is configured.
      error.message = "this operation is not permitted; contact the registry's administrator";
    }
    ErrorDetail detail = error_detail(error, request, match);
    if (error.code == ErrorCode::denied && !info.cross_origin && !registry::is_policy_refusal(error)) {
      if (std::string reason = denial_reason(call, match.route->need); !reason.empty())
        detail["reason"] = std::move(reason);
    }
    // The operator gets the whole message, including file paths, so the log need not repeat it.
    const bool is_local = call.caller.privileges.local;
    if (is_local) detail["description"] = error.message;
    const bool lacks_disk = error.code == ErrorCode::out_of_space && error.cause != ErrorCause::metadata_full;
    std::string advice = lacks_disk && services_.space_advice ? services_.space_advice(call.access) : "";
    // docker prints only the message of a refused push.
    if (lacks_permission && detail.contains("reason") && match.route->need == Need::push) advice = detail["reason"];
    http::Response response = error_response(error, std::move(detail), advice);
    // The header would open the browser's password dialog, but the web interface handles login itself.
    if (response.status == 401 && services_.authenticator.enabled() && !call.credentials.from_ui) {
      response.headers.add("WWW-Authenticate", challenge_of(call, refusal));
    }
    if (response.status == 403 &&
        oci::has_quirk(call.credentials.user_agent, oci::ClientQuirk::needs_challenge_with_403)) {
      response.headers.add("WWW-Authenticate", challenge_of(call, auth::Refusal::permission));
    }
    if (response.status >= 500 && !is_local) {
      services_.log.error("request failed", {{"request_id", request.trace.id()},
                                             {"method", http::to_string(request.method)},
                                             {"path", loggable_target(request)},
                                             {"statusCode", response.status},
                                             {"error", describe(error)}});
    }
    return response;
  }

  void finish(const http::Request& request, const RequestInfo& info, http::Response& response) const {
    add_prefix(prefix_of(info.external_url), response);
    set_cache_control(response, info.caching, info.public_lifetime);
    const std::string_view root = request.segments.empty() ? std::string_view() : request.segments.front();
    if (root == "v2") response.headers.set("Docker-Distribution-Api-Version", "registry/2.0");
    // A web interface on the configured origin also logs out and manages keys.
    if (root == "v2" || root == "zot") add_cors(cors(), response);
    if (request.method == http::Method::head && !std::holds_alternative<std::monostate>(response.body)) {
      response.head_length = body_size(response.body);
      response.body = std::monostate{};
    }
  }

  const Services services_;
  const RouteTable table_;
  const std::shared_ptr<const auth::AccessPolicy> deny_all_;
  http::RateLimiter rate_limiter_;
  http::RequestIds request_ids_;
  std::vector<std::optional<metrics::Operation>> operations_;  // Parallel to the routes.
};

std::shared_ptr<Api> make_api(Services services, std::vector<Route> routes) {
  auto all = operation_routes(services.options.metrics_path);
  std::ranges::move(routes, std::back_inserter(all));
  return std::make_shared<Api>(std::move(services), std::move(all));
}

}  // namespace

answers::RouteList describe_routes(const Options& options, const std::vector<Route>& routes) {
  answers::RouteList listed;
  for (const auto& some : {operation_routes(options.metrics_path), routes}) {
    for (const Route& route : some) {
      listed.routes.push_back({.method = std::string(http::to_string(route.method)),
                               .path = route.pattern,
                               .needs = std::string(to_string(route.need)),
                               .modes = route.modes.names(),
                               .caching = std::string(to_string(route.caching))});
    }
  }
  return listed;
}

// The server keeps the handler, and therefore the Api, alive until all requests have ended.
http::Handler make_handler(Services services, std::vector<Route> routes) {
  std::erase_if(routes, [](const Route& route) { return route.need == Need::local; });
  return std::bind_front(&Api::handle, make_api(std::move(services), std::move(routes)));
}

http::Handler make_local_handler(const Services& network, std::vector<Route> routes) {
  Services local{.registry = network.registry,
                 .authenticator = auth::local_authenticator(),
                 .metrics = network.metrics,
                 .log = network.log,
                 .clock = network.clock,
                 .live = network.live,
                 .unready_reason = network.unready_reason,
                 .started = network.started,
                 .options = network.options,
                 .cluster = network.cluster,
                 .audit = network.audit,
                 .first_loop = network.first_loop,
                 .catalog = network.catalog};
  local.options.rate_limits = {};
  local.options.public_blob_lifetime = {};
  return std::bind_front(&Api::handle_local, make_api(std::move(local), std::move(routes)));
}

}  // namespace hansa::api
