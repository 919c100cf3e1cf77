#include "net/http/curl/client.h"

#include <curl/curl.h>

#include <cstddef>
#include <future>
#include <utility>
#include <vector>

#include "base/io/asio/native.h"
#include "base/io/asio/scheduling.h"
#include "net/http/curl/addresses.h"
#include "net/http/curl/message_rules.h"
#include "net/http/curl/multi.h"
#include "net/http/curl/tls_material.h"
#include "net/http/curl/transfer.h"

namespace hansa::http::curl {
namespace {

class ResponseBody final : public io::ByteSource {
 public:
  // A wait for the body belongs to the phase in which `sender` has waited for the head.
  ResponseBody(const io::TaskContext& sender, std::unique_ptr<Transfer> transfer)
      : executor_(sender.executor()),
        phase_(sender.trace() != nullptr ? sender.trace()->phase() : std::nullopt),
        transfer_(std::move(transfer)) {}
  ~ResponseBody() override {
    // The last owner of a body may be on any thread, but only the loop may stop a running transfer.
    if (transfer_->has_ended() || executor_.on_this_thread()) return;
    executor_.post([transfer = std::move(transfer_)] {});
  }
  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_ASSERT(executor_.on_this_thread(), "a response body is read on the executor that sent the request");
    const io::InPhase phase(co_await io::current_context(), phase_);
    co_return co_await transfer_->read(out);
  }

 private:
  io::Executor& executor_;
  const std::optional<io::Phase> phase_;
  std::unique_ptr<Transfer> transfer_;
};

class CurlClient final : public io::HttpClient {
 public:
  CurlClient(io::asio::EventLoops& loops, ProxySettings proxies, std::string unix_socket)
      : loops_(loops), proxies_(std::move(proxies)), unix_socket_(std::move(unix_socket)) {
    // There is no matching cleanup, because an abandoned resolver thread may outlive every client.
    static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
    HANSA_ASSERT(initialized == CURLE_OK, "libcurl can be initialized");
    for (std::size_t i = 0; i < loops_.size(); ++i) {
      multis_.push_back(std::make_unique<Multi>(loops_.loop(i)));
      loops_.executor(i).post(io::asio::block_sigpipe);
    }
  }

  ~CurlClient() override {
    for (std::size_t i = 0; i < multis_.size(); ++i) {
      io::asio::Loop& loop = loops_.loop(i);
      HANSA_ASSERT(!loop.on_this_thread(), "the HTTP client is not destroyed on an event loop");
      if (loop.context().stopped()) continue;
      std::promise<void> closed;
      const std::future<void> end = closed.get_future();
      loop.post([&multi = multis_[i], closed = std::move(closed)]() mutable {
        multi.reset();
        closed.set_value();
      });
      end.wait();
    }
  }

  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override {
    const io::TaskContext& context = co_await io::current_context();
    Route route;
    route.unix_socket = unix_socket_;
    HANSA_CO_TRY(route.origin, parse_origin(request.url));
    HANSA_CO_TRY(std::vector<std::string> lines, header_lines(request));
    if (request.use_proxy) route.proxy = proxy_for(proxies_, route.origin);
    if (!route.proxy.empty() && request.deepest_address != io::AddressClass::local) {
      auto resolve = [&route] { return resolve_class(route.origin.host); };
      const io::AddressClass found = co_await io::blocking(io::Pool::names, std::move(resolve));
      if (found > request.deepest_address) {
        co_return make_error(ErrorCode::precondition,
                             "request to " + to_string(route.origin) + ": " + forbidden_address_text(found));
      }
    }
    if (route.origin.tls) {
      HANSA_CO_TRY(route.tls, co_await tls_.get(request.tls));
    }
    auto transfer = std::make_unique<Transfer>(multi_of(context.executor()), std::move(request), std::move(route));
    HANSA_CO_TRY(io::HttpAnswer answer, co_await transfer->send(std::move(lines)));
    answer.body = std::make_shared<ResponseBody>(context, std::move(transfer));
    co_return answer;
  }

 private:
  Multi& multi_of(const io::Executor& executor) {
    for (std::size_t i = 0; i < multis_.size(); ++i) {
      if (&loops_.executor(i) == &executor) return *multis_[i];
    }
    HANSA_ASSERT(false, "requests are sent on the loops for which the HTTP client was made");
  }

  io::asio::EventLoops& loops_;
  const ProxySettings proxies_;
  const std::string unix_socket_;
  const std::unique_ptr<io::Clock> clock_ = io::asio::real_clock();
  TlsCache tls_{*clock_};
  std::vector<std::unique_ptr<Multi>> multis_;  // One for each loop.
};

}  // namespace

std::unique_ptr<io::HttpClient> make_client(io::asio::EventLoops& loops, ProxySettings proxies) {
  if (const auto* simulation = loops.simulation()) return simulation->make_http_client();
  return std::make_unique<CurlClient>(loops, std::move(proxies), "");
}

std::unique_ptr<io::HttpClient> make_socket_client(io::asio::EventLoops& loops, std::string path) {
  return std::make_unique<CurlClient>(loops, ProxySettings{}, std::move(path));
}

}  // namespace hansa::http::curl
