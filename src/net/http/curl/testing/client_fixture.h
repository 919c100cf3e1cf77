// Event loops and a real HTTP client for the tests of any module.
//
//   http::curl::test::ClientFixture net;
//   auto answer = net.run(net.client().send({.url = url, .headers = {}, .body = nullptr}));
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "net/http/curl/client.h"

namespace hansa::http::curl::test {

class ClientFixture {
 public:
  // The client ignores the proxy variables of the environment.
  explicit ClientFixture(std::size_t threads = 1, ProxySettings proxies = {})
      : loops_(threads), client_(make_client(loops_, std::move(proxies))) {}

  io::HttpClient& client() { return *client_; }
  io::asio::EventLoops& loops() { return loops_; }
  io::Executor& executor(std::size_t index = 0) { return loops_.executor(index); }
  io::Clock& clock() { return *clock_; }
  io::Random& random() { return *random_; }

  // Runs `task` on a loop, blocks until it ends and returns its result.
  template <class T>
  T run(io::Task<T> task, std::size_t loop = 0) {
    if constexpr (std::is_void_v<T>) {
      io::asio::run_and_wait(executor(loop), std::move(task));
    } else {
      std::optional<T> result;
      io::asio::run_and_wait(executor(loop), store(std::move(task), result));
      return std::move(*result);
    }
  }

 private:
  template <class T>
  static io::Task<void> store(io::Task<T> task, std::optional<T>& result) {
    result.emplace(co_await std::move(task));
  }

  const std::unique_ptr<io::Clock> clock_ = io::asio::real_clock();
  const std::unique_ptr<io::Random> random_ = io::asio::real_random();
  io::asio::EventLoops loops_;
  const std::unique_ptr<io::HttpClient> client_;
};

}  // namespace hansa::http::curl::test
