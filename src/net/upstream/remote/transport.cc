#include "net/upstream/remote/transport.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "base/io/byte_source.h"
#include "base/io/wait.h"
#include "net/cloud/exchange.h"

namespace hansa::upstream::remote {
namespace {

constexpr io::Duration buffered_body_timeout = std::chrono::minutes(2);
constexpr io::Duration drain_timeout = std::chrono::seconds(2);
constexpr std::size_t max_drained_bytes = 64 * KiB;

}  // namespace

Result<io::HttpTls> load_tls(const cloud::DriverPorts& ports, const Settings& settings) {
  io::HttpTls tls;
  tls.verify = settings.tls_verify;
  if (settings.cert_dir.empty()) return tls;
  const auto entries = ports.disk.list(settings.cert_dir);
  if (!entries && entries.error().code == ErrorCode::not_found) {
    ports.log.warn("failed to find the certDir of an upstream registry", {{"path", settings.cert_dir}});
    return tls;
  }
  const std::string key = settings.section + ".certDir: ";
  if (!entries) return make_error(ErrorCode::invalid, key + entries.error().message);
  constexpr std::string_view certificate_suffix = ".cert";
  for (const io::DirectoryEntry& entry : *entries) {
    const std::string path = settings.cert_dir + "/" + entry.name;
    if (entry.directory) continue;
    if (path.ends_with(".crt")) tls.ca_files.push_back(path);
    if (!path.ends_with(certificate_suffix) || !tls.certificate_file.empty()) continue;
    tls.certificate_file = path;
    tls.key_file = path.substr(0, path.size() - certificate_suffix.size()) + ".key";
    if (!ports.disk.info(tls.key_file)) {
      return make_error(ErrorCode::invalid, key + "the client certificate " + path + " needs the key " + tls.key_file);
    }
  }
  return tls;
}

Result<void> ask_guard(const SendGuard& guard) {
  Result<void> permitted = guard ? guard() : Result<void>();
  if (!permitted) permitted.error().subject = Subject::name;
  return permitted;
}

Transport::Transport(io::HttpClient& http, io::HttpTls tls, const Settings& settings, const Address& address)
    : http_(http, {.origins = {address.root.origin},
                   .verifies_tls = tls.verify,
                   .allowed_hosts = settings.allowed_hosts,
                   .key = settings.allowed_hosts_key.empty() ? settings.section + ".allowedHosts"
                                                             : settings.allowed_hosts_key}),
      tls_(std::move(tls)),
      tls_keys_(settings.tls_keys),
      header_timeout_(settings.response_header_timeout) {}

io::HttpExchange Transport::make_exchange(const Message& message) const {
  io::HttpExchange exchange;
  exchange.method = message.method;
  exchange.url = message.url.text();
  exchange.headers = message.headers;
  exchange.headers.emplace_back("User-Agent", "hansa");  // Some CDNs refuse requests without one.
  if (!message.body.empty()) cloud::set_body(exchange, io::share_bytes(message.body));
  if (message.upload) {
    exchange.body = message.upload;
    exchange.body_size = message.upload_size;
  }
  exchange.tls = tls_;
  if (!message.trusted) exchange.tls.certificate_file = exchange.tls.key_file = "";
  exchange.idle_timeout = std::max(header_timeout_, io::default_idle_timeout);
  return exchange;
}

io::Task<Result<io::HttpAnswer>> Transport::send(const Message& message) const {
  HANSA_CO_RETURN_IF_ERROR(ask_guard(message.guard));
  const auto attempt = [&] {
    auto sending = http_.send(make_exchange(message));
    return message.upload ? std::move(sending) : io::with_deadline(header_timeout_, std::move(sending));
  };
  auto answer = co_await attempt();
  // A server may close an idle connection just as it is reused. That is not a fault, and must not use up a retry.
  if (!answer && answer.error().code == ErrorCode::disconnected && !message.upload) {
    HANSA_CO_RETURN_IF_ERROR(ask_guard(message.guard));
    answer = co_await attempt();
  }
  if (answer) co_return answer;
  Error error = std::move(answer).error();
  if (error.code == ErrorCode::timeout) {
    error.message = message.url.origin + " did not respond in time (responseHeaderTimeout)";
  } else if (error.code != ErrorCode::cancelled && error.code != ErrorCode::disconnected) {
    if (error.code == ErrorCode::denied) error.message += "; check " + tls_keys_;
    error.code = ErrorCode::unavailable;
  }
  co_return error;
}

io::Task<Result<std::string>> Transport::read(io::HttpAnswer& answer, std::size_t limit) const {
  return io::with_deadline(std::max(header_timeout_, buffered_body_timeout),
                           io::read_to_end(std::move(answer.body), limit));
}

io::Task<std::string> Transport::drain(io::HttpAnswer& answer) const {
  auto body = co_await io::with_deadline(drain_timeout, io::read_to_end(std::move(answer.body), max_drained_bytes));
  co_return std::move(body).value_or("");
}

}  // namespace hansa::upstream::remote
