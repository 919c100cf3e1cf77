#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <thread>

#include "base/io/wait.h"
#include "net/http/testing/socket_client.h"

namespace hansa::http::test::limits_test {
namespace {

using namespace std::chrono_literals;

io::MonotonicTime now() {
  return io::asio::real_clock()->monotonic();
}

Limits short_limits() {
  Limits limits;
  limits.header_timeout = std::chrono::milliseconds(100);
  limits.idle_timeout = std::chrono::milliseconds(100);
  limits.transfer_timeout = std::chrono::milliseconds(100);
  return limits;
}

// Blocks handlers until `open` is set or their request is cancelled.
struct Latch {
  std::atomic<bool> open = false;
  std::atomic<int> waiting = 0;

  io::Task<Result<void>> pass() {
    ++waiting;
    while (!open) {
      auto slept = co_await io::sleep_for(2ms);
      if (!slept) co_return slept;
    }
    co_return {};
  }
  void await_waiters(int count) const {
    while (waiting < count) std::this_thread::yield();
  }
};

TEST(Timeouts, IdleConnectionIsClosedWithoutResponse) {
  TestServer running(echo, short_limits());
  Client fresh(running.port());
  Client used(running.port());
  EXPECT_EQ(used.get("/").status, 200);
  EXPECT_EQ(fresh.rest(), "");
  EXPECT_EQ(used.rest(), "");
}

TEST(Timeouts, TricklingHeadGets408) {
  TestServer running(echo, short_limits());
  Client client(running.port());
  client.send("GET / HTTP/1.1\r\nHost: x\r\nA: ");
  const auto began = now();
  while (!client.readable(10) && now() - began < std::chrono::seconds(5)) client.send("a");
  EXPECT_EQ(client.answer().status, 408);
  EXPECT_GE(now() - began, std::chrono::milliseconds(90));
}

TEST(Timeouts, StalledBodyIsAnError) {
  TestServer running(echo, short_limits());
  Client client(running.port());
  const Answer answer = client.ask("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nhello");
  EXPECT_EQ(answer.status, 408);
  EXPECT_NE(answer.body.find("timeout"), std::string::npos) << answer.body;
}

TEST(Timeouts, SlowButSteadyBodySucceeds) {
  Limits limits = short_limits();
  limits.transfer_timeout = std::chrono::milliseconds(400);
  TestServer running(echo, limits);
  Client client(running.port());
  client.send("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 20\r\n\r\n");
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(client.readable(40));  // The total is twice the timeout.
    client.send("x");
  }
  EXPECT_EQ(client.answer().body, "PUT / 20:xxxxxxxxxxxxxxxxxxxx");
}

Limits with_min_progress(std::size_t bytes) {
  Limits limits;
  limits.transfer_timeout = 800ms;
  limits.min_progress = bytes;
  return limits;
}

TEST(Timeouts, BodyBelowMinimumProgressGets408) {
  TestServer running(echo, with_min_progress(1000));
  for (const std::string framing : {"Content-Length: 9999\r\n\r\n", "Transfer-Encoding: chunked\r\n\r\n1;"}) {
    Client client(running.port());
    client.send("PUT / HTTP/1.1\r\nHost: x\r\n" + framing);
    for (int i = 0; i < 100 && !client.readable(50); ++i) client.send("x");
    ASSERT_TRUE(client.readable(0)) << framing;
    EXPECT_EQ(client.answer().status, 408) << framing;
  }
}

TEST(Timeouts, MinimumProgressRestartsTimeout) {
  TestServer running(echo, with_min_progress(2));
  Client client(running.port());
  client.send("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 40\r\n\r\n");
  for (int i = 0; i < 40; ++i) {
    ASSERT_FALSE(client.readable(40));  // The total is twice the timeout.
    client.send("x");
  }
  EXPECT_EQ(client.answer().status, 200);
}

TEST(Timeouts, HandlerDelayDoesNotCountAgainstSender) {
  const auto busy = [](Request& request) -> io::Task<Response> {
    std::byte first[1];
    const auto got = co_await request.body->read(first);
    const auto slept = co_await io::sleep_for(1200ms);
    EXPECT_TRUE(got && slept);
    co_return co_await echo(request);
  };
  TestServer running(busy, with_min_progress(1000));
  Client client(running.port());
  client.send("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\nx");
  ASSERT_FALSE(client.readable(1500));
  client.send("y");
  EXPECT_EQ(client.answer().body, "PUT / 1:y");
}

TEST(Timeouts, DiscardingUnreadBodyIsTimeLimited) {
  TestServer running([](Request&) -> io::Task<Response> { co_return Response{}; }, short_limits());
  Client client(running.port());
  const Answer answer = client.ask("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.field("Connection"), "");
  const auto began = now();
  while (running.server().counters().connections > 0 && now() - began < std::chrono::seconds(5)) {
    client.send("a");
    client.readable(10);  // Paces the loop until the server closes the connection.
  }
  EXPECT_EQ(running.server().counters().connections, 0u);
}

TEST(Timeouts, ClientThatStopsReadingIsDisconnected) {
  TestServer running(
      [](Request&) -> io::Task<Response> {
        Response response;
        response.body = std::string(100'000'000, 'x');
        co_return response;
      },
      short_limits());
  Client client(running.port());
  client.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  const auto began = now();
  while (running.server().counters().connections == 0) std::this_thread::yield();
  while (running.server().counters().connections > 0 && now() - began < std::chrono::seconds(5)) {
    std::this_thread::yield();
  }
  EXPECT_EQ(running.server().counters().connections, 0u);
}

TEST(Timeouts, HandlerMayRunLongerThanAllTimeouts) {
  TestServer running(
      [](Request&) -> io::Task<Response> {
        const auto slept = co_await io::sleep_for(300ms);
        EXPECT_TRUE(slept);
        co_return Response{};
      },
      short_limits());
  Client client(running.port());
  EXPECT_EQ(client.get("/").status, 200);
}

TEST(ConnectionLimit, ExcessConnectionGets503) {
  Limits limits;
  limits.connections = 2;
  TestServer running(echo, limits);
  Client first(running.port());
  auto second = std::make_unique<Client>(running.port());
  EXPECT_EQ(first.get("/").status, 200);
  EXPECT_EQ(second->get("/").status, 200);
  {
    Client third(running.port());
    EXPECT_EQ(third.get("/").status, 503);
    EXPECT_TRUE(third.closed());
  }
  EXPECT_EQ(first.get("/").status, 200);
  EXPECT_EQ(running.server().counters().refused, 1u);
  EXPECT_EQ(running.server().counters().connections, 2u);
  second.reset();
  while (running.server().counters().connections > 1) std::this_thread::yield();
  EXPECT_EQ(Client(running.port()).get("/").status, 200);
}

constexpr in_addr_t another_client = INADDR_LOOPBACK + 1;

std::vector<std::unique_ptr<Client>> served_clients(const TestServer& running, int count) {
  std::vector<std::unique_ptr<Client>> out;
  for (int i = 0; i < count; ++i) {
    out.push_back(std::make_unique<Client>(running.port()));
    EXPECT_EQ(out.back()->get("/").status, 200);
  }
  return out;
}

TEST(ClientLimit, AGreedyClientCannotKeepOthersOut) {
  Limits limits;
  limits.connections = 4;
  limits.connections_per_client = 3;
  TestServer running(echo, limits);
  const auto greedy = served_clients(running, 3);
  Client fourth(running.port());
  const Answer refusal = fourth.get("/");
  EXPECT_EQ(refusal.status, 429);
  EXPECT_EQ(refusal.field("Retry-After"), "1");
  EXPECT_TRUE(fourth.closed());
  Client other(running.port(), another_client);
  EXPECT_EQ(other.get("/").status, 200);
  EXPECT_EQ(running.server().counters().refused, 1u);
  EXPECT_EQ(running.server().counters().refused_clients, 1u);
  // This connection exceeds the server's limit but not the client's.
  EXPECT_EQ(Client(running.port(), another_client).get("/").status, 503);
  EXPECT_EQ(running.server().counters().refused, 2u);
  EXPECT_EQ(running.server().counters().refused_clients, 1u);
}

TEST(ClientLimit, ExemptConnectionCountsOnlyForTheServer) {
  Limits limits;
  limits.connections = 3;
  limits.connections_per_client = 1;
  limits.files = 100;
  TestServer running(
      [](Request& request) -> io::Task<Response> {
        if (request.target == "/peer") request.exempt_from_client_limits();
        co_return Response{};
      },
      limits);
  Client first(running.port());
  EXPECT_EQ(first.get("/peer").status, 200);
  EXPECT_EQ(first.get("/peer").status, 200);
  Client second(running.port());
  EXPECT_EQ(second.get("/peer").status, 200);
  Client third(running.port());
  EXPECT_EQ(third.get("/").status, 200);
  EXPECT_EQ(Client(running.port()).get("/peer").status, 503);
}

TEST(ClientLimit, ClosedConnectionFreesQuota) {
  Limits limits;
  limits.connections_per_client = 1;
  TestServer running(echo, limits);
  for (int i = 0; i < 20; ++i) {
    {
      Client client(running.port());
      EXPECT_EQ(client.get("/").status, 200);
      EXPECT_EQ(Client(running.port()).get("/").status, 429);
    }
    while (running.server().counters().connections > 0) std::this_thread::yield();
  }
}

TEST(ClientLimit, PipelinedRequestsRunSequentially) {
  std::atomic<int> active = 0;
  std::atomic<int> max_active = 0;
  TestServer running([&](Request&) -> io::Task<Response> {
    max_active = std::max(max_active.load(), ++active);
    static_cast<void>(co_await io::sleep_for(5ms));  // Gives the other requests a chance to start.
    --active;
    co_return Response{};
  });
  Client client(running.port());
  for (int i = 0; i < 5; ++i) client.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  for (int i = 0; i < 5; ++i) EXPECT_EQ(client.answer().status, 200);
  EXPECT_EQ(max_active, 1);
}

TEST(ClientLimit, ZeroIsNoLimit) {
  Limits limits;
  limits.connections = 8;
  limits.connections_per_client = 0;
  TestServer running(echo, limits);
  const auto clients = served_clients(running, 8);
  EXPECT_EQ(Client(running.port(), another_client).get("/").status, 503);
}

// Returns a handler that blocks "/wait" until the latch opens and serves other paths immediately.
Handler blocking_handler(Latch& latch) {
  return [&latch](Request& request) -> io::Task<Response> {
    if (request.target == "/wait") static_cast<void>(co_await latch.pass());
    co_return Response{};
  };
}

// Connects without sending a request, so the connection uses exactly one file.
std::unique_ptr<Client> idle_client(TestServer& running) {
  const auto before = running.server().counters().connections;
  auto client = std::make_unique<Client>(running.port());
  while (running.server().counters().connections == before) std::this_thread::yield();
  return client;
}

std::unique_ptr<Client> active_client(TestServer& running, Latch& latch) {
  const int before = latch.waiting;
  auto client = idle_client(running);
  client->send("GET /wait HTTP/1.1\r\nHost: x\r\n\r\n");
  latch.await_waiters(before + 1);
  return client;
}

TEST(FileLimit, IdleConnectionUsesOneFileAndActiveOneTwo) {
  Latch latch;
  TestServer running(blocking_handler(latch), {.connections_per_client = 0, .files = 4});
  const auto first = idle_client(running);
  const auto second = idle_client(running);
  const auto busy = active_client(running, latch);
  EXPECT_EQ(Client(running.port()).get("/").status, 503);
  const Answer refusal = first->get("/");
  EXPECT_EQ(refusal.status, 503);
  EXPECT_EQ(refusal.field("Retry-After"), "1");
  EXPECT_TRUE(first->closed());
  EXPECT_EQ(running.server().counters().refused, 2U);
  latch.open = true;
  EXPECT_EQ(busy->answer().status, 200);
  EXPECT_EQ(busy->get("/").status, 200);
}

TEST(FileLimit, FilesAreReleasedHoweverRequestsEnd) {
  TestServer running(echo, {.connections_per_client = 1, .files = 2});
  for (int i = 0; i < 10; ++i) {
    {
      Client client(running.port());
      EXPECT_EQ(client.get("/").status, 200);
      EXPECT_EQ(client.get("/").status, 200);
      client.send("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nnot all of it");
    }
    while (running.server().counters().connections > 0) std::this_thread::yield();
  }
}

TEST(FileLimit, BusyClientCannotUseAllFiles) {
  Latch latch;
  TestServer running(blocking_handler(latch), {.files = 8});
  const std::array greedy = {active_client(running, latch), active_client(running, latch),
                             active_client(running, latch)};
  EXPECT_EQ(Client(running.port()).get("/").status, 429);
  EXPECT_EQ(Client(running.port(), another_client).get("/").status, 200);
  latch.open = true;
  for (const auto& client : greedy) EXPECT_EQ(client->answer().status, 200);
}

TEST(Drain, FinishesActiveRequestsClosesIdleConnectionsAndRefusesNewOnes) {
  Latch latch;
  TestServer running([&latch](Request& request) -> io::Task<Response> {
    if (request.target == "/wait") {
      auto passed = co_await latch.pass();
      EXPECT_TRUE(passed);
    }
    Response response;
    response.body = "done";
    co_return response;
  });
  auto owned = std::make_unique<Client>(running.port());
  Client& busy = *owned;
  // Connections are spread evenly, so every loop gets an idle one. Once all are closed, every loop is draining.
  std::vector<std::unique_ptr<Client>> idle;
  for (int i = 0; i < 3; ++i) {
    idle.push_back(std::make_unique<Client>(running.port()));
    EXPECT_EQ(idle.back()->get("/").status, 200);
  }
  busy.send("GET /wait HTTP/1.1\r\nHost: x\r\n\r\n");
  latch.await_waiters(1);
  std::thread stopper([&] { running.server().stop(); });
  for (const auto& client : idle) EXPECT_TRUE(client->closed());
  EXPECT_FALSE(Client(running.port()).connected());
  EXPECT_FALSE(busy.readable(0));
  latch.open = true;
  const Answer answer = busy.answer();
  EXPECT_EQ(answer.body, "done");
  EXPECT_EQ(answer.field("Connection"), "close");
  EXPECT_TRUE(busy.closed());
  owned.reset();  // Otherwise the server lingers until the client closes.
  stopper.join();
}

TEST(Drain, CancelsRequestsAfterDrainTimeout) {
  Latch latch;
  Limits limits;
  limits.drain_timeout = std::chrono::milliseconds(50);
  std::atomic<bool> cancelled = false;
  TestServer running(
      [&](Request&) -> io::Task<Response> {
        auto passed = co_await latch.pass();
        cancelled = !passed && passed.error().code == ErrorCode::cancelled;
        co_return Response{};
      },
      limits);
  Client client(running.port());
  client.send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  Client reading(running.port());
  reading.send("GET / HTTP/1.1\r\nHos");
  latch.await_waiters(1);
  running.server().stop();
  EXPECT_TRUE(cancelled);
  EXPECT_EQ(running.server().counters().connections, 0u);
}

TEST(Drain, UnderLoadEveryRequestIsAnsweredOrNeverBegun) {
  TestServer running(echo);
  std::atomic<bool> stopping = false;
  std::atomic<int> answered = 0;
  std::atomic<int> torn = 0;
  std::vector<std::thread> clients;
  for (int i = 0; i < 4; ++i) {
    clients.emplace_back([&] {
      while (!stopping) {
        Client client(running.port());
        if (!client.connected()) return;
        for (int k = 0; k < 50; ++k) {
          if (!client.send("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello")) break;
          const Answer answer = client.answer();
          if (answer.status == 0) break;  // The server closed the connection between requests.
          if (answer.body != "PUT / 5:hello") ++torn;
          ++answered;
          if (answer.field("Connection") == "close") break;
        }
      }
    });
  }
  while (answered < 2000) std::this_thread::yield();
  running.server().stop();
  stopping = true;
  for (auto& client : clients) client.join();
  EXPECT_EQ(torn, 0);
  EXPECT_EQ(running.server().counters().connections, 0u);
}

TEST(Drain, StopIsIdempotent) {
  TestServer running(echo);
  running.server().stop();
  running.server().stop();
}

}  // namespace
}  // namespace hansa::http::test::limits_test
