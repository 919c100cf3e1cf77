#include "net/http/curl/client.h"

#include <dlfcn.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netdb.h>

#include <atomic>
#include <future>
#include <string>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/scope.h"
#include "base/io/wait.h"
#include "net/http/curl/testing/client_fixture.h"
#include "net/http/curl/testing/raw_server.h"
#include "net/http/testing/certificates.h"
#include "net/http/testing/socket_client.h"

// Replaces the C library's resolver, so that one name hangs for as long as a test wants.
static std::atomic<bool> resolver_entered = false;
static std::atomic<bool> resolver_released = false;
extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** result) {
  if (name != nullptr && std::string_view(name) == "hangs.test") {
    resolver_entered = true;
    resolver_released.wait(false);
    return EAI_AGAIN;
  }
  return reinterpret_cast<decltype(&getaddrinfo)>(::dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, result);
}

namespace hansa::http::curl::test::client_test {
namespace {

using namespace std::chrono_literals;
using http::test::Identity;
using http::test::TestServer;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

constexpr std::string_view ok_response = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

io::HttpExchange request_for(std::string url, std::string method = "GET", std::string body = {}) {
  io::HttpExchange request;
  request.method = std::move(method);
  request.url = std::move(url);
  request.connect_timeout = 60s;
  request.body_size = body.size();
  if (!body.empty()) request.body = std::make_shared<io::BufferedSource>(std::move(body));
  return request;
}

// Returns "STATUS BODY", or "CODE: MESSAGE" if the request or the body fails.
io::Task<std::string> outcome(io::HttpClient& client, io::HttpExchange request) {
  const auto text = [](const Error& error) { return std::string(hansa::to_string(error.code)) + ": " + error.message; };
  const auto answer = co_await client.send(std::move(request));
  if (!answer) co_return text(answer.error());
  const auto body = co_await io::read_to_end(answer->body, 64 * MiB);
  co_return body ? std::to_string(answer->status) + " " + *body : text(body.error());
}

// Responds to each request with its own head.
void reflect(const RawConnection& connection) {
  for (std::string head; !(head = connection.read_head()).empty();) {
    connection.write("HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(head.size()) + "\r\n\r\n" + head);
  }
}

auto respond_with(std::string response) {
  return [response](const RawConnection& connection) {
    connection.read_head();
    connection.write(response);
  };
}

void stay_silent(const RawConnection& connection) {
  connection.drain();
}

std::string numbered_text(std::size_t size) {
  std::string text;
  while (text.size() < size) text += std::to_string(text.size()) + std::string(997, 'x');
  text.resize(size);
  return text;
}

// Supplies one byte per read, after a pause.
class SlowSource final : public io::ByteSource {
 public:
  explicit SlowSource(io::Duration pause) : pause_(pause) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause_));
    out[0] = std::byte{'s'};
    co_return std::size_t{1};
  }

 private:
  io::Duration pause_;
};

class CurlClientTest : public testing::Test {
 protected:
  std::string fetch(io::HttpExchange request) { return net.run(outcome(net.client(), std::move(request))); }
  ClientFixture net{2};
};

TEST_F(CurlClientTest, SendsTheRequestAsWrittenAndReusesTheConnection) {
  const RawServer server(reflect);
  const std::string host = "Host: 127.0.0.1:" + std::to_string(server.port()) + "\r\n";
  const std::string target = "/a/../b//./%2f%2F%7e+?x=%2B&y&z=a/b";
  auto request = request_for(server.url(target));
  request.headers = {{"X-Empty", ""}, {"X-Twice", "1"}, {"X-Twice", "2"}};
  EXPECT_EQ(fetch(request),
            "200 GET " + target + " HTTP/1.1\r\n" + host + "X-Empty:\r\nX-Twice: 1\r\nX-Twice: 2\r\n\r\n");
  EXPECT_EQ(fetch(request_for(server.url(), "POST")), "200 POST / HTTP/1.1\r\n" + host + "Content-Length: 0\r\n\r\n");
  request = request_for(server.url(), "DELETE");
  request.headers = {{"host", "other"}, {"accept", "a/b"}};
  EXPECT_EQ(fetch(request), "200 DELETE / HTTP/1.1\r\nHost: other\r\naccept: a/b\r\n\r\n");
  EXPECT_EQ(server.connections(), 1);
}

