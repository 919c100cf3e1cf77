#include "extensions/cache/node/peer_probe.h"

#include <fmt/core.h>

#include <chrono>

#include "base/io/every.h"
#include "base/io/problems.h"
#include "base/io/wait.h"

namespace hansa::cache {
namespace {

constexpr io::Duration peer_probe_interval = std::chrono::seconds(5);
constexpr io::Duration peer_probe_timeout = std::chrono::seconds(10);
// A node that has crashed leaves the site well within this time.
constexpr io::Duration min_unreachable_time = std::chrono::seconds(30);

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

io::Task<Result<void>> PeerProbe::call(std::string url) {
  HANSA_CO_TRY(const Server peer, parse_server(url));
  if (peer.tls != ports_.site.self().tls) co_return make_error(ErrorCode::precondition, "only one of them uses TLS");
  http::ClientRequest request;
  request.target = peer.prefix + std::string(peer_probe_path);
  request.idempotent = true;
  request.identity = ports_.peer_name;
  HANSA_CO_TRY(const auto response, co_await ports_.peers.send(peer.address, std::move(request)));
  if (response.headers.get(node_header) == fingerprint({ports_.site.name(), url})) co_return {};
  co_return make_error(ErrorCode::precondition,
                       fmt::format("another server has answered, with status {}", response.status));
}

}  // namespace hansa::cache
