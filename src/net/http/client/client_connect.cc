// Name resolution, TCP connection setup and the TLS handshake for client_loop.h.
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <vector>

#include "base/io/wait.h"
#include "net/http/client/client_loop.h"
#include "net/http/protocol/text.h"

namespace hansa::http {
namespace {

constexpr std::size_t max_addresses = 4;  // Addresses tried per host name.
// The connect timeout for all addresses but the last. It is short because callers have short deadlines.
constexpr io::Duration fallback_timeout = std::chrono::milliseconds(400);
constexpr std::uint64_t max_port = 65535;

struct Endpoint {
  sockaddr_storage address{};
  socklen_t length = 0;
};

Error unreachable(const std::string& address, std::string_view reason) {
  return make_error(ErrorCode::unavailable, "no connection to " + address + ": " + std::string(reason));
}

Error connect_cancelled(const std::string& address) {
  return make_error(ErrorCode::cancelled, "cancelled while connecting to " + address);
}

// Calls getaddrinfo, which blocks unless `numeric` restricts it to IP addresses.
Result<std::vector<Endpoint>> lookup_endpoints(const ClientTarget& target, bool numeric) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV | (numeric ? AI_NUMERICHOST : 0);
  addrinfo* raw = nullptr;
  const int failure = ::getaddrinfo(target.host.c_str(), target.port.c_str(), &hints, &raw);
  if (failure != 0) return unreachable(target.host + ":" + target.port, ::gai_strerror(failure));
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> list(raw, ::freeaddrinfo);
  std::vector<Endpoint> endpoints;
  for (const addrinfo* entry = list.get(); entry != nullptr && endpoints.size() < max_addresses;
       entry = entry->ai_next) {
    Endpoint endpoint{.length = entry->ai_addrlen};
    std::memcpy(&endpoint.address, entry->ai_addr, entry->ai_addrlen);
    endpoints.push_back(endpoint);
  }
  return endpoints;
}

io::Task<Result<std::vector<Endpoint>>> resolve(ClientTarget target) {
  auto endpoints = lookup_endpoints(target, true);
  if (endpoints) co_return endpoints;
  auto lookup = [target] { return lookup_endpoints(target, false); };
  // An unresponsive resolver can block far longer than the caller's deadline.
  co_return co_await io::abandonable(io::Pool::names, std::move(lookup));
}

io::Task<Result<ConnectionPtr>> connect_to(std::shared_ptr<ClientLoop> loop, std::string address, Endpoint endpoint,
                                           Tick deadline) {
  const int descriptor = ::socket(endpoint.address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (descriptor < 0) co_return unreachable(address, std::strerror(errno));
  const int on = 1;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  auto connection = std::make_unique<ClientConnection>(loop, descriptor);
  if (::connect(descriptor, reinterpret_cast<const sockaddr*>(&endpoint.address), endpoint.length) == 0) {
    co_return connection;
  }
  if (errno != EINPROGRESS) co_return unreachable(address, std::strerror(errno));
  const Wake wake = co_await connection->channel.stream.socket().wait(Ready::write, deadline);
  if (wake == Wake::cancelled) co_return connect_cancelled(address);
  if (wake == Wake::timeout) co_return unreachable(address, "the connection attempt timed out");
  int error = 0;
  socklen_t length = sizeof error;
  ::getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &error, &length);
  if (error != 0) co_return unreachable(address, std::strerror(error));
  co_return connection;
}

io::Task<Result<void>> tls_handshake(ClientConnection& connection, std::string address, std::shared_ptr<TlsContext> tls,
                                     std::string identity, Tick deadline) {
  Stream& stream = connection.channel.stream;
  HANSA_CO_RETURN_IF_ERROR(stream.start_tls(std::move(tls), identity));
  for (;;) {
    const Step step = stream.handshake();
    if (step.kind == Step::Kind::moved) co_return {};
    if (!step.would_block()) {
      const std::string failure = stream.verify_failure();
      const std::string reason = tls_error();
      if (failure.empty()) co_return unreachable(address, "the TLS handshake failed: " + reason);
      co_return unreachable(address, "the server's certificate is not accepted: " + failure +
                                         (identity.empty() ? "" : "; it must be for " + identity));
    }
    const Wake wake = co_await connection.channel.wait(step, deadline);
    if (wake == Wake::cancelled) co_return connect_cancelled(address);
    if (wake == Wake::timeout) co_return unreachable(address, "the TLS handshake timed out");
  }
}

}  // namespace

std::optional<ClientTarget> parse_target(std::string_view address) {
  const std::size_t colon = address.rfind(':');
  if (colon == std::string_view::npos || colon == 0) return std::nullopt;
  std::string_view host = address.substr(0, colon);
  const std::string_view port = address.substr(colon + 1);
  const auto number = parse_decimal(port);
  if (!number || *number == 0 || *number > max_port) return std::nullopt;
  if (host.starts_with('[')) {
    if (!host.ends_with(']')) return std::nullopt;
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return std::nullopt;
  }
  if (host.empty() || host.find_first_of(std::string_view(" \t\r\n\0", 5)) != std::string_view::npos) {
    return std::nullopt;
  }
  return ClientTarget{std::string(host), std::string(port)};
}

io::Task<Result<ConnectionPtr>> connect(std::shared_ptr<ClientLoop> loop, std::string address,
                                        std::shared_ptr<TlsContext> tls, std::string identity) {
  const auto target = parse_target(address);
  if (!target) co_return unreachable(address, "the address is not of the form host:port");
  HANSA_CO_TRY(const auto endpoints, co_await resolve(*target));
  Result<ConnectionPtr> result = unreachable(address, "the name has no address");
  for (const Endpoint& endpoint : endpoints) {
    // The idle timer stops while it has no sockets, so the deadline counts from a tick that is at most one step old.
    const Tick deadline = loop->idle_timer.deadline(loop->shared->options.limits.connect_timeout);
    const bool last = &endpoint == &endpoints.back();
    const Tick attempt_deadline = last ? deadline : loop->idle_timer.deadline(fallback_timeout);
    result = co_await connect_to(loop, address, endpoint, attempt_deadline);
    if (result && tls != nullptr) {
      auto secured = co_await tls_handshake(**result, address, tls, identity, deadline);
      if (!secured) result = std::move(secured).error();
    }
    if (result || result.error().code == ErrorCode::cancelled) break;
  }
  if (result) loop->shared->connected.fetch_add(1, std::memory_order_relaxed);
  co_return result;
}

}  // namespace hansa::http
