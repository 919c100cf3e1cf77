// Tests how a response that cannot be finished ends for the client, and what the server reports about it.
#include <gtest/gtest.h>

#include <future>

#include "net/http/testing/socket_client.h"

namespace hansa::http::test::delivery_test {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t declared_length = 1ULL << 40;

// Supplies `bytes` bytes. Then fails with `error`, or without one waits until it is cancelled.
class FailingSource final : public io::ByteSource {
 public:
  FailingSource(std::uint64_t bytes, std::optional<ErrorCode> error) : left_(bytes), error_(error) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (left_ == 0 && !error_) co_return (co_await io::sleep_for(1h)).error();
    if (left_ == 0) co_return make_error(*error_, "the source failed");
    const std::size_t count = std::min<std::uint64_t>(out.size(), left_);
    std::ranges::fill(out.first(count), std::byte{'x'});
    left_ -= count;
    co_return count;
  }

 private:
  std::uint64_t left_;
  const std::optional<ErrorCode> error_;
};

class CutResponse : public ::testing::Test {
 protected:
  void download(std::uint64_t bytes, std::optional<ErrorCode> error,
                std::optional<std::uint64_t> length = declared_length) {
    const Handler handler = [=, this](Request&) -> io::Task<Response> {
      Response response;
      response.body = StreamBody{std::make_shared<FailingSource>(bytes, error), length};
      response.transfer.priority = Priority::download;
      response.on_end = [this](const Request&, const Delivery& delivery) { ended.set_value(delivery); };
      co_return response;
    };
    running.emplace(handler, limits, std::nullopt, &traffic);
    client.emplace(running->port());
    client->send("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
    ASSERT_TRUE(client->readable(read_timeout_ms));
  }
  // Reads to the end of the connection, and returns true if that end is a reset.
  bool was_reset() {
    errno = 0;
    client->rest();
    return errno == ECONNRESET;
  }
  Delivery delivery() { return ended.get_future().get(); }

  Limits limits{.drain_timeout = 10ms};
  io::Traffic traffic;
  std::promise<Delivery> ended;
  std::optional<TestServer> running;
  std::optional<Client> client;
};

TEST_F(CutResponse, FailedSourceClosesInOrderSoThatTheClientResumes) {
  download(1000, ErrorCode::timeout);
  EXPECT_FALSE(was_reset());
  const Delivery end = delivery();
  EXPECT_EQ(end.cut, io::CutReason::source_failed);
  EXPECT_EQ(end.bytes, 1000U);
  EXPECT_EQ(traffic.cuts(io::CutReason::source_failed), 1U);
}

TEST_F(CutResponse, ShutdownClosesInOrder) {
  download(1000, std::nullopt);
  running->server().stop();
  EXPECT_FALSE(was_reset());
  EXPECT_EQ(delivery().cut, io::CutReason::shutdown);
}

TEST_F(CutResponse, WrongContentResets) {
  download(1000, ErrorCode::invalid);
  EXPECT_TRUE(was_reset());
  EXPECT_EQ(delivery().cut, io::CutReason::wrong_content);
}

TEST_F(CutResponse, BodyWithoutALengthResets) {
  download(1000, ErrorCode::unavailable, std::nullopt);
  EXPECT_TRUE(was_reset());
}

TEST_F(CutResponse, ClientThatStopsReadingIsReset) {
  limits.transfer_timeout = 200ms;
  download(declared_length, std::nullopt);
  EXPECT_EQ(delivery().cut, io::CutReason::client_stalled);
  EXPECT_TRUE(was_reset());
}

TEST_F(CutResponse, ClientThatLeavesIsReported) {
  download(declared_length, std::nullopt);
  client.reset();
  EXPECT_EQ(delivery().cut, io::CutReason::client_left);
}

}  // namespace
}  // namespace hansa::http::test::delivery_test
