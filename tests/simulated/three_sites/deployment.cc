#include "tests/simulated/three_sites/deployment.h"

#include <fmt/core.h>

#include "base/crypto/base64.h"
#include "base/io/wait.h"
#include "host/node/testing/fixture.h"

namespace hansa::three_sites {
namespace {

constexpr io::Duration time_for_blob = std::chrono::milliseconds(250);
constexpr io::Duration time_to_tick = std::chrono::milliseconds(300);
constexpr std::uint64_t max_latency_ns = 40'000'000;
constexpr std::uint64_t max_clock_error_s = 120;

// The import of OCI layouts looks for the root directory on the real disk.
constexpr const char* site_config = R"({
    "storage": {"rootDirectory": "/nonexistent", "gcDelay": "8h", "gcInterval": "1000h", "retention": {"delay": "8h"}},
    "http": {"address": "127.0.0.1", "port": "5000", "auth": {"localUsers": true, "apikey": true}},
    "extensions": {"pushMirrors": {"registries": [{"name": "target", "url": "https://target.test",
        "content": [{"prefix": "prod/**", "tags": {"regex": "^v|^latest"}}, {"prefix": "web/**"}],
        "deletes": true, "overwrite": true, "privateNamespaces": ["*"]}]}}})";
constexpr const char* target_config = R"({
    "storage": {"rootDirectory": "/nonexistent", "gc": false}, "http": {"address": "127.0.0.1", "port": "5000"}})";

std::string describe_call(SiteId site, const Request& request, const Reply& reply) {
  return fmt::format("{}: {} {} {} -> {} {}", name_of(site), request.method, request.target, request.body, reply.status,
                     reply.body);
}

}  // namespace

std::string name_of(SiteId site) {
  return std::array{"east", "west", "north", "target"}.at(site);
}

std::string url_of(SiteId site) {
  return "https://" + name_of(site) + ".test";
}

class Deployment::Client final : public io::HttpClient {
 public:
  Client(Deployment& sites, SiteId site) : sites_(sites), site_(site) {}
  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override {
    return sites_.carry(site_, std::move(request));
  }

 private:
  Deployment& sites_;
  const SiteId site_;
};

Deployment::Deployment(std::uint64_t seed, Trace trace)
    : world({.seed = seed, .order = sim::Order::between_executors, .max_blocking_delay = {}}), trace_(trace) {
  for (SiteId site = 0; site < sites_.size(); ++site) {
    sites_[site] = std::make_unique<Site>(
        world, name_of(site), site == mirror_target ? target_config : site_config,
        [this, site] { return std::make_unique<Client>(*this, site); }, trace == Trace::messages);
    sites_[site]->shift_clock(std::chrono::seconds(random.below(max_clock_error_s)));
  }
}

// A running site may be waiting inside another one, so all stop before any is destroyed.
Deployment::~Deployment() {
  for (const auto& site : sites_) site->power_off();
}

io::Task<Result<io::HttpAnswer>> Deployment::carry(SiteId from, io::HttpExchange exchange) {
  SiteId to = 0;
  while (!exchange.url.starts_with(url_of(to))) ++to;
  Request request{exchange.method, exchange.url.substr(url_of(to).size()), "", std::move(exchange.headers)};
  if (to == mirror_target && on_mirror_request) on_mirror_request(from, request);
  if (exchange.body) {
    HANSA_CO_TRY(request.body, co_await io::read_to_end(exchange.body, MiB));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration(latencies_.between(1, max_latency_ns))));
  if (request.method == "GET" && to != mirror_target) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(time_for_blob));
  if (links[from][to] == Link::down || !sites_[to]) co_return make_error(ErrorCode::unavailable, "the link is cut");
  HANSA_CO_TRY(Reply reply, co_await sites_[to]->receive(request));
  if (trace_ == Trace::messages) note("  " + name_of(from) + " to " + describe_call(to, request, reply));
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration(latencies_.between(1, max_latency_ns))));
  if (links[from][to] != Link::up) co_return make_error(ErrorCode::disconnected, "the answer was lost");
  if (request.method == "HEAD") reply.body.clear();
  co_return io::HttpAnswer{reply.status, std::move(reply.headers),
                           std::make_shared<io::BufferedSource>(std::move(reply.body))};
}

Reply Deployment::call(SiteId site, const Request& request) {
  Reply reply = sites_[site]->call(request);
  if (request.method != "GET" && !request.target.contains("/blobs/")) note(describe_call(site, request, reply));
  if (reply.status == 500) throw Violation("scenario: " + describe_call(site, request, reply));
  return reply;
}

Reply Deployment::admin(SiteId site, const std::string& method, const std::string& path, const Json& body) {
  return call(site, {method,
                     path.starts_with('/') ? path : "/v2/_hansa/" + path,
                     body.is_null() ? "" : format_json(body),
                     {{"Content-Type", "application/json"}},
                     true});
}

Reply Deployment::client(SiteId site, const std::string& login, Request request) {
  if (!login.empty()) request.headers.emplace_back("Authorization", "Basic " + crypto::base64_encode(login));
  return call(site, request);
}

void Deployment::delete_repositories(SiteId site, const std::string& name_space) {
  Json what = {{"namespace", name_space}};
  do {
    const Reply reply = admin(site, "POST", "deletions", what);
    what["last"] = json_string(reply.json(), "next");
  } while (what["last"] != "");
}

void Deployment::skip_tick() {
  for (const auto& site : sites_) site->pause(gc_tick);
  world.run_for(gc_tick + time_to_tick);
}

void Deployment::note(const std::string& step) {
  if (trace_ != Trace::none)
    fmt::print(stderr, "{:.3f} {}\n", std::chrono::duration<double>(world.now()).count(), step);
}

Reply push(Deployment& sites, SiteId site, const std::string& repository, const std::string& tag, int number) {
  const std::string config = fmt::format(R"({{"author": "{}"}})", number);
  const std::string manifest = node::testing::image(config, {});
  const std::string path = "/v2/" + repository;
  sites.client(site, "",
               {"POST",
                path + "/blobs/uploads/?digest=" + node::testing::digest(config).text(),
                config,
                {{"Content-Type", "application/octet-stream"}},
                true});
  return sites.client(site, "",
                      {"PUT",
                       path + "/manifests/" + (tag.empty() ? node::testing::digest(manifest).text() : tag),
                       manifest,
                       {{"Content-Type", std::string(oci::media_type::image_manifest)}},
                       true});
}

}  // namespace hansa::three_sites
