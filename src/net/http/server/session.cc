#include "net/http/server/session.h"

#include <poll.h>

#include <algorithm>
#include <utility>
#include <variant>

#include "base/io/wait.h"
#include "net/http/server/client_network.h"
#include "net/http/server/listener.h"
#include "net/http/transport/send_queue.h"

namespace hansa::http {
namespace {

constexpr std::byte tls_handshake_record{0x16};
constexpr std::uint32_t max_pipelined = 16;  // Pipelined requests to serve before yielding to other connections.
constexpr std::size_t empty_head = 2;  // Length of a CRLF before the request line, which is tolerated (RFC 9112, 2.2).
constexpr int max_empty_heads = 4;
constexpr std::uint64_t tls_handshake_bytes = 4 * KiB;  // What the server sends, with a usual certificate chain.
constexpr const char* retry_after_seconds = "1";

Refusal refusal_of(Admission admission) {
  if (admission == Admission::client_full) {
    return {429, "this client has reached its connection limit; close some connections or try again later"};
  }
  return {503, "this server has reached its connection limit; try again later"};
}

// `by_client` is true if the connection has failed, and `stopping` if the server has cancelled the session.
io::CutReason cut_reason_of(ErrorCode error, bool by_client, bool stopping) {
  if (by_client) return error == ErrorCode::timeout ? io::CutReason::client_stalled : io::CutReason::client_left;
  if (error == ErrorCode::invalid || error == ErrorCode::corrupt) return io::CutReason::wrong_content;
  if (stopping) return io::CutReason::shutdown;
  return error == ErrorCode::cancelled ? io::CutReason::client_left : io::CutReason::source_failed;
}

// See Delivery.
bool may_resume(io::CutReason reason, const BodyPlan& plan) {
  return plan.length && (reason == io::CutReason::shutdown || reason == io::CutReason::source_failed);
}

bool has_hung_up(int descriptor) {
  pollfd state{.fd = descriptor, .events = POLLRDHUP, .revents = 0};
  return ::poll(&state, 1, 0) > 0;
}

}  // namespace

// A context for one step of a request, which cancel_if_abandoned() cancels without ending the session's own task.
class Session::Watched {
 public:
  Watched(Session& session, io::TaskContext& parent) : session_(session), context_(parent.executor(), &parent) {
    session_.request_context_ = &context_;
    session_.abandoned_deadline_ = no_deadline;
  }
  ~Watched() { session_.request_context_ = nullptr; }
  Watched(const Watched&) = delete;
  Watched& operator=(const Watched&) = delete;
  io::TaskContext& context() { return context_; }

 private:
  Session& session_;
  io::TaskContext context_;
};

// Releases the quota of an admitted request on destruction.
class Session::RequestQuotaGuard {
 public:
  explicit RequestQuotaGuard(Session& session) : session_(session) {}
  ~RequestQuotaGuard() {
    ServerState& server = session_.loop_.server;
    // The next request of a proxy may be that of another client.
    if (session_.trusted_proxy_) server.exempt(std::exchange(session_.network_, {}));
    server.leave_request(session_.network_);
  }
  RequestQuotaGuard(const RequestQuotaGuard&) = delete;
  RequestQuotaGuard& operator=(const RequestQuotaGuard&) = delete;

