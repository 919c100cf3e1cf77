// HttpUrlProber probes a member's client URL with HEAD /readyz (ADR 18).
//
// Over TLS it checks the name and the validity period of the certificate but not its issuer, because members need not
// know the authorities that clients trust. A probe carries no secret, and its answer only decides on a redirect.
//
// Thread safety: call probe() on one of the loops. Destroy the prober on another thread, when no probe is running.
#pragma once

#include <memory>

#include "cluster/routing/client_url_monitor.h"
#include "net/http/client/client.h"

namespace hansa::bootstrap {

class HttpUrlProber final : public cluster::UrlProber {
 public:
  static Result<std::unique_ptr<HttpUrlProber>> make(io::asio::EventLoops& loops);
  io::Task<Result<cluster::ProbeAnswer>> probe(std::string url, cluster::ProbeConnection connection) override;

 private:
  HttpUrlProber() = default;

  std::unique_ptr<http::Client> plain_;
  std::unique_ptr<http::Client> tls_;
};

}  // namespace hansa::bootstrap
