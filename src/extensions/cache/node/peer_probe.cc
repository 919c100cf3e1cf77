#include "extensions/cache/node/peer_probe.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>

#include "base/io/every.h"
#include "base/io/problems.h"
#include "base/io/wait.h"
#include "base/strings.h"

namespace hansa::cache {
namespace {

constexpr io::Duration peer_probe_interval = std::chrono::seconds(5);
constexpr io::Duration peer_probe_timeout = std::chrono::seconds(10);
// A node that has crashed leaves the site well within this time.
constexpr io::Duration min_unreachable_time = std::chrono::seconds(30);
// After an outage of the registry, all nodes have reconnected well within this time.
constexpr io::Duration min_disconnected_time = std::chrono::seconds(20);

}  // namespace

io::Task<void> PeerProbe::keep_probing() {
  return io::every(peer_probe_interval, [this] { return probe_next(); });
}

io::Task<void> PeerProbe::probe_next() {
  constexpr problems::Type type = problems::named("cache_peer_unreachable");
  const auto url = ports_.site.next_to_probe(failing_);
  // Each time that a node joins the site, its failures count from zero.
  if (std::exchange(failing_, std::nullopt) != url) problems::note_success(ports_.log, type);
  if (!url) co_return;
  const auto reached = co_await io::with_deadline(peer_probe_timeout, call(*url));
  if (reached) {
    problems::note_success(ports_.log, type);
  } else if (reached.error().code != ErrorCode::cancelled) {
    failing_ = url;
    std::string text = fmt::format(
        "cannot reach the cache node {} ({}), so the site downloads more from the registry; check that node's "
        "log and cache.url, the firewall and the certificates",
        *url, reached.error().message);
    problems::note_failure(ports_.log, {.type = type, .text = std::move(text), .min_duration = min_unreachable_time});
  }
}

io::Task<void> PeerProbe::keep_probing_departed() {
  return io::every(peer_probe_interval, [this] { return probe_departed(); });
}

io::Task<void> PeerProbe::probe_departed() {
  constexpr problems::Type type = problems::named("cache_node_disconnected");
  departed_.update(ports_.site.peers(), ports_.site.reported_as_disconnected());
  for (const auto urls = departed_.next_to_probe(); const std::string& url : urls) {
    const auto answer = co_await io::with_deadline(peer_probe_timeout, call(url));
    const bool is_disconnected = answer && answer->is_disconnected;
    if (is_disconnected && std::ranges::count(departed_.disconnected(), url) == 0) {
      ports_.log.warn("found a cache node that cannot reach the registry", {{"url", url}});
    }
    departed_.note_probe(url, is_disconnected);
  }
  const std::vector<std::string> disconnected = departed_.disconnected();
  if (disconnected.empty()) co_return problems::note_success(ports_.log, type);
  std::string text =
      "has found a cache node that cannot reach the registry or is refused by it, and so fails all requests; that "
      "node's log has the cause; affected: " +
      strings::join(disconnected, ", ");
  problems::note_failure(ports_.log, {.type = type, .text = std::move(text), .min_duration = min_disconnected_time});
}

io::Task<Result<PeerProbe::Answer>> PeerProbe::call(std::string url) {
  HANSA_CO_TRY(const Server peer, parse_server(url));
  if (peer.tls != ports_.site.self().tls) co_return make_error(ErrorCode::precondition, "only one of them uses TLS");
  http::ClientRequest request;
  request.target = peer.prefix + std::string(peer_probe_path);
  request.idempotent = true;
  request.identity = ports_.peer_name;
  HANSA_CO_TRY(const auto response, co_await ports_.peers.send(peer.address, std::move(request)));
  const Answer answer{.is_disconnected = response.headers.get(disconnected_header).has_value()};
  const auto identity = response.headers.get(node_header);
  if (identity == fingerprint({ports_.site.name(), url})) co_return answer;
  // A process learns the name of its site from the registry.
  if (answer.is_disconnected && identity == fingerprint({"", url})) co_return answer;
  co_return make_error(ErrorCode::precondition,
                       fmt::format("another server has answered, with status {}", response.status));
}

}  // namespace hansa::cache
