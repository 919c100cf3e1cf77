#include "net/aws/session.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "net/aws/credential_fetcher.h"
#include "net/cloud/exchange.h"
#include "net/cloud/timestamp.h"

namespace hansa::aws {
namespace {

// The strictest services reject a timestamp that is off by five minutes.
constexpr io::Duration max_clock_skew = std::chrono::minutes(4);
constexpr std::size_t max_error_bytes = 1 * MiB;

bool is_rejection(const Reply& reply) {
  return reply.error && (reply.error->status == 400 || reply.error->status == 401 || reply.error->status == 403);
}

}  // namespace

Session::Session(cloud::DriverPorts ports, SessionOptions options)
    : ports_(std::move(ports)),
      options_(std::move(options)),
      chain_(ports_, [copy = ports_, target = options_.target] { return fetch_credentials(copy, target); }) {}

io::Task<Result<Reply>> Session::send(Request request) {
  HANSA_CO_TRY(const Credentials keys, co_await credentials());
  const io::Duration offset = clock_offset_;
  HANSA_CO_TRY(Reply reply, co_await transmit(sign(request, keys, target().scope, service_time()), keys.origin));
  if (!is_rejection(reply)) co_return reply;

  // A concurrent request may have corrected the clock already.
  const bool clock_changed = correct_clock(reply.answer.headers) || offset != clock_offset_.load();
  if (!clock_changed) {
    if (classify(*reply.error) != ErrorCode::unauthenticated) co_return reply;
    chain_.invalidate();
  }
  HANSA_CO_TRY(const Credentials fresh, co_await credentials());
  const bool keys_changed = fresh.secret_key != keys.secret_key || fresh.session_token != keys.session_token;
  if (!clock_changed && !keys_changed) co_return reply;
  co_return co_await transmit(sign(request, fresh, target().scope, service_time()), fresh.origin);
}

io::Task<Result<Reply>> Session::send_anonymously(Request request) {
  return transmit(anonymous(request), "no credentials");
}

io::Task<Result<std::string>> Session::presign(Request request, io::Duration lifetime) {
  HANSA_CO_TRY(const Credentials keys, co_await credentials());
  co_return aws::presign(std::move(request), keys, target().scope, service_time(), lifetime);
}

Error Session::explain(const Reply& reply) const {
  const ProviderError& error = *reply.error;
  const ErrorCode code = classify(error);
  const std::string text = to_string(error);
  if (!error.region.empty() && error.region != target().scope.region && error.status <= 400) {
    return make_error(ErrorCode::invalid, text + "; set " + target().region_setting + " to " + error.region);
  }
  if (error.code == "RequestTimeTooSkewed") return make_error(code, text + "; correct the clock of this machine");
  if (code == ErrorCode::unauthenticated) {
    return make_error(code, text + "; check the credentials from " + reply.identity);
  }
  if (code == ErrorCode::denied) {
    return make_error(code, text + "; check the permissions of the credentials from " + reply.identity);
  }
  if (error.code == "AuthorizationHeaderMalformed")
    return make_error(code, text + "; check " + target().region_setting);
  if (code == ErrorCode::invalid && (error.code.empty() || error.status < 400)) {
    return make_error(code, text + "; check " + target().endpoint_setting);
  }
  return make_error(code, text);
}

io::Task<Result<Credentials>> Session::credentials() {
  if (options_.keys) co_return *options_.keys;
  co_return co_await chain_.get();
}

io::Task<Result<Reply>> Session::transmit(io::HttpExchange exchange, std::string identity) {
  exchange.tls = target().tls;
  if (!options_.user_agent.empty()) exchange.headers.emplace_back("User-Agent", options_.user_agent);
  const std::string method = exchange.method;
  const std::string url = exchange.url;
  auto answer = co_await ports_.http.send(std::move(exchange));
  if (options_.log_requests) {
    ports_.log.info("sent request to AWS", {{"method", method}, {"url", url}, {"status", answer ? answer->status : 0}});
  }
  if (!answer) {
    Error error = std::move(answer).error();
    if (error.code == ErrorCode::denied) {
      error.message += "; name the server's certificate authority in AWS_CA_BUNDLE, or check ";
    } else {
      error.message += "; check the network and ";
    }
    error.message += target().endpoint_setting;
    co_return error;
  }
  Reply reply{.answer = std::move(*answer), .error = std::nullopt, .identity = std::move(identity)};
  if (cloud::is_success(reply.answer.status)) co_return reply;
  HANSA_CO_TRY(const auto response, co_await cloud::read_response(reply.answer, max_error_bytes));
  reply.error = parse_error(response);
  co_return reply;
}

io::WallTime Session::service_time() const {
  return ports_.clock.wall() + clock_offset_.load();
}

// Returns true if the Date header shows that the timestamps were wrong.
bool Session::correct_clock(const io::HttpHeaders& headers) {
  const auto date = cloud::parse_http_date(io::find_header(headers, "Date").value_or(""));
  if (!date || std::chrono::abs(*date - service_time()) <= max_clock_skew) return false;
  const io::Duration offset = *date - ports_.clock.wall();
  clock_offset_ = offset;
  ports_.log.warn("adjusted request timestamps because the local clock differs from that of the service",
                  {{"endpoint", target().endpoint.url()}, {"offset_ms", io::milliseconds_in(offset)}});
  return true;
}

}  // namespace hansa::aws
