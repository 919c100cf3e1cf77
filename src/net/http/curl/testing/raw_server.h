// A loopback server that runs a blocking function for each connection, for tests that need exact bytes or faults.
#pragma once

#include <arpa/inet.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "base/assert.h"

namespace hansa::http::curl::test {

inline sockaddr_in loopback_address(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  return address;
}

struct RawConnection {
  // Returns the next request head with its blank line, or empty text if the connection ends first.
  std::string read_head() const {
    std::string head;
    for (char c = 0; !head.ends_with("\r\n\r\n"); head += c) {
      if (::recv(socket, &c, 1, 0) != 1) return {};
    }
    return head;
  }
  // Returns fewer than `count` bytes only if the connection ends.
  std::string read(std::size_t count) const {
    std::string bytes(count, '\0');
    const ssize_t received = count == 0 ? 0 : ::recv(socket, bytes.data(), count, MSG_WAITALL);
    bytes.resize(received > 0 ? static_cast<std::size_t>(received) : 0);
    return bytes;
  }
  bool write(std::string_view bytes) const {
    return ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size());
  }
  // Discards input until the connection ends.
  void drain() const {
    while (!read(64 * 1024).empty()) {
    }
  }
  // Connects to a loopback port, and copies bytes in both directions until either side closes.
  void tunnel_to(std::uint16_t port) const {
    const RawConnection other{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    const sockaddr_in address = loopback_address(port);
    bool open = ::connect(other.socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
    std::array<pollfd, 2> ends{{{socket, POLLIN, 0}, {other.socket, POLLIN, 0}}};
    while (open && ::poll(ends.data(), ends.size(), -1) > 0) {
      const bool outward = ends[0].revents != 0;
      std::array<char, 16 * 1024> bytes{};
      const ssize_t count = ::recv(outward ? socket : other.socket, bytes.data(), bytes.size(), 0);
      open = count > 0 && (outward ? other : *this).write({bytes.data(), static_cast<std::size_t>(count)});
    }
    ::close(other.socket);
  }

  int socket = -1;
};

class RawServer {
 public:
  // Each connection has its own thread, and ends when `serve` returns.
  explicit RawServer(std::function<void(const RawConnection&)> serve) : serve_(std::move(serve)) {
    sockaddr_in address = loopback_address(0);
    socklen_t size = sizeof address;
    const bool listening = ::bind(listener_, reinterpret_cast<const sockaddr*>(&address), size) == 0 &&
                           ::listen(listener_, SOMAXCONN) == 0 &&
                           ::getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size) == 0;
    HANSA_ASSERT(listening, "failed to listen on a loopback port");
    port_ = ntohs(address.sin_port);
    acceptor_ = std::thread([this] { accept_all(); });
  }
  ~RawServer() {
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    for (auto& [socket, thread] : sessions_) {
      ::shutdown(socket, SHUT_RDWR);
      thread.join();
      ::close(socket);
    }
    ::close(listener_);
  }
  std::uint16_t port() const { return port_; }
  std::string url(const std::string& target = "/") const {
    return "http://127.0.0.1:" + std::to_string(port_) + target;
  }
  int connections() const { return connections_; }

 private:
  void accept_all() {
    for (int socket = 0; (socket = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;) {
      ++connections_;
      sessions_.emplace_back(socket, [this, socket] {
        serve_(RawConnection{socket});
        ::shutdown(socket, SHUT_WR);
      });
    }
  }

  const std::function<void(const RawConnection&)> serve_;
  const int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::uint16_t port_ = 0;
  std::atomic<int> connections_ = 0;
  std::list<std::pair<int, std::thread>> sessions_;
  std::thread acceptor_;
};

}  // namespace hansa::http::curl::test
