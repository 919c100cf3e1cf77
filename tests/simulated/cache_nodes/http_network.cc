#include "tests/simulated/cache_nodes/http_network.h"

#include <algorithm>
#include <cstring>

#include "base/io/wait.h"
#include "base/io/wakeup.h"
#include "net/http/protocol/text.h"

namespace hansa::cache_nodes {
namespace {

constexpr io::Duration latency = std::chrono::milliseconds(1);
// These three are the limits of a real cache node.
constexpr io::Duration connect_timeout = std::chrono::seconds(2);
constexpr io::Duration response_timeout = std::chrono::minutes(10);
constexpr io::Duration transfer_timeout = std::chrono::seconds(60);
constexpr io::Duration local_client_timeout = std::chrono::minutes(5);  // A pull waits this long for a byte.
constexpr std::size_t socket_buffer_bytes = 128 * KiB;
constexpr std::uint64_t max_piece_bytes = 64 * KiB;
constexpr std::uint64_t pieces_per_second = 16;  // On a limited link.

std::uint64_t piece_bytes(const Link& link) {
  return link.rate == 0 ? max_piece_bytes : std::min(max_piece_bytes, link.rate / pieces_per_second);
}

io::Task<Result<void>> wait_until(io::Wakeup& wakeup, std::function<bool()> is_true) {
  while (!is_true()) {
    if (!co_await wakeup.wait()) co_return make_error(ErrorCode::cancelled, "cancelled while waiting for a socket");
  }
  co_return {};
}

http::Request received_request(const http::ClientRequest& sent, const Host& from, const Host& to) {
  http::Request request;
  request.method = sent.method;
  request.target = sent.target;
  request.segments = http::split_path(request.path()).value();
  if (sent.target.contains('?')) request.query = http::Query::parse(sent.target.substr(request.path().size() + 1));
  request.headers = sent.headers;
  request.headers.add("Host", to.address);
  request.connection.client = from.address.substr(0, from.address.find(':'));
  return request;
}

http::StreamBody as_stream(http::Body body) {
  if (auto* stream = std::get_if<http::StreamBody>(&body)) return std::move(*stream);
  std::string text;
  if (const auto* own = std::get_if<std::string>(&body)) text = *own;
  if (const auto* shared = std::get_if<io::SharedBytes>(&body)) text = **shared;
  return {.source = std::make_shared<io::BufferedSource>(text), .length = text.size()};
}

}  // namespace

struct Endpoint::Connection {
  Connection(Host& from, Host& to, http::ClientRequest sent) : client(from), server(to), request(std::move(sent)) {}

  // The client can still read the bytes that have arrived.
  void end() {
    has_ended = true;
    to_client.notify();
  }
  static void reset(const std::shared_ptr<Connection>& self) {
    self->end();
    if (self->serving == nullptr) return;
    self->serving->executor().post([self] {
      if (self->serving != nullptr) self->serving->cancel();
    });
  }

  Host& client;
  Host& server;
  const http::ClientRequest request;
  std::optional<http::ClientResponse> head;
  std::uint64_t length = 0;  // Of the body.
  std::string buffer;
  Stream* stream = nullptr;
  bool has_ended = false;
  io::TaskContext* serving = nullptr;
  io::Wakeup to_client;
  io::Wakeup to_server;
};

class Endpoint::ResponseBody final : public io::ByteSource {
 public:
  explicit ResponseBody(std::shared_ptr<Connection> connection) : connection_(std::move(connection)) {}
  ~ResponseBody() override { Connection::reset(connection_); }

  io::Task<Result<std::size_t>> read(Bytes out) override {
    Connection& socket = *connection_;
    if (read_ == socket.length) co_return std::size_t{0};
    auto arrival = wait_until(socket.to_client, [&socket] { return !socket.buffer.empty() || socket.has_ended; });
    const io::Duration limit = &socket.client == &socket.server ? local_client_timeout : transfer_timeout;
    HANSA_CO_RETURN_IF_ERROR(co_await io::with_deadline(limit, std::move(arrival)));
    if (socket.buffer.empty()) co_return make_error(ErrorCode::disconnected, "the response was cut short");
    const std::size_t count = std::min(out.size(), socket.buffer.size());
    std::memcpy(out.data(), socket.buffer.data(), count);
    socket.buffer.erase(0, count);
    read_ += count;
    if (socket.stream != nullptr) socket.stream->read = read_;
    socket.to_server.notify();
    co_return count;
  }

