#include "extensions/cache/node/heartbeats.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "base/io/byte_source.h"
#include "base/io/problems.h"
#include "base/io/scope.h"
#include "base/io/wait.h"

namespace hansa::cache {
namespace {

// The first is short enough that a failover does not outlast the previous report.
constexpr io::Duration heartbeat_attempt_timeout = std::chrono::seconds(4);
constexpr io::Duration heartbeat_timeout = std::chrono::seconds(15);
constexpr io::Duration probe_interval = std::chrono::seconds(1);
constexpr std::size_t max_running_probes = 256;
constexpr std::size_t max_view_bytes = (max_site_nodes + max_known_stores) * max_url_bytes;
// A restarted node replaces the report of its earlier process only once.
constexpr io::Duration min_shared_url_time = std::chrono::seconds(20);
constexpr io::Duration shared_url_memory = 5 * heartbeat_interval;

void note_shared_url(Logger& log) {
  problems::note_failure(log,
                         {.type = problems::named("cache_url_shared"),
                          .text = "has the same URL as another cache node, so they cannot share blobs; set cache.url "
                                  "to an address of its own on each node",
                          .min_duration = min_shared_url_time,
                          .lifetime = shared_url_memory});
}

}  // namespace

io::Task<Result<SiteView>> Heartbeats::exchange() {
  Report report = ports_.report();
  report.leaving = leaving_;
  const std::vector<std::string> known = known_nodes_;  // Another heartbeat may replace it meanwhile.
  report.known_nodes = fingerprint(known);
  http::ClientRequest request;
  request.target = heartbeat_path;
  request.headers.add(std::string(report_header), encode(report));
  HANSA_CO_TRY(auto response, co_await ports_.client.send(report.url, std::move(request), heartbeat_attempt_timeout));
  if (response.status != 200) {
    co_return make_error(
        ErrorCode::unavailable,
        fmt::format("the store node answered with {}; check that the join URL has the registry's client port",
                    response.status));
  }
  HANSA_CO_TRY(const std::string text, co_await io::read_to_end(std::move(response.body), max_view_bytes));
  HANSA_CO_TRY(SiteView view, decode_site_view(text));
  if (view.unchanged) view.nodes = known;
  known_nodes_ = view.nodes;
  co_return view;
}

io::Task<Result<void>> Heartbeats::beat() {
  auto view = co_await io::with_deadline(heartbeat_timeout, exchange());
  if (!view) {
    const Error& error = view.error();
    const State state = error.code == ErrorCode::unauthenticated ? State::refused : State::unreachable;
    if (error.code != ErrorCode::cancelled && state_.exchange(state) != state) {
      ports_.log.error("failed to report to the store nodes", {{"error", error.message}});
    }
    ports_.site.stop_probes();  // Others may leave the site without this node noticing.
    co_return error;
  }
  if (view->url_taken) note_shared_url(ports_.log);
  const bool unlisted = !leaving_ && std::ranges::count(view->nodes, ports_.site.self().url()) == 0;
  if (!unlisted_.exchange(unlisted) && unlisted) {
    ports_.log.warn("the site or the registry has too many cache nodes; this one serves, but is not listed or shared",
                    {{"site", view->site}, {"count", view->nodes.size()}});
  }
  ports_.site.update(*view);
  if (learn_stores_) ports_.stores.learn(view->stores);
  if (state_.exchange(State::joined) != State::joined) {
    ports_.log.info("joined the site", {{"site", view->site}, {"url", ports_.site.self().url()}});
  }
  co_return {};
}

io::Task<void> Heartbeats::keep_beating() {
  while (co_await io::sleep_for(heartbeat_interval)) {
    [[maybe_unused]] const auto logged = co_await beat();
  }
}

// The probes overlap, so that a hung store node does not delay those of the others.
io::Task<void> Heartbeats::keep_probing() {
  io::TaskScope probes((co_await io::current_context()).executor());
  while (co_await io::sleep_for(probe_interval)) {
    for (Server& store : ports_.stores.next_to_probe()) {
      if (probes.running() < max_running_probes)
        probes.spawn("probe a store node", ports_.client.probe(std::move(store)));
    }
  }
  co_await probes.close();
}

}  // namespace hansa::cache
