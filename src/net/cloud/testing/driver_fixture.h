// TestPorts with a loopback server that stands in for every outside host, for services whose addresses are fixed.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "net/cloud/exchange.h"
#include "net/cloud/testing/test_ports.h"
#include "net/http/testing/socket_client.h"

namespace hansa::cloud::testing {

struct SeenRequest {
  std::string url;  // As the driver addressed it, without the query.
  http::Query query;
  http::Headers headers;
  std::string body;
  std::string method;

  std::string header(std::string_view name) const { return std::string(headers.get(name).value_or("")); }
  std::string parameter(std::string_view name) const { return std::string(query.get(name).value_or("")); }
  std::string form(std::string_view name) const {
    const http::Query fields = http::Query::parse(body);
    return std::string(fields.get(name).value_or(""));
  }
};

// Requests to 127.0.0.1 are sent as they are. All others reach the loopback server, which calls `respond`.
class DriverFixture final : public TestPorts, private io::HttpClient {
 public:
  DriverPorts ports() {
    const DriverPorts real = TestPorts::ports();
    return {*this, real.disk, real.clock, real.random, real.log, real.environment};
  }
  void respond_with(std::function<Response(const SeenRequest&)> respond) {
    const MutexLock lock(mutex_);
    respond_ = std::move(respond);
  }
  // Returns the requests that the loopback server has received since the last call.
  std::vector<SeenRequest> take_requests() {
    const MutexLock lock(mutex_);
    return std::exchange(seen_, {});
  }

 private:
  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override {
    if (!request.url.contains("://127.0.0.1:")) {
      request.headers.emplace_back("Original-Url", request.url.substr(0, request.url.find('?')));
      const std::size_t path = request.url.find('/', request.url.find("://") + 3);
      request.url = "http://127.0.0.1:" + std::to_string(server_.port()) + request.url.substr(path);
      request.deepest_address = io::AddressClass::local;  // The loopback server stands for a public one.
    }
    return net.client().send(std::move(request));
  }

  Response record(SeenRequest request) {
    const MutexLock lock(mutex_);
    seen_.push_back(std::move(request));
    return respond_(seen_.back());
  }
  io::Task<http::Response> serve(http::Request& request) {
    auto body = co_await io::read_to_end({request.body, [](io::ByteSource*) {}}, max_response_bytes);
    Response scripted = record({std::string(request.headers.get("Original-Url").value_or("")), request.query,
                                request.headers, body.value_or(""), std::string(to_string(request.method))});
    http::Response response;
    response.status = scripted.status;
    for (auto& [name, value] : scripted.headers) response.headers.add(name, value);
    response.body = std::move(scripted.body);
    co_return response;
  }

  Mutex mutex_;
  std::function<Response(const SeenRequest&)> respond_ HANSA_GUARDED_BY(mutex_);
  std::vector<SeenRequest> seen_ HANSA_GUARDED_BY(mutex_);
  http::test::TestServer server_{[this](http::Request& request) { return serve(request); }};
};

}  // namespace hansa::cloud::testing