 private:
  const std::shared_ptr<Connection> connection_;
  std::uint64_t read_ = 0;
};

void Endpoint::listen(http::Handler handler) {
  handler_ = std::move(handler);
  network_.listeners_[host_.address] = this;
}

void Endpoint::add(const std::shared_ptr<Connection>& connection) {
  std::erase_if(connections_, [](const auto& one) { return one.expired(); });
  connections_.push_back(connection);
}

void Endpoint::disconnect() {
  is_disconnected_ = true;
  if (handler_) network_.listeners_.erase(host_.address);
  for (const auto& one : connections_) {
    if (const auto connection = one.lock()) Connection::reset(connection);
  }
}

io::Task<Result<http::ClientResponse>> Endpoint::send(std::string address, http::ClientRequest request) {
  HANSA_ASSERT(request.body == nullptr, "a simulated request has no body");
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(latency + host_.out.queue.send_message()));
  const auto listener = network_.listeners_.find(address);
  if (is_disconnected_ || listener == network_.listeners_.end()) {
    co_return make_error(ErrorCode::unavailable, address + " refused the connection");
  }
  Endpoint& server = *listener->second;
  if (network_.is_cut(host_, server.host_)) {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(connect_timeout));
    co_return make_error(ErrorCode::unavailable, "the connection to " + address + " timed out");
  }
  const auto connection = std::make_shared<Connection>(host_, server.host_, std::move(request));
  const auto body = std::make_shared<ResponseBody>(connection);
  add(connection);
  server.add(connection);
  server.scope_.spawn("request", server.serve(connection));
  auto answer = wait_until(connection->to_client, [&connection] { return connection->head || connection->has_ended; });
  const auto waited = co_await io::with_deadline(response_timeout, std::move(answer));
  if (!waited && waited.error().code == ErrorCode::cancelled) co_return waited.error();
  if (!connection->head) co_return make_error(ErrorCode::ambiguous, "the request was sent but no response arrived");
  http::ClientResponse response = *connection->head;
  response.body = body;
  co_return response;
}

io::Task<void> Endpoint::serve(std::shared_ptr<Connection> connection) {
  io::TaskContext& outer = co_await io::current_context();
  io::TaskContext own(outer.executor(), &outer);
  connection->serving = &own;
  if (!connection->has_ended) co_await respond(*connection).in(own);
  connection->serving = nullptr;
  connection->end();
}

io::Task<void> Endpoint::respond(Connection& connection) {
  http::Request request = received_request(connection.request, connection.client, host_);
  io::MemorySource no_body({});
  request.body = &no_body;
  http::Response response = co_await handler_(request);
  const bool is_blob = std::holds_alternative<http::StreamBody>(response.body);
  const http::StreamBody body = as_stream(std::move(response.body));
  const auto arrived = co_await travel(connection.client, latency + host_.out.queue.send_message());
  if (!arrived || connection.has_ended) co_return;

  connection.head = {.status = response.status,
                     .headers = response.headers,
                     .content_length = response.head_length.value_or(body.length.value()),
                     .body = nullptr};
  if (request.method != http::Method::head) connection.length = *body.length;
  if (is_blob && &connection.client != &host_) {
    network_.streams_.push_back({.from = host_.name, .to = connection.client.name, .request = connection.request});
    connection.stream = &network_.streams_.back();
  }
  connection.to_client.notify();
  http::Delivery delivery{.status = response.status};
  if (const auto sent = co_await send_body(connection, *body.source, delivery.bytes); !sent) {
    delivery.error = sent.error().message;
  }
  if (response.on_end) response.on_end(request, delivery);
}

io::Task<Result<void>> Endpoint::send_body(Connection& connection, io::ByteSource& body, std::uint64_t& sent) {
  Stream* const stream = connection.stream;
  std::string piece;
  while (sent < connection.length) {
    auto space = wait_until(connection.to_server, [&] { return connection.buffer.size() < socket_buffer_bytes; });
    HANSA_CO_RETURN_IF_ERROR(co_await io::with_deadline(transfer_timeout, std::move(space)));
    piece.resize(std::min({connection.length - sent, piece_bytes(host_.out), piece_bytes(connection.client.in)}));
    HANSA_CO_TRY(const std::size_t count, co_await body.read(std::as_writable_bytes(std::span(piece))));
    if (count == 0) co_return make_error(ErrorCode::disconnected, "the body is shorter than its length");
    if (stream != nullptr) {
      const io::Duration time = std::max(host_.out.queue.send_body(count), connection.client.in.queue.send_body(count));
      HANSA_CO_RETURN_IF_ERROR(co_await travel(connection.client, time));
    }
    if (connection.has_ended) co_return make_error(ErrorCode::disconnected, "the connection has ended");
    if (stream != nullptr && sent == 0 && host_.bodies_to_damage > 0) {
      --host_.bodies_to_damage;
      piece[0] ^= 1;
    }
    connection.buffer.append(piece, 0, count);
    sent += count;
    if (stream != nullptr) stream->sent = sent;
    connection.to_client.notify();
  }
  co_return {};
}

// Waits for `time`, and then for as long as the link is cut.
io::Task<Result<void>> Endpoint::travel(const Host& to, io::Duration time) {
  HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(time));
  while (network_.is_cut(host_, to)) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(sim::retransmission_timeout));
  co_return {};
}

}  // namespace hansa::cache_nodes
