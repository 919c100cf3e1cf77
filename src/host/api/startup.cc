#include "host/api/startup.h"

#include <utility>

#include "base/io/wait.h"
#include "host/api/access_log.h"
#include "host/api/cors.h"
#include "host/api/spec_error.h"
#include "net/http/server/client_network.h"

namespace hansa::api {
namespace {

constexpr io::Duration startup_poll_interval = std::chrono::milliseconds(20);

http::Response probe_response(int status, std::string text) {
  http::Response response;
  response.status = status;
  response.headers.add("Content-Type", "text/plain; charset=utf-8");
  response.headers.add("Cache-Control", "no-store");
  if (status != 200) response.headers.add("Retry-After", std::string(retry_after_seconds));
  response.body = std::move(text);
  return response;
}

}  // namespace

void Startup::set_activity(std::string activity) {
  const MutexLock guard(mutex_);
  activity_ = std::move(activity);
}

std::string Startup::explanation() const {
  const MutexLock guard(mutex_);
  return "this node is starting and is " + activity_;
}

void Startup::finish(http::Handler network, http::Handler local) {
  handler_ = std::move(network);
  local_handler_ = std::move(local);
  finished_.store(true, std::memory_order_release);
}

http::Response Startup::refusal() const {
  return error_response(make_error(ErrorCode::unavailable, explanation()), {{"state", "starting"}});
}

io::Task<http::Response> Startup::handle_local(http::Request& request) {
  if (!finished_) co_return refusal();
  co_return co_await local_handler_(request);
}

io::Task<http::Response> Startup::handle_early(http::Request& request) {
  // A health check may have the path prefix of http.externalUrl.
  const std::string_view path = request.path();
  const auto is_check = [path](std::string_view name) { return path.ends_with(name) && !path.contains("/v2/"); };
  http::Response response;
  if (is_check("/livez") || path == "/") {
    response = probe_response(200, "ok");
  } else if (is_check("/readyz") || is_check("/startupz")) {
    response = probe_response(503, explanation() + "\n");
  } else {
    const bool is_proxied_write = !only_reads(request.method) && http::shows_sign_of_proxy(request);
    const io::Duration grace = is_proxied_write ? proxied_write_startup_grace : startup_grace;
    while (!finished_ && !abandoned_ && clock_.monotonic() - began_ < grace) {
      if (!co_await io::sleep_for(startup_poll_interval)) break;
    }
    if (finished_) co_return co_await handler_(request);
    response = refusal();
  }
  if (request.method == http::Method::head) {
    response.head_length = body_size(response.body);
    response.body = std::monostate{};
  }
  co_return response;
}

}  // namespace hansa::api
