#include "extensions/ldap/socket.h"

#include <fmt/core.h>

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <memory>

namespace hansa::auth::ldap {
namespace {

// How long to wait for an address if the host has another one, as the name of an Active Directory domain does.
constexpr int next_address_after_ms = 1500;

Result<io::asio::Descriptor> connect_address(const addrinfo& address, Interruption& interruption) {
  io::asio::Descriptor socket(::socket(address.ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (socket.get() < 0) return errno_error(errno, "socket");
  if (::connect(socket.get(), address.ai_addr, address.ai_addrlen) != 0 && errno != EINPROGRESS) {
    return errno_error(errno, "connect");
  }
  const Interruption::Watch watch(interruption, socket.get());
  pollfd writable{.fd = socket.get(), .events = POLLOUT, .revents = 0};
  int ready = 0;
  do {
    ready = ::poll(&writable, 1, address.ai_next != nullptr ? next_address_after_ms : -1);
  } while (ready < 0 && errno == EINTR);
  int problem = ready < 0 ? errno : ETIMEDOUT;
  socklen_t size = sizeof problem;
  if (ready > 0) ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &problem, &size);
  if (problem != 0) return errno_error(problem, "connect");
  const int on = 1;
  ::setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::fcntl(socket.get(), F_SETFL, 0);
  return socket;
}

}  // namespace

void Interruption::trigger() {
  const MutexLock lock(mutex_);
  triggered_ = true;
  if (socket_ >= 0) ::shutdown(socket_, SHUT_RDWR);
}

bool Interruption::triggered() const {
  const MutexLock lock(mutex_);
  return triggered_;
}

void Interruption::set_socket(int socket) {
  const MutexLock lock(mutex_);
  socket_ = socket;
  if (triggered_ && socket_ >= 0) ::shutdown(socket_, SHUT_RDWR);
}

Result<io::asio::Descriptor> connect_socket(const std::string& host, std::uint16_t port, Interruption& interruption) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* first = nullptr;
  if (const int code = ::getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &first); code != 0) {
    return make_error(ErrorCode::unavailable, "cannot resolve " + host + ": " + ::gai_strerror(code));
  }
  const std::unique_ptr<addrinfo, decltype(&::freeaddrinfo)> addresses(first, ::freeaddrinfo);
  for (const addrinfo* address = first;; address = address->ai_next) {
    auto socket = connect_address(*address, interruption);
    if (socket) return socket;
    if (address->ai_next == nullptr || interruption.triggered()) {
      return make_error(socket.error().code, fmt::format("{} port {}: {}", host, port, socket.error().message));
    }
  }
}

}  // namespace hansa::auth::ldap
