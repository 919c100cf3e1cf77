#include "net/http/client/client_loop.h"

#include <algorithm>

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

}  // namespace

ClientShared::ClientShared(ClientOptions o) : options(std::move(o)), limits(transport_limits(options.limits)) {}

std::shared_ptr<TlsContext> ClientShared::current_tls() {
  const MutexLock lock(tls_lock);
  return tls;
}

ClientConnection::ClientConnection(std::shared_ptr<ClientLoop> l, int descriptor)
    : loop(std::move(l)), channel(*loop, descriptor) {}

ConnectionPtr ClientLoop::take(const std::string& target) {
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
  connection->used = true;
  connection->idle_until = idle_timer.deadline(client_limits.idle_timeout);
  idle_.push_front(std::move(connection));
  if (idle_.size() > client_limits.max_idle) idle_.pop_back();
}

void ClientLoop::close_expired() {
  std::list<ConnectionPtr> expired;
  for (auto it = idle_.begin(); it != idle_.end();) {
    const auto next = std::next(it);
    if ((*it)->idle_until < idle_timer.now()) expired.splice(expired.end(), idle_, it);
    it = next;
  }
}

void ClientLoop::close() {
  closed_ = true;
  idle_.clear();
}

}  // namespace hansa::http
