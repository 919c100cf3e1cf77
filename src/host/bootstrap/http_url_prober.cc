#include "host/bootstrap/http_url_prober.h"

#include "base/io/wait.h"
#include "host/api/operations.h"

#include "net/cloud/url.h"

namespace hansa::bootstrap {
namespace {

constexpr io::Duration probe_step_timeout = std::chrono::seconds(2);  // For the connection, and for the response.
// Includes the name lookup. It is long because an abandoned lookup keeps its thread, and such lookups must not pile up.
constexpr io::Duration probe_total_timeout = std::chrono::seconds(30);

}  // namespace

Result<std::unique_ptr<HttpUrlProber>> HttpUrlProber::make(io::asio::EventLoops& loops) {
  std::unique_ptr<HttpUrlProber> prober(new HttpUrlProber());
  http::ClientOptions options;
  options.limits.connect_timeout = probe_step_timeout;
  options.limits.response_timeout = probe_step_timeout;
  HANSA_TRY(prober->plain_, http::Client::make(loops, options));
  options.tls = http::ClientTls{.ca = {}, .certificate = {}, .key = {}, .trust = http::ClientTls::Trust::any_issuer};
  HANSA_TRY(prober->tls_, http::Client::make(loops, options));
  return prober;
}

io::Task<Result<cluster::ProbeAnswer>> HttpUrlProber::probe(std::string url, cluster::ProbeConnection connection) {
  const auto parts = cloud::parse_endpoint(url, "");
  if (!parts) co_return make_error(ErrorCode::invalid, "the URL is not of the form http(s)://host:port");
  http::ClientRequest request;
  request.method = http::Method::head;
  request.target = parts->path + "/readyz";
  request.headers.add("User-Agent", "hansa-probe");
  request.idempotent = true;
  request.pooled = connection == cluster::ProbeConnection::pooled;
  auto sent = (parts->is_https() ? tls_ : plain_)->send(parts->address(), std::move(request));
  HANSA_CO_TRY(const auto response, co_await io::with_deadline(probe_total_timeout, std::move(sent)));
  co_return cluster::ProbeAnswer{.status = response.status,
                                 .node = std::string(response.headers.get(api::node_header).value_or(""))};
}

}  // namespace hansa::bootstrap
