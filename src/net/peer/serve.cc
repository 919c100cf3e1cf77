// The serving side of HttpPeers.
#include "net/http/protocol/request_id.h"
#include "net/peer/http_peers.h"
#include "net/peer/protocol.h"

namespace hansa::peer {
namespace {

// Wraps a request body so that reads fail safely after the handler has returned.
class BorrowedBody final : public io::ByteSource {
 public:
  explicit BorrowedBody(io::ByteSource* body) : body_(body) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (body_ == nullptr)
      co_return make_error(ErrorCode::disconnected, "the request body was read after its handler returned");
    co_return co_await body_->read(out);
  }
  void end() { body_ = nullptr; }

 private:
  io::ByteSource* body_;
};

http::Response plain_error(int status, const Error& error) {
  http::Response response;
  response.status = status;
  response.headers = reply_headers({.status = failed, .text = error_text(error), .body = false}, {}, {});
  return response;
}

io::Task<http::Response> serve_join(JoinHandler join, http::Request* request) {
  if (request->method != http::Method::post || request->path() != join_path || !join) {
    co_return plain_error(404,
                          make_error(ErrorCode::not_found, "this port serves only requests between cluster members"));
  }
  auto text = co_await read_text(*request->body, max_join_bytes);
  if (!text) co_return plain_error(failed, text.error());
  auto joining = join(std::move(*text), request->connection.client);
  auto result = co_await std::move(joining);
  if (result && result->size() > max_join_bytes) {
    result = make_error(ErrorCode::internal, "the join response is too large");
  }
  if (!result) co_return plain_error(failed, result.error());
  http::Response response;
  response.body = std::move(*result);
  co_return response;
}

// A push or a pull may cause many calls, so only those that help to explain it are logged at the level `info`.
void log_call(Logger& log, const Call& call, const io::RequestTrace& trace, io::Duration took, const Error* error) {
  const bool is_notable = call.verb.starts_with("upload.") || took >= io::slow_request ||
                          (error != nullptr && error->code != ErrorCode::not_found);
  const LogLevel level = is_notable ? LogLevel::info : LogLevel::debug;
  if (!log.enabled(level)) return;
  trace.with_phase_fields([&](auto... phases) {
    log.write(level, "served a call of another member",
              {LogField::view("request_id", trace.id()),
               LogField::view("peer", call.from),
               LogField::view("verb", call.verb),
               LogField::view("error", error != nullptr ? error->message : std::string_view()),
               {"duration_ms", io::precise_milliseconds(took)},
               std::move(phases)...},
              std::source_location::current());
  });
}

io::Task<Result<io::PeerResponse>> reported(const CallReports& reports, const Call& call, std::string_view request_id,
                                            io::Task<Result<io::PeerResponse>> work) {
  io::RequestTrace trace(std::string(request_id), reports.clock);
  const io::Traced traced(co_await io::current_context(), &trace);
  const io::MonotonicTime began = reports.clock.monotonic();
  auto result = co_await std::move(work);
  reports.on_waits(trace);
  log_call(reports.log, call, trace, reports.clock.monotonic() - began, result ? nullptr : &result.error());
  co_return result;
}

}  // namespace

http::Handler join_only_handler(JoinHandler join) {
  return [join = std::move(join)](http::Request& request) { return serve_join(join, &request); };
}

void HttpPeers::serve(Handler handler) {
  const MutexLock lock(lock_);
  handler_ = std::make_shared<const Handler>(std::move(handler));
}

void HttpPeers::serve_always(std::string verb, Handler handler) {
  const MutexLock lock(lock_);
  verb_handlers_[std::move(verb)] = std::make_shared<const Handler>(std::move(handler));
}

std::optional<http::TlsFiles> HttpPeers::server_tls() const {
  if (!options_.tls) return std::nullopt;
  return http::TlsFiles{options_.tls->certificate, options_.tls->key, options_.tls->ca};
}

