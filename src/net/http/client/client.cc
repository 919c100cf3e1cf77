#include "net/http/client/client.h"

#include <fmt/core.h>

#include <vector>

#include "base/io/asio/scheduling.h"
#include "base/io/control_loop.h"
#include "net/http/client/client_loop.h"
#include "net/http/protocol/response_head.h"
#include "net/http/protocol/text.h"
#include "net/http/transport/body.h"
#include "net/http/transport/outgoing.h"

namespace hansa::http {
namespace {

constexpr int max_interim_responses = 8;

Error no_response(Error cause) {
  if (cause.code == ErrorCode::cancelled) return cause;
  return make_error(ErrorCode::ambiguous, "the request was sent but no response arrived: " + cause.message);
}

Result<std::string> request_head(const std::string& address, const ClientRequest& request) {
  if (request.target.empty() || request.target.find_first_of(std::string_view(" \r\n\0", 4)) != std::string::npos) {
    return make_error(ErrorCode::invalid, Subject::request, "the request target must not be empty or contain spaces");
  }
  std::string head = std::string(to_string(request.method)) + " " + request.target + " HTTP/1.1\r\nHost: " + address;
  head += "\r\n";
  for (const auto& [name, value] : request.headers.fields()) {
    if (!is_valid_field(name, value)) {
      return make_error(ErrorCode::invalid, Subject::request,
                        "a request header field contains a line break or has an invalid name");
    }
    head += name + ": " + value + "\r\n";
  }
  if (request.body == nullptr) {
    if (request.method != Method::get && request.method != Method::head) head += "Content-Length: 0\r\n";
  } else if (request.length) {
    head += fmt::format("Content-Length: {}\r\n", *request.length);
  } else {
    head += "Transfer-Encoding: chunked\r\n";
  }
  if (request.body != nullptr && request.expect_continue) head += "Expect: 100-continue\r\n";
  return head + "\r\n";
}

class EmptySource final : public io::ByteSource {
 public:
  io::Task<Result<std::size_t>> read(Bytes) override { co_return std::size_t{0}; }
};

// A response body that owns its connection and, if `keep` is set, returns it to the pool at the end.
class ResponseBodySource final : public io::ByteSource {
 public:
  ResponseBodySource(ConnectionPtr connection, BodyFraming framing, bool keep)
      : connection_(std::move(connection)), keep_(keep) {
    connection_->body.emplace(connection_->channel, framing);
  }
  ~ResponseBodySource() override {
    if (connection_ == nullptr) return;
    io::Executor& executor = connection_->loop->executor;
    auto release = [connection = std::move(connection_), keep = keep_]() mutable {
      const auto loop = connection->loop;
      if (keep) loop->abandon(std::move(connection));
    };
    executor.on_this_thread() ? release() : executor.post(std::move(release));
  }

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (connection_ == nullptr) co_return std::size_t{0};
    auto bytes = co_await connection_->body->read(out);
    if (bytes && connection_->body->finished()) {
      const auto loop = connection_->loop;
      if (keep_) {
        loop->keep(std::move(connection_));
      } else {
        connection_.reset();
      }
    }
    co_return bytes;
  }

 private:
  ConnectionPtr connection_;
  bool keep_;
};

// One attempt to send a request on one connection.
class Exchange {
 public:
  Exchange(ConnectionPtr connection, const ClientRequest& request)
      : connection_(std::move(connection)), channel_(connection_->channel), request_(request) {}

  io::Task<Result<ClientResponse>> run(std::string head);
  // Returns true if the failure suggests that the server had already closed the idle connection.
  bool stale() const { return stale_; }

 private:
  io::Task<Result<void>> send_body();
  io::Task<Result<ResponseHead>> read_head();
  io::Task<Result<ResponseHead>> final_head();
  ClientResponse finish(ResponseHead head);
  bool response_started();

