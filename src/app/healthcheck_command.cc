// `hansa healthcheck` requests a health endpoint once, for containers that have no other HTTP client.
#include <fmt/core.h>

#include <algorithm>
#include <csignal>

#include "app/core_commands.h"
#include "app/help.h"
#include "base/io/asio/event_loops.h"
#include "base/io/asio/posix_disk.h"
#include "base/io/wait.h"
#include "net/cloud/url.h"
#include "net/http/client/client.h"
#include "net/pki/authority.h"
#include "net/pki/files.h"

namespace hansa::cli {
namespace {

constexpr io::Duration default_health_timeout = std::chrono::seconds(2);
constexpr io::Duration max_health_timeout = std::chrono::hours(24);

struct HealthTarget {
  bool tls = false;
  std::string address;           // host:port
  std::string path;              // Includes the query.
  std::string certificate = {};  // The file of the certificate that the server must present, if that is known.

  std::string url() const { return (tls ? "https://" : "http://") + address + path; }
};

// A URL without a path gets that of `endpoint`.
Result<HealthTarget> health_target_of_url(std::string_view url, const std::string& endpoint) {
  const auto parsed = cloud::parse_url(url);
  if (!parsed) return make_error(ErrorCode::invalid, "--url must be http(s)://host[:port][/path], without a user");
  return HealthTarget{.tls = parsed->is_https(),
                      .address = parsed->server().address(),
                      .path = (parsed->path == "/" ? "/" + endpoint : parsed->path) + parsed->query};
}

Result<HealthTarget> health_target_of_config(const std::string& file, const std::string& endpoint) {
  // The built-in configuration needs no data directory here.
  HANSA_TRY(const config::Config loaded, file.empty() ? Result<config::Config>(built_in_at("/")) : config::load(file));
  if (loaded.http.port == 0) {
    return make_error(ErrorCode::invalid, file + ": http.port is 0, so the server's port is not known; use --url");
  }
  std::string host = loaded.http.address;
  if (host == "0.0.0.0") host = "127.0.0.1";
  if (host == "::") host = "::1";
  if (host.contains(':')) host = "[" + host + "]";
  return HealthTarget{.tls = loaded.http.tls.has_value(),
                      .address = fmt::format("{}:{}", host, loaded.http.port),
                      .path = "/" + endpoint,
                      .certificate = loaded.http.tls ? loaded.http.tls->certificate : ""};
}

io::Task<void> request_health_into(http::Client* client, std::string address, http::ClientRequest request,
                                   io::Duration timeout, Result<int>* out) {
  const auto response = co_await io::with_deadline(timeout, client->send(address, std::move(request)));
  if (response) {
    *out = response->status;
  } else if (response.error().code == ErrorCode::timeout) {
    *out = make_error(ErrorCode::timeout, "no response within " + format_duration(timeout));
  } else {
    *out = response.error();
  }
}

// Returns the status of the response.
Result<int> request_health(const HealthTarget& target, io::Duration timeout, bool skip_verify) {
  http::ClientOptions options;
  // The deadline of the whole request ends it first.
  options.limits.connect_timeout = options.limits.response_timeout = 2 * max_health_timeout;
  if (target.tls) {
    options.tls.emplace().trust = skip_verify ? http::ClientTls::Trust::any : http::ClientTls::Trust::system;
  }
  http::ClientRequest request;
  request.target = target.path;
  // A certificate rarely names the address on which the server listens. A user who may not read it verifies as usual.
  if (!skip_verify && !target.certificate.empty()) {
    if (const auto pem = pki::read_file(*io::asio::posix_disk(), target.certificate)) {
      request.pinned_ca = pki::ca_fingerprint(*pem).value_or(std::string());
    }
  }
  io::asio::EventLoops loops(1);
  HANSA_TRY(const auto client, http::Client::make(loops, std::move(options)));
  Result<int> status = make_error(ErrorCode::internal, "the request was not sent");
  io::asio::run_and_wait(loops.executor(0),
                         request_health_into(client.get(), target.address, std::move(request), timeout, &status));
  return status;
}

Result<void> run_healthcheck(Call& call) {
  std::signal(SIGPIPE, SIG_IGN);
  const std::string endpoint = call.has("--endpoint") ? call.text("--endpoint") : "readyz";
  HANSA_TRY(const HealthTarget target, call.has("--url") ? health_target_of_url(call.text("--url"), endpoint)
                                                         : health_target_of_config(call.text("CONFIG"), endpoint));
  io::Duration timeout = call.duration("--timeout").value_or(default_health_timeout);
  if (timeout == io::Duration::zero()) timeout = default_health_timeout;
  auto status = request_health(target, std::min(timeout, max_health_timeout), call.has("--insecure-skip-verify"));
  if (!status) return std::move(status).error().with_context(target.url());
  if (*status / 100 == 2) return {};
  return make_error(ErrorCode::unavailable, fmt::format("{}: the status is {}", target.url(), *status));
}

}  // namespace

void add_healthcheck_command(Commands& commands) {
  Command& command =
      commands.add(Topic::server, "healthcheck", "Check whether a running server is ready",
                   {argument("CONFIG", "Configuration file of the running server (default: 127.0.0.1:5000)").optional(),
                    text_option("--url", "URL", "URL of the server, instead of CONFIG; a path replaces the endpoint")
                        .excludes("CONFIG"),
                    text_option("-e,--endpoint", "NAME", "Endpoint to request (default: readyz)")
                        .choices({"livez", "readyz", "startupz"}),
                    duration_option("--timeout", "Time limit of the request (default: 2s)"),
                    flag("--insecure-skip-verify", "Accept any TLS certificate")});
  command.alias = "ready";
  command.details(healthcheck_help).standalone(run_healthcheck);
}

}  // namespace hansa::cli
