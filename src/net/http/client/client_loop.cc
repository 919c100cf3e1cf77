#include "net/http/client/client_loop.h"

#include <algorithm>
#include <utility>

namespace hansa::http {
namespace {

Limits transport_limits(const ClientLimits& limits) {
  Limits all;
  all.header_bytes = limits.header_bytes;
  all.header_fields = limits.header_fields;
  all.header_timeout = std::min(limits.connect_timeout, limits.response_timeout);
  all.idle_timeout = limits.idle_timeout;
  all.transfer_timeout = limits.transfer_timeout;
  return all;
}

// Discards the part of a response that has arrived. Returns false if the connection can no longer be reused.
bool discard_response(ClientConnection& connection, const ClientLimits& limits) {
  Channel& channel = connection.channel;
  HeadScanner scanner({.bytes = limits.header_bytes, .fields = limits.header_fields});
  while (!connection.body) {
    const auto length = scanner.scan(channel.input());
    if (!length) return false;
    if (*length > 0) {
      const auto head = parse_response_head(channel.input().substr(0, *length));
      if (!head || head->interim() || !head->keep_alive) return false;
      channel.consume(*length);
      connection.body.emplace(channel, framing_of(*head, /*to_head=*/false));
    } else if (!channel.input().empty() && channel.input_full()) {
      return false;
    } else if (const Step step = channel.fill(); step.kind != Step::Kind::moved) {
      return step.would_block();
    }
  }
  return connection.body->discard_arrived(limits.abandoned_body_bytes);
}

}  // namespace

BodyFraming framing_of(const ResponseHead& head, bool to_head) {
  if (!may_have_body(head, to_head)) return {};
  return {.what = "the response body",
          .length = head.content_length.value_or(0),
          .chunked = head.chunked,
          .until_close = !head.chunked && !head.content_length};
}

ClientShared::ClientShared(ClientOptions o) : options(std::move(o)), limits(transport_limits(options.limits)) {}

std::shared_ptr<TlsContext> ClientShared::current_tls() {
  const MutexLock lock(tls_lock);
  return tls;
}

ClientConnection::ClientConnection(std::shared_ptr<ClientLoop> l, int descriptor)
    : loop(std::move(l)), channel(*loop, descriptor) {}

ConnectionPtr ClientLoop::take(const std::string& target) {
  if (std::ranges::none_of(idle_, [&](const auto& one) { return one->target == target; })) collect_abandoned();
  for (auto it = idle_.begin(); it != idle_.end();) {
    if ((*it)->target != target) {
      ++it;
      continue;
    }
    ConnectionPtr connection = std::move(*it);
    it = idle_.erase(it);
    // Unexpected data or EOF means that the server has abandoned the connection.
    const Step step = connection->channel.fill();
    if (!step.would_block() || connection->generation != shared->generation.load()) continue;
    connection->channel.release();
    return connection;
  }
  return nullptr;
}

void ClientLoop::keep(ConnectionPtr connection) {
  const ClientLimits& client_limits = shared->options.limits;
  const bool fresh = connection->generation == shared->generation.load();
  if (closed_ || !fresh || connection->target.empty() || !connection->channel.input().empty()) return;
  const auto same =
      std::ranges::count_if(idle_, [&](const auto& other) { return other->target == connection->target; });
  if (std::cmp_greater_equal(same, client_limits.max_idle_per_target)) return;
  connection->channel.release();
  connection->body.reset();
  connection->used = true;
  connection->idle_until = idle_timer.deadline(client_limits.idle_timeout);
  idle_.push_front(std::move(connection));
  if (idle_.size() > client_limits.max_idle) idle_.pop_back();
}

void ClientLoop::abandon(ConnectionPtr connection) {
  const ClientLimits& client_limits = shared->options.limits;
  if (closed_ || client_limits.abandoned_body_bytes == 0 || abandoned_.size() >= client_limits.max_idle) return;
  if (!discard_response(*connection, client_limits)) return;
  connection->idle_until = idle_timer.deadline(max_abandoned_response_wait);
  abandoned_.push_back(std::move(connection));
}

void ClientLoop::collect_abandoned() {
  for (ConnectionPtr& connection : std::exchange(abandoned_, {})) {
    if (!discard_response(*connection, shared->options.limits)) continue;
    if (connection->body && connection->body->finished()) {
      keep(std::move(connection));
    } else if (idle_timer.now() <= connection->idle_until) {
      abandoned_.push_back(std::move(connection));
    }
  }
}

void ClientLoop::close_expired() {
  collect_abandoned();
  std::list<ConnectionPtr> expired;
  for (auto it = idle_.begin(); it != idle_.end();) {
    const auto next = std::next(it);
    if ((*it)->idle_until < idle_timer.now()) expired.splice(expired.end(), idle_, it);
    it = next;
  }
}

void ClientLoop::close() {
  closed_ = true;
  abandoned_.clear();
  idle_.clear();
}

}  // namespace hansa::http