  ConnectionPtr connection_;
  Channel& channel_;
  const ClientRequest& request_;
  bool body_begun_ = false;
  bool fully_sent_ = true;  // The request was sent completely.
  bool stale_ = false;
  bool source_failed_ = false;  // The body source failed, so its error is returned unchanged.
};

bool Exchange::response_started() {
  if (!channel_.input().empty()) return true;
  const Step step = channel_.fill();
  return step.kind == Step::Kind::moved;
}

io::Task<Result<void>> Exchange::send_body() {
  body_begun_ = true;
  OutgoingBody body{.what = "the request body",
                    .length = request_.length,
                    .chunked = !request_.length.has_value(),
                    .should_stop = [this] { return response_started(); }};
  channel_.flow.begin({.priority = Priority::peer}, {}, 0, request_.length.value_or(0));
  auto end = co_await send_source(channel_, request_.body, std::move(body));
  channel_.flow.end();
  fully_sent_ = end.kind == OutgoingEnd::Kind::complete;
  if (!fully_sent_) channel_.stream.abort();  // The server must not mistake a partial body for a complete one.
  source_failed_ = end.kind == OutgoingEnd::Kind::source;
  if (source_failed_) co_return std::move(*end.error);
  // The server may have sent an error response before it closed the connection.
  if (end.kind == OutgoingEnd::Kind::channel && !response_started()) co_return std::move(*end.error);
  co_return {};
}

io::Task<Result<ResponseHead>> Exchange::read_head() {
  const ClientLimits& limits = connection_->loop->shared->options.limits;
  HeadScanner scanner({.bytes = limits.header_bytes, .fields = limits.header_fields});
  const Tick deadline = channel_.loop.idle_timer.deadline(limits.response_timeout);
  for (;;) {
    const auto length = scanner.scan(channel_.input());
    if (!length) co_return make_error(ErrorCode::invalid, length.error().message);
    if (*length > 0) {
      auto head = parse_response_head(channel_.input().substr(0, *length));
      channel_.consume(*length);
      if (!head) co_return make_error(ErrorCode::invalid, head.error().message);
      co_return std::move(*head);
    }
    if (!channel_.input().empty() && channel_.input_full()) channel_.grow(limits.header_bytes);
    const Step step = channel_.fill();
    if (step.kind == Step::Kind::moved) continue;
    if (!step.would_block()) {
      stale_ = connection_->used && !body_begun_ && channel_.input().empty();
      co_return step_error(step, "the wait for the response");
    }
    const Wake wake = co_await channel_.wait(step, deadline);
    if (wake != Wake::ready) co_return wake_error(wake, "the response");
  }
}

// Skips interim responses, and sends the request body on "100 Continue".
io::Task<Result<ResponseHead>> Exchange::final_head() {
  bool body_withheld = request_.body != nullptr && request_.expect_continue;
  for (int i = 0; i < max_interim_responses; ++i) {
    HANSA_CO_TRY(ResponseHead head, co_await read_head());
    if (!head.interim()) {
      if (body_withheld) fully_sent_ = false;  // The server responded without asking for the body.
      co_return head;
    }
    if (head.status == 101) break;
    if (head.status == 100 && std::exchange(body_withheld, false)) HANSA_CO_RETURN_IF_ERROR(co_await send_body());
  }
  co_return make_error(ErrorCode::invalid, "the server sent interim responses but no final response");
}

ClientResponse Exchange::finish(ResponseHead head) {
  ClientResponse response{
      .status = head.status, .headers = std::move(head.headers), .content_length = head.content_length, .body = {}};
  const BodyFraming framing = framing_of(head, request_.method == Method::head);
  const bool keep = fully_sent_ && head.keep_alive && !framing.until_close;
  if (!framing.chunked && !framing.until_close && framing.length == 0) {
    const auto loop = connection_->loop;
    if (keep) loop->keep(std::move(connection_));
    response.body = std::make_shared<EmptySource>();
    return response;
  }
  response.body = std::make_shared<ResponseBodySource>(std::move(connection_), framing, keep);
  return response;
}

io::Task<Result<ClientResponse>> Exchange::run(std::string head) {
  const bool body_follows = request_.body != nullptr && !request_.expect_continue;
  auto sent = co_await channel_.send(as_bytes(head), {}, body_follows, "the request");
  if (!sent) {
    stale_ = connection_->used && sent.error().code == ErrorCode::disconnected;
    co_return no_response(std::move(sent).error());
  }
  Result<void> body;
  if (body_follows) body = co_await send_body();
  if (!body) co_return source_failed_ ? std::move(body).error() : no_response(std::move(body).error());
  auto received = co_await final_head();
  const bool only_waited = fully_sent_ && (request_.body == nullptr || body_begun_) && request_.method != Method::head;
  if (!received && received.error().code == ErrorCode::cancelled && only_waited) {
    const auto loop = connection_->loop;
    loop->abandon(std::move(connection_));
  }
  if (!received) co_return source_failed_ ? std::move(received).error() : no_response(std::move(received).error());
  co_return finish(std::move(*received));
}

io::Task<void> close_loop(std::shared_ptr<ClientLoop> loop) {
  loop->close();
  co_return;
}

}  // namespace