TEST_F(CurlClientTest, RefusesUnusableRequestsWithoutConnecting) {
  const RawServer server(reflect);
  for (const std::string& url : std::vector<std::string>{
           "file:///etc/passwd", "ftp://127.0.0.1/", "127.0.0.1", "http://", "http://user:secret@127.0.0.1/",
           server.url("/a b?secret"), server.url("/\r\nX: y"), server.url("/#a")}) {
    EXPECT_THAT(fetch(request_for(url)), testing::AllOf(StartsWith("invalid"), Not(HasSubstr("secret")))) << url;
  }
  for (const auto& header : io::HttpHeaders{{"A", "b\r\nC: d"},
                                            {"A: b", "c"},
                                            {"", "a"},
                                            {"Content-Length", "7"},
                                            {"Transfer-Encoding", "chunked"},
                                            {"A", std::string("a\0b", 3)}}) {
    auto request = request_for(server.url());
    request.headers = {header};
    EXPECT_THAT(fetch(request), StartsWith("invalid")) << header.first;
  }
  EXPECT_THAT(fetch(request_for(server.url(), "GET / HTTP/1.1\r\nX:")), StartsWith("invalid"));
  EXPECT_EQ(server.connections(), 0);
}

TEST_F(CurlClientTest, SendsNothingToAForbiddenAddressAlsoOverAnOpenConnection) {
  const RawServer server(reflect);
  auto forbidden = request_for(server.url());
  forbidden.deepest_address = io::AddressClass::private_network;
  EXPECT_THAT(fetch(forbidden), testing::AllOf(StartsWith("precondition"), HasSubstr("loopback")));
  EXPECT_EQ(server.connections(), 0);
  EXPECT_EQ(net.run(net.client().send(request_for(server.url()))).value().server_address, io::AddressClass::local);
  EXPECT_THAT(fetch(request_for(server.url())), StartsWith("200"));
  EXPECT_THAT(fetch(forbidden), StartsWith("precondition"));
}

TEST_F(CurlClientTest, ReturnsTheFinalResponseUnchanged) {
  const RawServer server(
      respond_with("HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 307 Moved\r\nLocation: /b\r\n"
                   "Content-Encoding:  gzip \r\nTransfer-Encoding: chunked\r\n\r\n"
                   "3\r\nraw\r\n0\r\nTrailer: x\r\n\r\n"));
  const auto answer = net.run(net.client().send(request_for(server.url())));
  ASSERT_TRUE(answer) << describe(answer.error());
  EXPECT_EQ(answer->status, 307);
  EXPECT_EQ(answer->headers,
            (io::HttpHeaders{{"Location", "/b"}, {"Content-Encoding", "gzip"}, {"Transfer-Encoding", "chunked"}}));
  EXPECT_EQ(net.run(io::read_to_end(answer->body, 10)).value(), "raw");
}

TEST_F(CurlClientTest, HeadHasNoBody) {
  const RawServer server([](const RawConnection& connection) {
    while (!connection.read_head().empty()) connection.write("HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n");
  });
  for (int i = 0; i < 2; ++i) EXPECT_EQ(fetch(request_for(server.url(), "HEAD")), "200 ");
  EXPECT_EQ(server.connections(), 1);
}

TEST_F(CurlClientTest, BrokenResponsesFail) {
  std::string large = "HTTP/1.1 200 OK\r\n";
  for (int i = 0; i < 100; ++i) large += "X: " + std::string(1000, 'x') + "\r\n";
  for (const std::string& response : std::vector<std::string>{
           "", "not HTTP\r\n\r\n", "HTTP/1.1 200 OK\r\nA: b\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nabc",
           "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n", large + "\r\n"}) {
    const RawServer server(respond_with(response));
    EXPECT_THAT(fetch(request_for(server.url())), StartsWith("disconnected")) << response.substr(0, 60);
  }
}

TEST_F(CurlClientTest, ConcurrentLargeBodiesArriveIntactOnEveryLoop) {
  TestServer server(http::test::echo);
  const std::string url = "http://localhost:" + std::to_string(server.port()) + "/";
  const auto one = [&](std::size_t size) -> io::Task<void> {
    const std::string body = numbered_text(size);
    const std::string echoed = co_await outcome(net.client(), request_for(url, "PUT", body));
    EXPECT_TRUE(echoed == "200 PUT / " + std::to_string(size) + ":" + body) << echoed.substr(0, 100);
  };
  const auto all = [&]() -> io::Task<void> {
    io::TaskScope scope((co_await io::current_context()).executor());
    for (const std::size_t size : {0UL, 1UL, 128 * KiB, 128 * KiB + 1, MiB, 5 * MiB + 3}) scope.spawn("put", one(size));
    co_await scope.join();
  };
  net.run(all(), 0);
  net.run(all(), 1);
}

