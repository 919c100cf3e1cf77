// Real ports for the tests of a driver, and a loopback server that stands in for services that have no emulator.
#pragma once

#include <gtest/gtest.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "cloud/exchange.h"
#include "http/curl/testing/client_fixture.h"
#include "http/testing/socket_client.h"
#include "io/asio/posix_disk.h"
#include "object_store/driver_ports.h"

namespace hansa::cloud::testing {

struct SeenRequest {
  std::string url;  // As the driver addressed it, without the query.
  http::Query query;
  http::Headers headers;
  std::string body;

  std::string header(std::string_view name) const { return std::string(headers.get(name).value_or("")); }
  std::string parameter(std::string_view name) const { return std::string(query.get(name).value_or("")); }
  std::string form(std::string_view name) const {
    const http::Query fields = http::Query::parse(body);
    return std::string(fields.get(name).value_or(""));
  }
};

// Requests to 127.0.0.1 are sent as they are. All others reach the loopback server, which calls `respond`.
class DriverFixture final : private io::HttpClient, private io::Clock {
 public:
  DriverFixture() = default;
  ~DriverFixture() override {
    for (const std::string& path : files_) std::remove(path.c_str());
  }

  object_store::DriverPorts ports() {
    return {*this, *disk_, *this, net.random(), log_, [this](const std::string& name) { return environment[name]; }};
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
  void advance_clock(io::Duration duration) { offset_ = offset_.load() + duration; }
  // Writes or replaces a temporary file and returns its path.
  std::string write_file(const std::string& name, const std::string& text) {
    files_.push_back(::testing::TempDir() + "hansa_" + std::to_string(::getpid()) + "_" + name);
    std::ofstream(files_.back()) << text;
    return files_.back();
  }

  http::curl::test::ClientFixture net;
  std::map<std::string, std::string> environment;

 private:
  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override {
    if (!request.url.contains("://127.0.0.1:")) {
      request.headers.emplace_back("Original-Url", request.url.substr(0, request.url.find('?')));
      const std::size_t path = request.url.find('/', request.url.find("://") + 3);
      request.url = "http://127.0.0.1:" + std::to_string(server_.port()) + request.url.substr(path);
    }
    return net.client().send(std::move(request));
  }
  io::WallTime wall() const override { return clock_->wall() + offset_.load(); }
  io::MonotonicTime monotonic() const override { return clock_->monotonic() + offset_.load(); }
  io::BootTime boot() const override { return {clock_->boot().since_boot + offset_.load()}; }

  Response record(SeenRequest request) {
    const MutexLock lock(mutex_);
    seen_.push_back(std::move(request));
    return respond_(seen_.back());
  }
  io::Task<http::Response> serve(http::Request& request) {
    auto body = co_await io::read_to_end({request.body, [](io::ByteSource*) {}}, max_response_bytes);
    Response scripted = record({std::string(request.headers.get("Original-Url").value_or("")), request.query,
                                request.headers, body.value_or("")});
    http::Response response;
    response.status = scripted.status;
    for (auto& [name, value] : scripted.headers) response.headers.add(name, value);
    response.body = std::move(scripted.body);
    co_return response;
  }

  const std::unique_ptr<io::Clock> clock_ = io::asio::real_clock();
  std::atomic<io::Duration> offset_{};
  const std::unique_ptr<io::Disk> disk_ = io::asio::posix_disk();
  NullLogger log_;
  std::vector<std::string> files_;
  Mutex mutex_;
  std::function<Response(const SeenRequest&)> respond_ HANSA_GUARDED_BY(mutex_);
  std::vector<SeenRequest> seen_ HANSA_GUARDED_BY(mutex_);
  http::test::TestServer server_{[this](http::Request& request) { return serve(request); }};
};

}  // namespace hansa::cloud::testing