http::Handler HttpPeers::handler(JoinHandler join) {
  return [this, join = std::move(join)](http::Request& request) { return route(this, join, &request); };
}

io::Task<http::Response> HttpPeers::route(HttpPeers* self, JoinHandler join, http::Request* request) {
  if (request->method == http::Method::post && request->path().starts_with(peer_path)) {
    co_return co_await self->handle_call(request);
  }
  co_return co_await serve_join(std::move(join), request);
}

http::Response HttpPeers::respond(Reply reply, const std::string& nonce, std::shared_ptr<io::ByteSource> body) const {
  reply.body = body != nullptr;
  http::Response response;
  response.status = reply.status;
  response.headers = reply_headers(reply, nonce, secret().current);
  if (body != nullptr) response.body = http::StreamBody{std::move(body), std::nullopt};
  return response;
}

io::Task<http::Response> HttpPeers::handle_call(http::Request* request) {
  auto call = read_call(*request);
  if (!call) co_return plain_error(failed, call.error());
  const bool certified =
      !options_.tls || !options_.tls->requires_certificate || request->connection.certificate != nullptr;
  const auto is_signed_with = [&](const std::string& key) { return has_valid_mac(*call, request->headers, key); };
  if (!certified || !secret().verify(is_signed_with)) {
    const Error error = make_error(ErrorCode::unauthenticated, "the request is not from a member of this cluster");
    co_return respond({.status = unauthorized, .text = error_text(error), .body = false}, call->nonce);
  }
  if (request->exempt_from_client_limits) request->exempt_from_client_limits();
  if (call->to != options_.self.value()) {
    const Error error = make_error(ErrorCode::unavailable, "the address of node " + call->to +
                                                               " is out of date; this is " + options_.self.value());
    co_return respond({.status = failed, .text = error_text(error), .body = false}, call->nonce);
  }
  const auto verdict = guard_.admit(call->boot, call->nonce);
  if (verdict == ReplayGuard::Verdict::other_boot) {
    co_return respond({.status = challenge, .text = guard_.boot(), .body = false}, call->nonce);
  }
  if (verdict == ReplayGuard::Verdict::repeated) {
    const Error error = make_error(ErrorCode::denied, "duplicate request");
    co_return respond({.status = repeated, .text = error_text(error), .body = false}, call->nonce);
  }
  co_return co_await run(std::move(*call), request);
}

io::Task<http::Response> HttpPeers::run(Call call, http::Request* request) {
  std::shared_ptr<const Handler> handler;
  {
    const MutexLock lock(lock_);
    const auto special = verb_handlers_.find(call.verb);
    handler = special == verb_handlers_.end() ? handler_ : special->second;
  }
  Result<io::PeerResponse> result = make_error(ErrorCode::unavailable, "the node is not serving peer requests yet");
  if (handler != nullptr) {
    const auto body = call.body ? std::make_shared<BorrowedBody>(request->body) : nullptr;
    auto work = (*handler)(io::NodeId(call.from), {call.verb, call.arguments, body});
    const std::string_view request_id = http::received_request_id(request->headers);
    if (options_.reports && !request_id.empty()) work = reported(*options_.reports, call, request_id, std::move(work));
    result = co_await std::move(work);
    if (body != nullptr) body->end();
  }
  if (result && result->result.size() > max_field_bytes / 3) {  // Percent-encoding can triple the size.
    result = make_error(ErrorCode::internal, "the result of " + call.verb + " is too large for a response header");
  }
  if (!result) co_return respond({.status = failed, .text = error_text(result.error()), .body = false}, call.nonce);
  http::Response response = respond({.status = succeeded, .text = std::move(result->result), .body = false}, call.nonce,
                                    std::move(result->body));
  response.transfer.priority = result->background ? http::Priority::background : http::Priority::peer;
  response.is_control = call.verb == control_verb;
  co_return response;
}

}  // namespace hansa::peer