TEST_F(CurlClientTest, AnUnreadBodyStopsTheServerAndDoesNotTimeOut) {
  constexpr std::size_t size = 48 * MiB;
  const std::string piece = numbered_text(64 * KiB);
  std::atomic<std::size_t> written = 0;
  const RawServer server([&](const RawConnection& connection) {
    connection.read_head();
    connection.write("HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(size) + "\r\n\r\n");
    while (written < size && connection.write(piece)) written += piece.size();
  });
  auto request = request_for(server.url());
  request.idle_timeout = 2s;
  const auto answer = net.run(net.client().send(request));
  ASSERT_TRUE(answer);
  ASSERT_TRUE(net.run(io::sleep_for(2600ms)));
  EXPECT_LT(written, size / 2);
  const auto body = net.run(io::read_to_end(answer->body, size));
  ASSERT_TRUE(body) << describe(body.error());
  ASSERT_EQ(body->size(), size);
  for (std::size_t at = 0; at < size; at += piece.size()) ASSERT_EQ(body->compare(at, piece.size(), piece), 0) << at;
}

TEST_F(CurlClientTest, ASlowRequestBodyDoesNotTimeOut) {
  TestServer server(http::test::echo);
  auto request = request_for("http://127.0.0.1:" + std::to_string(server.port()) + "/", "PUT", "s");
  request.body = std::make_shared<SlowSource>(2600ms);
  request.idle_timeout = 2s;
  EXPECT_EQ(fetch(request), "200 PUT / 1:s");
}

TEST_F(CurlClientTest, ASilentServerTimesOutInEveryPhase) {
  const RawServer silent(stay_silent);
  const RawServer stalled([](const RawConnection& connection) {
    connection.read_head();
    connection.write("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nabc");
    connection.drain();
  });
  for (auto request : {request_for(silent.url()), request_for(silent.url(), "PUT", "a"), request_for(stalled.url())}) {
    request.idle_timeout = 50ms;
    EXPECT_THAT(fetch(request), StartsWith("timeout"));
  }
  auto handshake = request_for("https://127.0.0.1:" + std::to_string(silent.port()));
  handshake.tls.verify = false;
  handshake.connect_timeout = 200ms;
  handshake.idle_timeout = 10ms;
  EXPECT_THAT(fetch(handshake), StartsWith("unavailable"));
  EXPECT_THAT(fetch(request_for("http://127.0.0.1:1/?secret")),
              testing::AllOf(StartsWith("unavailable: request to http://127.0.0.1:1"), Not(HasSubstr("secret"))));
}

TEST_F(CurlClientTest, ARejectionEndsTheUpload) {
  for (const std::string header : {"", "Connection: close\r\n"}) {
    const RawServer server([&](const RawConnection& connection) {
      connection.read_head();
      connection.write("HTTP/1.1 403 No\r\n" + header + "Transfer-Encoding: chunked\r\n\r\n2\r\nno\r\n0\r\n\r\n");
      connection.drain();
    });
    auto request = request_for(server.url(), "PUT", "never sent");
    request.body = std::make_shared<SlowSource>(1h);
    EXPECT_EQ(fetch(request), "403 no");
    EXPECT_EQ(fetch(request_for(server.url(), "PUT", std::string(16 * MiB, 'x'))), "403 no");
    EXPECT_EQ(fetch(request_for(server.url())), "403 no");
    EXPECT_EQ(server.connections(), 3);
  }
}

TEST_F(CurlClientTest, AShortRequestBodyFails) {
  const RawServer server(stay_silent);
  auto request = request_for(server.url(), "PUT", "abc");
  request.body_size = 5;
  EXPECT_THAT(fetch(request), testing::AllOf(StartsWith("invalid"), HasSubstr("2 bytes early")));
}

TEST_F(CurlClientTest, ARequestOnAReusedConnectionIsNotRepeated) {
  for (const auto& [method, body] : io::HttpHeaders{{"GET", ""}, {"POST", ""}, {"PUT", "body"}}) {
    std::atomic<int> requests = 0;
    const RawServer server([&](const RawConnection& connection) {
      while (!connection.read_head().empty() && ++requests != 2) connection.write(ok_response);
    });
    ASSERT_EQ(fetch(request_for(server.url())), "200 ok");
    EXPECT_THAT(fetch(request_for(server.url(), method, body)), StartsWith("disconnected")) << method;
    EXPECT_EQ(requests, 2) << method;
  }
}

TEST_F(CurlClientTest, CancellationAndDroppingABodyCloseTheConnection) {
  for (const bool responds : {false, true}) {
    std::promise<void> closed;
    std::atomic<bool> received = false;
    const RawServer server([&](const RawConnection& connection) {
      connection.read_head();
      if (responds) connection.write("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n");
      received = true;
      connection.drain();
      closed.set_value();
    });
    Result<io::HttpAnswer> answer;
    const auto send = [&]() -> io::Task<void> { answer = co_await net.client().send(request_for(server.url())); };
    io::asio::run_until_stopped(net.executor(), send(), [&] { return !responds && received; });
    EXPECT_TRUE(responds ? answer.has_value() : answer.error().code == ErrorCode::cancelled);
    answer = io::HttpAnswer{};  // Drops the body on a thread that is not its loop.
    EXPECT_EQ(closed.get_future().wait_for(60s), std::future_status::ready);
  }
}

TEST_F(CurlClientTest, AHangingResolverBlocksNeitherCancellationNorTheConnectTimeout) {
  std::string result;
  auto request = request_for("http://hangs.test/");
  const auto send = [&]() -> io::Task<void> { result = co_await outcome(net.client(), request); };
  io::asio::run_until_stopped(net.executor(), send(), [] { return resolver_entered.load(); });
  EXPECT_THAT(result, StartsWith("cancelled"));
  request.connect_timeout = 50ms;
  EXPECT_THAT(fetch(request), StartsWith("unavailable"));
  resolver_released = true;
  resolver_released.notify_all();
}

TEST_F(CurlClientTest, ABodyMayOutliveTheClientAndTheClientMayOutliveTheLoopThreads) {
  const RawServer server([](const RawConnection& connection) {
    connection.read_head();
    connection.write("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n");
    connection.drain();
  });
  auto client = make_client(net.loops(), {});
  const auto orphan = net.run(client->send(request_for(server.url())));
  client.reset();
  EXPECT_EQ(net.run(io::read_to_end(orphan.value().body, 5)).error().code, ErrorCode::cancelled);
  const auto running = net.run(net.client().send(request_for(server.url())));
  net.loops().stop();
}

class CurlTlsTest : public CurlClientTest {
 protected:
  CurlTlsTest() {
    authority.write(directory / "content", directory / "other.key");
    Identity("localhost", &authority).write(directory / "cert.pem", directory / "key.pem");
    Identity("alice", &authority).write(directory / "alice.pem", directory / "alice.key");
  }
  static io::Task<Response> name_client(Request& request) {
    Response response;
    response.body = "hello " + (request.connection.certificate ? request.connection.certificate->common_name : "");
    co_return response;
  }
  TestServer start() {
    return TestServer(name_client, {}, TlsFiles{directory / "cert.pem", directory / "key.pem", directory / "content"});
  }
  static io::HttpExchange secure(const std::string& host, std::uint16_t port, io::HttpTls tls) {
    auto request = request_for("https://" + host + ":" + std::to_string(port) + "/");
    request.tls = std::move(tls);
    return request;
  }
  io::HttpTls trusting(const std::string& ca, const std::string& certificate = {}, const std::string& key = {}) const {
    return {{directory / ca}, certificate.empty() ? "" : directory / certificate, key.empty() ? "" : directory / key};
  }

  const http::test::Directory directory;
  const Identity authority{"authority"};
  const io::HttpTls insecure{{}, "", "", false};
};

TEST_F(CurlTlsTest, EachRequestUsesItsOwnSettingsDespiteOpenConnections) {
  const TestServer server = start();
  const auto get = [&](io::HttpTls tls) { return fetch(secure("localhost", server.port(), std::move(tls))); };
  EXPECT_EQ(get(trusting("content", "alice.pem", "alice.key")), "200 hello alice");
  EXPECT_EQ(get(trusting("content")), "200 hello ");
  EXPECT_EQ(get(insecure), "200 hello ");
  EXPECT_THAT(get({}), StartsWith("denied"));
  EXPECT_THAT(get(trusting("alice.pem")), StartsWith("denied"));
  EXPECT_THAT(fetch(secure("127.0.0.1", server.port(), trusting("content"))), StartsWith("denied"));
}

TEST_F(CurlTlsTest, UnusableFilesAreNamed) {
  for (const auto& [tls, file] :
       std::vector<std::pair<io::HttpTls, std::string>>{{trusting("missing"), "missing"},
                                                        {trusting("key.pem"), "key.pem"},
                                                        {trusting("content", "alice.pem", "other.key"), "other.key"},
                                                        {trusting("content", "alice.pem"), "alice.pem"}}) {
    EXPECT_THAT(fetch(secure("localhost", 1, tls)), testing::AllOf(StartsWith("invalid"), HasSubstr(directory / file)));
  }
}

TEST_F(CurlTlsTest, ARejectedClientCertificateIsReportedAsDenied) {
  // This server keeps the socket open after its alert. A reset could discard the alert before the client reads it.
  const RawServer server([&](const RawConnection& connection) {
    const std::unique_ptr<SSL_CTX, http::test::Free> context(SSL_CTX_new(TLS_server_method()));
    SSL_CTX_use_certificate(context.get(), authority.certificate.get());
    SSL_CTX_use_PrivateKey(context.get(), authority.key.get());
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    const std::unique_ptr<SSL, http::test::Free> session(SSL_new(context.get()));
    SSL_set_fd(session.get(), connection.socket);
    SSL_accept(session.get());
    connection.drain();
  });
  EXPECT_THAT(fetch(secure("localhost", server.port(), insecure)), StartsWith("denied"));
  const io::HttpTls unknown{{}, directory / "alice.pem", directory / "alice.key", false};
  EXPECT_THAT(fetch(secure("localhost", server.port(), unknown)), StartsWith("denied"));
}

TEST_F(CurlTlsTest, ProxiesForwardHttpAndTunnelHttps) {
  Identity("bucket.test", &authority).write(directory / "cert.pem", directory / "key.pem");
  const TestServer server = start();
  const RawServer forwarder(reflect);
  const RawServer tunnel([&](const RawConnection& connection) {
    const std::string head = connection.read_head();
    const bool allowed = head.starts_with("CONNECT bucket.test:443 ") && head.contains("Basic dTpw");
    connection.write(allowed ? "HTTP/1.1 200 OK\r\n\r\n" : "HTTP/1.1 403 No\r\nContent-Length: 0\r\n\r\n");
    if (allowed) connection.tunnel_to(server.port());
  });
  ClientFixture proxied(1, {forwarder.url(), "http://u:p@127.0.0.1:" + std::to_string(tunnel.port()), ""});
  const auto get = [&](io::HttpExchange request) { return proxied.run(outcome(proxied.client(), std::move(request))); };
  EXPECT_THAT(get(request_for("http://bucket.test/a/../%2F?b")), StartsWith("200 GET http://bucket.test/a/../%2F?b "));
  EXPECT_EQ(get(secure("bucket.test", 443, trusting("content"))), "200 hello ");
  EXPECT_THAT(get(secure("other.test", 443, insecure)), testing::AllOf(StartsWith("unavailable"), HasSubstr("403")));
  auto direct = request_for("http://0.0.0.0:" + std::to_string(forwarder.port()) + "/");
  EXPECT_THAT(get(direct), StartsWith("200 GET http://"));
  direct.use_proxy = false;
  EXPECT_THAT(get(direct), StartsWith("200 GET / "));

  ClientFixture broken(1, {"http://u:secret@[", "", ""});
  EXPECT_THAT(broken.run(outcome(broken.client(), request_for("http://bucket.test/"))),
              testing::AllOf(HasSubstr("HTTP_PROXY"), Not(HasSubstr("secret"))));
}

TEST(CurlProxyTest, ExceptionsFollowTheRulesOfGo) {
  const ProxySettings settings{
      "plain", "secure", "Example.com, .below.org,*.star.org,,port.net:8443,10.1.0.0/17,192.0.2.1,[fd00::1]:8443"};
  for (const char* host : {"example.com", "a.example.com", "a.below.org", "a.star.org", "port.net", "10.1.127.1",
                           "192.0.2.1", "fd00:0::1", "localhost", "127.0.0.2", "::1"}) {
    EXPECT_EQ(proxy_for(settings, {true, host, 8443}), "") << host;
  }
  for (const char* host : {"badexample.com", "below.org", "star.org", "port.net", "10.1.128.1", "fd00::1"}) {
    EXPECT_EQ(proxy_for(settings, {true, host, 443}), "secure") << host;
  }
  EXPECT_EQ(proxy_for(settings, {false, "a", 80}), "plain");
  EXPECT_EQ(proxy_for({"plain", "", "*"}, {false, "a", 80}), "");
}

}  // namespace
}  // namespace hansa::http::curl::test::client_test