 private:
  Session& session_;
};

static io::Task<void> serve_session(LoopState& loop, Accepted accepted) {
  const bool admitted = accepted.admission == Admission::admitted;
  std::string network;
  {
    Session session(loop, std::move(accepted));
    co_await session.run();
    if (session.move_to_control_loop()) co_return;
    network = session.network();
  }
  if (!admitted) {
    --loop.refusals;
    co_return;
  }
  loop.server.leave(network);
  loop.open.fetch_sub(1, std::memory_order_relaxed);
}

void begin_session(LoopState& loop, Accepted accepted) {
  loop.connections.spawn("http connection", serve_session(loop, std::move(accepted)));
}

Session::Session(LoopState& loop, Accepted accepted)
    : loop_(loop),
      channel_(loop, accepted.descriptor),
      peer_{.client = std::move(accepted.client), .client_port = accepted.port, .tls = false, .certificate = {}},
      network_(std::move(accepted.network)),
      admission_(accepted.admission),
      trusted_proxy_(accepted.trusted_proxy),
      local_(loop.pacer != nullptr && !loop.server.options.paces_local_clients &&
             is_local_peer(accepted.descriptor, peer_.client)) {
  entry_ = loop_.enter_session(*this);
  if (accepted.established == nullptr) return;
  channel_.stream.adopt_tls(std::move(accepted.established->tls));
  peer_ = std::move(accepted.established->peer);
  verified_by_ = std::move(accepted.established->verified_by);
  answered_ = 1;
}

// The server drains the control loop last, so a loop that is not draining yet can still pass it a connection.
bool Session::move_to_control_loop() {
  if (end_ != End::move || loop_.draining) return false;
  Accepted moving{.descriptor = channel_.stream.socket().release(),
                  .client = peer_.client,
                  .network = network_,
                  .trusted_proxy = trusted_proxy_,
                  .established = std::make_unique<Established>(
                      Established{.tls = channel_.stream.release_tls(), .peer = peer_, .verified_by = verified_by_})};
  LoopState& control = *loop_.server.control;
  control.open.fetch_add(1, std::memory_order_relaxed);
  loop_.open.fetch_sub(1, std::memory_order_relaxed);
  control.executor.post([&control, moved = std::move(moving)]() mutable { begin_session(control, std::move(moved)); });
  return true;
}

Session::~Session() {
  if (end_ == End::reset) channel_.stream.abort();
  loop_.leave_session(entry_);
}

void Session::drain() {
  if (idle_) channel_.stream.socket().interrupt(Wake::cancelled);
}

void Session::cancel_if_abandoned() {
  if (request_context_ == nullptr || request_context_->cancelled()) return;
  Socket& socket = channel_.stream.socket();
  if (socket.waiting() || channel_.flow.waits_for_tokens()) {
    abandoned_deadline_ = no_deadline;
  } else if (abandoned_deadline_ < loop_.idle_timer.now()) {
    request_context_->cancel();
  } else if (abandoned_deadline_ == no_deadline && has_hung_up(socket.descriptor())) {
    abandoned_deadline_ = loop_.idle_timer.deadline(*channel_.limits().abandoned_timeout);
  }
}

io::Backlog Session::backlog() {
  if (handled_ != nullptr) return {.waiting = handled_->awaits_blob};
  if (!sending_) return {};
  const Flow& flow = channel_.flow;
  const SendQueue queue = inspect_send_queue(channel_.stream.socket().descriptor());
  if (!delivering_ && queue.bytes == 0) sending_.reset();
  const bool is_download = sending_ == Priority::download;
  const bool waits = delivering_ && (flow.body_written() == 0 || flow.waits_for_turn());
  const std::uint64_t bytes = flow.body_left() + queue.bytes;
  return {.running = is_download && !waits,
          .waiting = is_download && waits,
          .bytes_to_go = bytes,
          .load = std::min(bytes, io::max_load_per_response),
          .held_by_network = queue.held_by_network,
          .held_by_pacing = flow.waits_for_tokens()};
}

// This frame lasts as long as the connection. The compiler may put the frame of an inlined coroutine into it, so the
// steps with large frames are never inlined.
io::Task<void> Session::run() {
  bool more = true;
  if (loop_.server.options.tls && !peer_.tls) more = co_await handshake();
  if (more && admission_ != Admission::admitted) {
    co_await refuse(refusal_of(admission_));
    more = false;
  }
  while (more) {
    more = co_await await_request();
    if (more) more = co_await exchange();
  }
  if (end_ == End::linger) co_await linger(channel_.limits().idle_timeout);
  if (end_ == End::cut) co_await close_after_cut();
}

[[gnu::noinline]] io::Task<bool> Session::handshake() {
  Stream& stream = channel_.stream;
  Tick deadline = loop_.idle_timer.deadline(channel_.limits().header_timeout);
  std::byte first{};
  for (;;) {
    const Step step = stream.peek(first);
    if (step.kind == Step::Kind::moved) break;
    if (!step.would_block()) co_return false;
    const Wake wake = co_await channel_.wait(step, deadline);
    if (wake != Wake::ready) co_return false;
  }
  if (first != tls_handshake_record) {
    co_await refuse({400, "this port requires HTTPS; use a URL that begins with https://"});
    co_return false;
  }
  // A connection waits for its turn before it has a session, which needs much memory. Its deadline then restarts.
  co_await take_handshake_turn();
  if (has_hung_up(stream.socket().descriptor())) co_return false;
  deadline = loop_.idle_timer.deadline(channel_.limits().header_timeout);
  const auto context = loop_.server.current_tls();
  const auto started = stream.start_tls(context);
  if (!started) {
    loop_.server.log.error("failed to create a TLS session", {{"error", describe(started.error())}});
    co_return false;
  }
  for (;;) {
    const Step step = stream.handshake();
    if (step.kind == Step::Kind::moved) break;
    if (!step.would_block()) {
      loop_.server.log.debug("failed to complete a TLS handshake", {{"client", peer_.client}, {"error", tls_error()}});
      end_ = End::linger;  // Let the client receive the TLS alert.
      co_return false;
    }
    const Wake wake = co_await channel_.wait(step, deadline);
    if (wake != Wake::ready) co_return false;
    if (!stream.has_chosen_cipher()) co_await take_handshake_turn();
  }
  if (loop_.pacer != nullptr && !local_) loop_.pacer->count(tls_handshake_bytes);
  peer_.tls = true;
  peer_.tls_version = stream.tls_version();
  peer_.certificate = stream.client_certificate();
  if (peer_.certificate) verified_by_ = context;
  co_return true;
}

io::Task<void> Session::take_handshake_turn() {
  if (loop_.handshake_budget.is_spent()) co_await loop_.handshake_budget.next_round();
  loop_.handshake_budget.spend(cipher_bytes_per_handshake);
}

bool Session::certificate_still_trusted() {
  if (verified_by_ == nullptr) return true;
  auto current = loop_.server.current_tls();
  if (current == verified_by_) return true;
  verified_by_ = std::move(current);
  return channel_.stream.is_trusted_by(*verified_by_);
}

io::Task<bool> Session::await_request() {
  if (!channel_.input().empty()) {
    if (++pipelined_ % max_pipelined == 0) co_await io::yield();
    co_return true;
  }
  // A plain connection usually has no data yet, so wait first. With TLS, read first, because OpenSSL may have buffered
  // data.
  Step step{.kind = Step::Kind::want_read};
  bool try_first = channel_.stream.tls();
  for (;;) {
    if (try_first) {
      step = channel_.fill();
      if (step.kind == Step::Kind::moved) co_return true;
      if (!step.would_block()) co_return false;
    }
    channel_.release();
    const io::Duration idle = channel_.limits().idle_timeout;
    const bool was_draining = loop_.draining;
    const Tick deadline = loop_.idle_timer.deadline(was_draining ? std::min(idle, drain_grace) : idle);
    idle_ = true;
    const Wake wake = co_await channel_.wait(step, deadline);
    idle_ = false;
    pipelined_ = 0;
    if (wake == Wake::timeout) co_return false;
    if (wake == Wake::cancelled && (was_draining || !loop_.draining)) co_return false;
    if (wake == Wake::cancelled && answered_ > 0) {
      // The drain has started. Still serve a request that has already arrived.
      step = channel_.fill();
      co_return step.kind == Step::Kind::moved;
    }
    try_first = true;
  }
}

io::Task<std::expected<Head, Refusal>> Session::read_head(Request& request) {
  const Limits& limits = channel_.limits();
  const HeadLimits head_limits{.bytes = limits.header_bytes, .fields = limits.header_fields};
  const Tick deadline = loop_.idle_timer.deadline(limits.header_timeout);
  HeadScanner scanner(head_limits);
  int empty_heads = 0;
  for (;;) {
    const auto length = scanner.scan(channel_.input());
    if (!length) co_return std::unexpected(length.error());
    if (*length > empty_head) {
      auto head = parse_head(channel_.input().substr(0, *length), request);
      channel_.consume(*length);
      co_return head;
    }
    if (*length == empty_head) {
      if (++empty_heads > max_empty_heads) co_return std::unexpected(Refusal{400, "empty lines instead of a request"});
      channel_.consume(*length);
      scanner = HeadScanner(head_limits);
      continue;
    }
    if (channel_.input_full()) channel_.grow(limits.header_bytes);
    const Step step = channel_.fill();
    if (step.kind == Step::Kind::moved) continue;
    if (!step.would_block()) co_return std::unexpected(Refusal{0, {}});
    const Wake wake = co_await channel_.wait(step, deadline);
    if (wake == Wake::timeout) {
      co_return std::unexpected(Refusal{408, "the request header did not arrive within the time limit"});
    }
    if (wake == Wake::cancelled) co_return std::unexpected(Refusal{0, {}});
  }
}

Admission Session::identify_client(Request& request, const Head& head) {
  ServerState& server = loop_.server;
  request.connection = peer_;
  request.connection.may_be_proxy = trusted_proxy_ || head.http10;
  if (!trusted_proxy_) {
    if (request.headers.get(forwarded_for_field)) server.note_ignored_forwarding(peer_.client);
    return Admission::admitted;
  }
  request.connection.client = client_address(peer_.client, request.headers, server.options.trusted_proxies);
  std::string network = client_network(request.connection.client);
  const Admission admission = server.charge(network);
  if (admission == Admission::admitted) network_ = std::move(network);
  return admission;
}

io::Task<Response> Session::call_handler(Request& request) {
  std::string failure;
  try {
    Watched watched(*this, co_await io::current_context());
    auto answer = loop_.server.handler(request);
    co_return co_await std::move(answer).in(watched.context());
  } catch (const std::exception& exception) {
    failure = exception.what();
  } catch (...) {
    failure = "an exception of unknown type";
  }
  loop_.server.log.error("failed to handle a request because the handler threw an exception",
                         {{"path", request.path()}, {"error", failure}});
  co_return text_response(500, "the request could not be handled because of a bug");
}

// The source of a stream can stall, unlike a text or a file.
io::Task<Result<void>> Session::send_stream(Response& response, ResponseContext facts) {
  Watched watched(*this, co_await io::current_context());
  co_return co_await send_response(loop_, channel_, response, facts).in(watched.context());
}

io::Task<bool> Session::deliver(Request& request, Response& response, ResponseContext facts) {
  const auto on_end = std::move(response.on_end);  // An error response may replace this one.
  sending_ = response.transfer.priority;
  delivering_ = true;
  auto sending = std::holds_alternative<StreamBody>(response.body) ? send_stream(response, facts)
                                                                   : send_response(loop_, channel_, response, facts);
  Result<void> sent;
  {
    io::TaskContext& context = co_await io::current_context();
    const io::Traced traced(context, &request.trace);
    const io::InPhase phase(context, io::Phase::send);
    sent = co_await std::move(sending);
  }
  delivering_ = false;
  channel_.flow.end();

  Delivery delivery{.status = response.status, .bytes = channel_.flow.body_written()};
  if (response.failure) delivery.failure = &*response.failure;
  if (!sent) {
    const bool stopping = (co_await io::current_context()).cancelled();
    delivery.cut = cut_reason_of(sent.error().code, channel_.has_failed(), stopping);
    delivery.error = sent.error().message;
    end_ = may_resume(*delivery.cut, plan_body(response, facts)) ? End::cut : End::reset;
    io::Traffic* const traffic = loop_.server.options.traffic;
    if (traffic != nullptr && sending_ == Priority::download) traffic->add_cut(*delivery.cut);
    loop_.server.log.debug("failed to send a response", {{"path", request.path()}, {"error", describe(sent.error())}});
  }
  // The kernel is not asked about the many small answers, such as heartbeats.
  if (sending_ != Priority::download && delivery.bytes <= max_small_body) sending_.reset();
  if (on_end) on_end(request, delivery);
  co_return sent.has_value();
}

// Main path: one request and its response. Returns true if the connection can take another request.
[[gnu::noinline]] io::Task<bool> Session::exchange() {
  // 1. Read the head of the request.
  Request request;
  const auto head = co_await read_head(request);
  if (!head) {
    if (head.error().status != 0) co_await refuse(head.error());
    co_return false;
  }
  // Close as if idle. The client reconnects, and that handshake fails.
  if (!certificate_still_trusted()) co_return false;

  // 2. Apply the limits on connections and open files, for the server and for this client.
  if (const Admission admission = loop_.server.admit_request(network_); admission != Admission::admitted) {
    co_await refuse(refusal_of(admission));
    co_return false;
  }
  const RequestQuotaGuard quota_guard(*this);
  if (const Admission admission = identify_client(request, *head); admission != Admission::admitted) {
    co_await refuse(refusal_of(admission));
    co_return false;
  }

  // 3. Call the handler, which reads the body if it needs one. For clients, that is Api::handle in host/api/api.cc.
  request.exempt_from_client_limits = [this] { loop_.server.exempt(std::exchange(network_, {})); };
  IncomingBody body(channel_, {.what = "the request body",
                               .length = request.content_length.value_or(0),
                               .chunked = request.chunked,
                               .until_close = false,
                               .expects_continue = head->expect_continue,
                               .min_progress = channel_.limits().min_progress,
                               .phase = io::Phase::receive});
  request.body = &body;
  handled_ = &request;
  Response response = co_await call_handler(request);
  handled_ = nullptr;

  // 4. Send the response with send_response() in send.cc, and report its end to the access log.
  const std::size_t limit = channel_.limits().drain_body;
  const bool keep = head->keep_alive && !response.close && !loop_.draining && body.worth_draining(limit);
  const ResponseContext facts{
      .head = request.method == Method::head,
      .http10 = head->http10,
      .close = !keep,
      .client = &request.connection.client,
      .local = local_ && response.transfer.priority != Priority::peer && !shows_sign_of_proxy(request)};
  const bool closes = !keep || plan_body(response, facts).until_close;
  if (!co_await deliver(request, response, facts)) co_return false;
  ++answered_;

  // 5. Keep the connection for the next request, unless too much of the body is unread.
  if (!closes && body.finished()) {
    const LoopState* const control = loop_.server.control;
    if (response.is_control && control != nullptr && control != &loop_ && channel_.input().empty()) end_ = End::move;
    co_return end_ != End::move;
  }
  // Free both before waiting for the rest of the body, which the client may never send.
  response = Response{};
  request = Request{};
  if (!closes) {
    if (co_await body.drain(limit)) co_return true;
  }
  end_ = End::linger;
  co_return false;
}

[[gnu::noinline]] io::Task<void> Session::refuse(Refusal refusal) {
  Response response = text_response(refusal.status, refusal.message);
  if (refusal.status == 429 || refusal.status == 503) response.headers.add("Retry-After", retry_after_seconds);
  const auto sent = co_await send_response(loop_, channel_, response, {.close = true});
  channel_.flow.end();
  end_ = sent ? End::linger : End::reset;
}

// A cut is often due to the cancellation of this session, which must not end the wait too.
[[gnu::noinline]] io::Task<void> Session::close_after_cut() {
  co_await io::uncancelled(linger(cut_grace));
}

io::Task<void> Session::linger(io::Duration limit) {
  channel_.release();
  Stream& stream = channel_.stream;
  stream.shutdown();
  const Tick last = loop_.idle_timer.deadline(limit);
  std::uint64_t discarded = 0;
  while (discarded < linger_bytes && loop_.idle_timer.now() <= last) {
    const Step step = stream.discard();
    discarded += step.bytes;
    if (step.kind == Step::Kind::moved) continue;
    if (!step.would_block()) co_return;
    const io::Duration quiet_timeout = loop_.draining && end_ != End::cut ? drain_grace : linger_timeout;
    const Wake wake = co_await channel_.wait(step, std::min(last, loop_.idle_timer.deadline(quiet_timeout)));
    if (wake != Wake::ready) co_return;
  }
}

}  // namespace hansa::http
