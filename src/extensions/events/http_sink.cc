#include "extensions/events/http_sink.h"

#include <fmt/core.h>

#include <string>
#include <utility>

#include "base/crypto/base64.h"
#include "base/crypto/mac.h"
#include "base/io/wait.h"
#include "net/cloud/exchange.h"

namespace hansa::events {
namespace {

constexpr std::size_t max_drained_response = 64 * KiB;

io::HttpExchange make_request(const SinkSettings& settings, CloudEvent event) {
  io::HttpExchange request;
  request.method = "POST";
  request.url = settings.address;
  request.headers = {{"Content-Type", std::string(data_content_type)},
                     {"Ce-Specversion", std::string(cloud_events_version)},
                     {"Ce-Id", event.id},
                     {"Ce-Source", event.source},
                     {"Ce-Type", event.type},
                     {"Ce-Time", event.time}};
  if (!settings.channel.empty()) request.headers.emplace_back("Ce-Channel", settings.channel);
  if (!settings.username.empty()) {
    const std::string login = crypto::base64_encode(settings.username + ":" + settings.password);
    request.headers.emplace_back("Authorization", "Basic " + login);
  } else if (!settings.token.empty()) {
    request.headers.emplace_back("Authorization", "Bearer " + settings.token);
  }
  if (!settings.signing_secret.empty()) {
    // This is the form that the receiver "generic-hmac" of Flux checks.
    request.headers.emplace_back("X-Signature",
                                 "sha256=" + crypto::hmac_sha256_hex(settings.signing_secret, event.data));
  }
  request.headers.insert(request.headers.end(), settings.headers.begin(), settings.headers.end());
  // Some gateways refuse requests without this header.
  if (!io::find_header(request.headers, "User-Agent")) request.headers.emplace_back("User-Agent", "hansa");
  cloud::set_body(request, io::share_bytes(std::move(event.data)));
  if (!settings.ca_file.empty()) request.tls.ca_files = {settings.ca_file};
  request.tls.system_authorities = settings.ca_file.empty();
  request.tls.certificate_file = settings.certificate_file;
  request.tls.key_file = settings.key_file;
  request.idle_timeout = settings.timeout;
  return request;
}

// Only these statuses concern the one event. Others, such as 401 and 404, end when the receiver has been repaired.
Result<void> check_status(int status) {
  if (cloud::is_success(status)) return {};
  const bool refused = status == 400 || status == 409 || status == 413 || status == 415 || status == 422;
  return make_error(refused ? ErrorCode::unsupported : ErrorCode::unavailable,
                    fmt::format("the receiver answered with status {}", status));
}

class HttpSink final : public Sink {
 public:
  HttpSink(SinkSettings settings, std::shared_ptr<io::HttpClient> client)
      : settings_(std::move(settings)), client_(std::move(client)) {}

  io::Task<Result<void>> send(CloudEvent event) override {
    io::HttpExchange request = make_request(settings_, std::move(event));
    HANSA_CO_TRY(const auto answer, co_await io::with_deadline(settings_.timeout, client_->send(std::move(request))));
    // The body is read only to keep the connection open.
    static_cast<void>(
        co_await io::with_deadline(settings_.timeout, io::read_to_end(answer.body, max_drained_response)));
    co_return check_status(answer.status);
  }

 private:
  const SinkSettings settings_;
  const std::shared_ptr<io::HttpClient> client_;
};

}  // namespace

std::unique_ptr<Sink> make_http_sink(SinkSettings settings, std::shared_ptr<io::HttpClient> client) {
  return std::make_unique<HttpSink>(std::move(settings), std::move(client));
}

}  // namespace hansa::events