struct Client::State {
  std::shared_ptr<ClientShared> shared;
  std::vector<std::shared_ptr<ClientLoop>> loops;

  std::shared_ptr<ClientLoop> loop_of(const io::Executor& executor) const {
    for (const auto& loop : loops) {
      if (&loop->executor == &executor) return loop;
    }
    HANSA_ASSERT(false, "send() must run on one of the client's loops");
  }
};

Client::Client(io::asio::EventLoops& loops, ClientOptions options) : state_(std::make_shared<State>()) {
  state_->shared = std::make_shared<ClientShared>(std::move(options));
  const auto use = [this](io::asio::Loop& loop, io::Executor& executor) {
    state_->loops.push_back(std::make_shared<ClientLoop>(state_->shared, loop, executor));
    executor.post(io::asio::block_sigpipe);
  };
  for (std::size_t i = 0; i < loops.size(); ++i) use(loops.loop(i), loops.executor(i));
  if (loops.control() != nullptr) use(*loops.control_loop(), loops.control()->executor());
}

Client::~Client() {
  for (auto& loop : state_->loops) {
    io::Executor& executor = loop->executor;
    io::asio::run_and_wait(executor, close_loop(std::move(loop)));
  }
}

Result<std::unique_ptr<Client>> Client::make(io::asio::EventLoops& loops, ClientOptions options) {
  std::unique_ptr<Client> client(new Client(loops, std::move(options)));
  const auto& tls = client->state_->shared->options.tls;
  if (tls) {
    HANSA_TRY(auto context, TlsContext::load_client(*tls));
    ClientShared& shared = *client->state_->shared;
    const MutexLock lock(shared.tls_lock);
    shared.tls = std::move(context);
  }
  return client;
}

Result<void> Client::reload_tls() {
  ClientShared& shared = *state_->shared;
  if (!shared.options.tls) {
    return make_error(ErrorCode::unsupported, Subject::config, "this client has no TLS to reload");
  }
  HANSA_TRY(auto fresh, TlsContext::load_client(*shared.options.tls));
  const MutexLock lock(shared.tls_lock);
  shared.tls = std::move(fresh);
  shared.generation.fetch_add(1);
  return {};
}

Client::Counters Client::counters() const {
  return {.connected = state_->shared->connected.load(), .reused = state_->shared->reused.load()};
}

io::Task<Result<ClientResponse>> Client::send(std::string address, ClientRequest request) {
  io::TaskContext& context = co_await io::current_context();
  const auto loop = state_->loop_of(context.executor());
  HANSA_CO_TRY(const std::string head, request_head(address, request));
  const auto target = parse_target(address);
  const bool pinned = !request.pinned_ca.empty();
  std::string identity = request.identity.empty() && target ? target->host : request.identity;
  const bool pooled = request.pooled && !pinned;
  const std::string key = pooled ? address + " " + request.identity : std::string();
  ConnectionPtr kept = pooled ? loop->take(key) : nullptr;
  if (kept != nullptr) {
    loop->shared->reused.fetch_add(1, std::memory_order_relaxed);
    Exchange exchange(std::move(kept), request);
    auto received = co_await exchange.run(head);
    if (received || !request.idempotent || !exchange.stale()) co_return received;
  }
  // Read the generation before the context, so that a concurrent reload marks this connection as outdated.
  const std::uint64_t generation = loop->shared->generation.load();
  std::shared_ptr<TlsContext> tls = loop->shared->current_tls();
  if (pinned) {
    HANSA_CO_TRY(tls, TlsContext::pinned_client(request.pinned_ca));
    identity.clear();
  }
  HANSA_CO_TRY(ConnectionPtr connection, co_await connect(loop, address, std::move(tls), std::move(identity)));
  connection->target = key;
  connection->generation = generation;
  Exchange exchange(std::move(connection), request);
  co_return co_await exchange.run(head);
}

}  // namespace hansa::http
