// Tests that servers and clients count the body bytes that they transfer.
#include "base/io/traffic.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <thread>

#include "net/http/client/client.h"
#include "net/http/pacing/pacer.h"
#include "net/http/testing/certificates.h"
#include "net/http/testing/socket_client.h"

namespace hansa::http::test::traffic_test {
namespace {

constexpr std::size_t text_bytes = 1'000;
constexpr std::size_t file_bytes = 1'500'000;
constexpr std::size_t stream_bytes = 300'000;

FileBody file_of(std::size_t bytes) {
  char path[] = "/tmp/hansa_http_XXXXXX";
  const int file = ::mkstemp(path);
  ::unlink(path);
  EXPECT_EQ(::ftruncate(file, static_cast<off_t>(bytes)), 0);
  std::shared_ptr<void> keep(nullptr, [file](void*) { ::close(file); });
  return {.descriptor = file, .offset = 0, .length = bytes, .keep = std::move(keep), .prepare = nullptr};
}

class Zeros final : public io::ByteSource {
 public:
  explicit Zeros(std::size_t bytes) : left_(bytes) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    const std::size_t bytes = std::min(out.size(), left_);
    std::ranges::fill(out.first(bytes), std::byte{0});
    left_ -= bytes;
    co_return bytes;
  }

 private:
  std::size_t left_;
};

// Reads the whole request body, then responds with the kind of body that the path selects.
io::Task<Response> serve(Request& request) {
  std::vector<std::byte> buffer(50'000);
  for (;;) {
    const auto bytes = co_await request.body->read(buffer);
    if (!bytes || *bytes == 0) break;
  }
  Response response;
  if (request.target == "/text") response.body = std::string(text_bytes, 'x');
  if (request.target == "/file") response.body = file_of(file_bytes);
  if (request.target == "/stream") response.body = StreamBody{std::make_shared<Zeros>(stream_bytes), stream_bytes};
  if (request.target == "/chunked") response.body = StreamBody{std::make_shared<Zeros>(stream_bytes), std::nullopt};
  if (request.target == "/parts") {
    std::vector<std::variant<std::string, FileBody>> parts;
    parts.emplace_back(std::string(text_bytes, 'x'));
    parts.emplace_back(file_of(file_bytes));
    response.body = std::move(parts);
  }
  co_return response;
}

io::Task<void> ask(http::Client* client, std::string address, ClientRequest request) {
  auto answer = co_await client->send(std::move(address), std::move(request));
  if (!answer) {
    ADD_FAILURE() << describe(answer.error());
    co_return;
  }
  std::vector<std::byte> buffer(50'000);
  for (;;) {
    const auto bytes = co_await answer->body->read(buffer);
    EXPECT_TRUE(bytes) << describe(bytes.error());
    if (!bytes || *bytes == 0) co_return;
  }
}

struct Moved {
  std::uint64_t sent = 0;
  std::uint64_t received = 0;
  bool operator==(const Moved&) const = default;
};
Moved moved(const io::Traffic& traffic) {
  return {.sent = traffic.sent(), .received = traffic.received()};
}

class TrafficTest : public testing::TestWithParam<bool> {
 protected:
  // Sends one request, checks that both sides counted the same bytes, and returns the server's counts.
  Moved exchange(Method method, const std::string& target, std::size_t body = 0, bool chunked = false) {
    io::Traffic server_traffic;
    io::Traffic client_traffic;
    {
      TestServer running(serve, {}, GetParam() ? std::optional(setup.files) : std::nullopt, &server_traffic);
      io::asio::EventLoops loops{1};
      ClientOptions options;
      options.traffic = &client_traffic;
      if (GetParam()) options.tls = ClientTls{.ca = setup.directory / "cert.pem", .certificate = {}, .key = {}};
      auto client = http::Client::make(loops, std::move(options));
      EXPECT_TRUE(client) << describe(client.error());
      ClientRequest request;
      request.method = method;
      request.target = target;
      request.identity = "first.example";
      if (body > 0) request.body = std::make_shared<Zeros>(body);
      if (body > 0 && !chunked) request.length = body;
      const std::string address = "127.0.0.1:" + std::to_string(running.port());
      io::asio::run_and_wait(loops.executor(0), ask(client->get(), address, std::move(request)));
    }  // The server has stopped, so its counts are final.
    EXPECT_EQ(moved(client_traffic), (Moved{.sent = server_traffic.received(), .received = server_traffic.sent()}))
        << target;
    return moved(server_traffic);
  }

  const TlsDirectory setup;
};

TEST_P(TrafficTest, BodiesAreCountedOnBothSidesWithoutHeadsAndFraming) {
  EXPECT_EQ(exchange(Method::get, "/text"), (Moved{.sent = text_bytes, .received = 0}));
  EXPECT_EQ(exchange(Method::get, "/file"), (Moved{.sent = file_bytes, .received = 0}));
  EXPECT_EQ(exchange(Method::get, "/stream"), (Moved{.sent = stream_bytes, .received = 0}));
  EXPECT_EQ(exchange(Method::get, "/chunked"), (Moved{.sent = stream_bytes, .received = 0}));
  EXPECT_EQ(exchange(Method::get, "/parts"), (Moved{.sent = text_bytes + file_bytes, .received = 0}));
  EXPECT_EQ(exchange(Method::put, "/none", 700'000), (Moved{.sent = 0, .received = 700'000}));
  EXPECT_EQ(exchange(Method::put, "/text", 700'000, true), (Moved{.sent = text_bytes, .received = 700'000}));
}

TEST(PacedTraffic, ClientsOfSeveralLoopsGetEveryKindOfBodyWhole) {
  const auto clock = io::asio::real_clock();
  Pacer pacer(40'000'000, *clock);
  io::Traffic traffic;
  const TestServer running(serve, {}, std::nullopt, &traffic, &pacer);
  std::vector<std::jthread> clients;
  for (in_addr_t i = 0; i < 8; ++i) {
    clients.emplace_back([&running, i] {
      Client client(running.port(), INADDR_LOOPBACK + i);
      EXPECT_EQ(client.get("/file").body.size(), file_bytes);
      EXPECT_EQ(client.get("/text").body.size(), text_bytes);
      EXPECT_EQ(client.get("/stream").body.size(), stream_bytes);
      EXPECT_EQ(client.get("/chunked").body.size(), stream_bytes);
      EXPECT_EQ(client.get("/parts").body.size(), text_bytes + file_bytes);
      client.send("GET /file HTTP/1.1\r\nHost: x\r\n\r\n");  // The client leaves while the response waits.
    });
  }
}

INSTANTIATE_TEST_SUITE_P(PlainAndTls, TrafficTest, testing::Bool(),
                         [](const auto& p) { return p.param ? "tls" : "plain"; });

}  // namespace
}  // namespace hansa::http::test::traffic_test
