#include "net/peer/http_peers.h"

#include <gtest/gtest.h>

#include <future>

#include "base/io/control_loop.h"
#include "base/io/scope.h"
#include "net/http/testing/socket_client.h"
#include "net/peer/testing/fixture.h"

namespace hansa::peer::http_peers_test {
namespace {

using namespace std::chrono_literals;

CallOutcome ask(HttpFixture& fixture, HttpPeers& from, const std::string& verb = "echo",
                const std::string& to = "two") {
  CallOutcome called;
  fixture.run(call_peer(&from, to, {verb, "{}", nullptr}, 20s, &called));
  return called;
}

TEST(HttpPeers, WrongSecretIsRejectedBeforeHandler) {
  HttpFixture fixture;
  std::atomic<int> served = 0;
  fixture.two().serve([&](io::NodeId, io::PeerRequest) -> io::Task<Result<io::PeerResponse>> {
    ++served;
    co_return io::PeerResponse{};
  });
  const auto outsider = fixture.member("one", "another");
  EXPECT_EQ(ask(fixture, *outsider).code, ErrorCode::unauthenticated);
  EXPECT_EQ(served, 0);
}

TEST(HttpPeers, AMemberAtAnOldAddressIsUnavailable) {
  HttpFixture fixture;
  fixture.two().serve(test_handler);
  const CallOutcome called = ask(fixture, fixture.one(), "echo", "four");
  EXPECT_EQ(called.code, ErrorCode::unavailable);
  EXPECT_NE(called.message.find("this is two"), std::string::npos) << called.message;
}

TEST(HttpPeers, UnknownVerbIsUnsupported) {
  HttpFixture fixture;
  EXPECT_EQ(ask(fixture, fixture.one()).code, ErrorCode::unavailable) << "no handler is set yet";
  fixture.two().serve(test_handler);
  EXPECT_EQ(ask(fixture, fixture.one(), "nonsense").code, ErrorCode::unsupported);
  EXPECT_EQ(ask(fixture, fixture.one(), "No Verb").code, ErrorCode::invalid);
}

// Returns the HTTP request for `call` as it is sent on the wire.
std::string wire(const Call& call, const std::string& secret) {
  std::string text = "POST /v2/_hansa/peer/" + call.verb + " HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n";
  const auto headers = call_headers(call, secret);
  for (const auto& [name, value] : headers->fields()) text += name + ": " + value + "\r\n";
  return text + "\r\n";
}

TEST(HttpPeers, ReplayedRequestIsRejected) {
  HttpFixture fixture;
  fixture.two().serve(test_handler);
  http::test::Client client(fixture.port());
  Call call{.verb = "echo", .arguments = "{}", .from = "one", .to = "two", .boot = "", .nonce = std::string(32, 'a')};
  const auto challenged = client.ask(wire(call, "secret"));
  EXPECT_EQ(challenged.status, challenge);
  call.boot = challenged.field("Hansa-Boot");
  EXPECT_EQ(client.ask(wire(call, "secret")).status, succeeded);
  EXPECT_EQ(client.ask(wire(call, "secret")).status, repeated);
  const std::string genuine = wire(call, "secret");
  std::string altered = genuine;
  altered.replace(altered.find("{}"), 2, "[]");
  EXPECT_EQ(client.ask(altered).status, unauthorized);
}

TEST(HttpPeers, FullReplayGuardStartsNewEpochWithoutLosingCalls) {
  HttpFixture fixture(std::nullopt, 3);
  fixture.two().serve(test_handler);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(ask(fixture, fixture.one()).result, "one {}");
}

io::Task<void> many(HttpPeers* peers, io::Executor* executor, int* right) {
  io::TaskScope scope(*executor);
  std::vector<CallOutcome> called(100);
  for (std::size_t i = 0; i < called.size(); ++i) {
    auto body = std::make_shared<TextSource>(std::string(10'000, 'x') + std::to_string(i));
    scope.spawn("call", call_peer(peers, "two", {"reverse", "{}", std::move(body)}, 30s, &called[i]));
  }
  co_await scope.join();
  for (std::size_t i = 0; i < called.size(); ++i) {
    const std::string end = std::to_string(i);
    const std::string wanted = std::string(end.rbegin(), end.rend()) + std::string(10'000, 'x');
    if (called[i].body == wanted) ++*right;
  }
}

TEST(HttpPeers, ConcurrentCallsGetTheirOwnResponses) {
  TlsFixture fixture;
  fixture.two().serve(test_handler);
  int right = 0;
  fixture.run(many(&fixture.one(), &fixture.loops().executor(0), &right));
  EXPECT_EQ(right, 100);
}

io::Task<void> join(http::Client* client, std::string address, std::string ca, std::string request,
                    CallOutcome* called) {
  auto answer = co_await call_join(*client, address, ca, request);
  if (answer) called->result = *answer;
  if (!answer) called->code = answer.error().code;
}

TEST(HttpPeers, JoinNeedsOnlyCaFingerprint) {
  TlsFixture fixture;
  auto client = http::Client::make(fixture.loops(), {});
  ASSERT_TRUE(client);
  const auto joined = [&](const std::string& ca, const std::string& request) {
    CallOutcome called;
    fixture.run(join(client->get(), fixture.address(), ca, request, &called));
    return called;
  };
  EXPECT_EQ(joined(fixture.fingerprint(), "me").result, "welcome me");
  EXPECT_EQ(joined(fixture.fingerprint(), "bad").code, ErrorCode::denied);
  EXPECT_EQ(joined(std::string(64, '0'), "me").code, ErrorCode::unavailable);
  EXPECT_EQ(joined(fixture.fingerprint(), std::string(max_join_bytes + 1, 'x')).code, ErrorCode::too_large);
  client->reset();
}

void check_heartbeats_pass_blocked_loops(HttpFixture& fixture) {
  fixture.two().serve([](io::NodeId, io::PeerRequest) -> io::Task<Result<io::PeerResponse>> {
    co_return io::PeerResponse{.result = "pong", .body = nullptr};
  });
  const auto ping = [&fixture] {
    CallOutcome called;
    io::asio::run_and_wait(fixture.loops().control()->executor(),
                           call_peer(&fixture.one(), "two", {std::string(control_verb), "{}", nullptr}, 10s, &called));
    return called.result;
  };
  ASSERT_EQ(ping(), "pong");
  std::promise<void> unblock;
  const std::shared_future<void> unblocked = unblock.get_future().share();
  for (std::size_t i = 0; i < fixture.loops().size(); ++i) {
    // The loop that has answered the first ping passes the connection on before it runs this task.
    io::asio::run_and_wait(fixture.loops().executor(i), io::yield());
    fixture.loops().executor(i).post([unblocked] { unblocked.wait(); });
  }
  EXPECT_EQ(ping(), "pong");
  EXPECT_EQ(ping(), "pong");
  unblock.set_value();
  EXPECT_EQ(fixture.one().counters().connected, 1U);
}

TEST(HttpPeers, HeartbeatsDoNotWaitForTheRequestLoops) {
  HttpFixture fixture;
  check_heartbeats_pass_blocked_loops(fixture);
}

TEST(HttpPeers, HeartbeatsOverTlsDoNotWaitForTheRequestLoops) {
  TlsFixture fixture;
  check_heartbeats_pass_blocked_loops(fixture);
}

TEST(HttpPeers, AnErrorKeepsItsCause) {
  EXPECT_EQ(read_error(error_text(make_error(ErrorCode::denied, "no").with_cause(ErrorCause::policy))).cause,
            ErrorCause::policy);
  EXPECT_EQ(read_error(error_text(make_error(ErrorCode::denied, "no"))).cause, ErrorCause::none);
}

}  // namespace
}  // namespace hansa::peer::http_peers_test
