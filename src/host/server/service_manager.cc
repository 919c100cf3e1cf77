#include "host/server/service_manager.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <string>
#include <system_error>

#include "host/config/units.h"
#include "net/http/server/listener.h"

namespace hansa::server {
namespace {

Error notify_error(const std::string& address, const std::string& reason) {
  return make_error(ErrorCode::io, "NOTIFY_SOCKET=" + address + ": " + reason);
}

constexpr int first_passed_descriptor = 3;

// Returns 0 if the variable is unset or not a number.
std::int64_t environment_number(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? 0 : config::parse_integer(value).value_or(0);
}

Error activation_error(const std::string& problem) {
  return make_error(ErrorCode::invalid, Subject::config, "socket activation: " + problem);
}

}  // namespace

Result<void> notify_service_manager(std::string_view state) {
  const char* value = std::getenv("NOTIFY_SOCKET");
  if (value == nullptr || *value == '\0') return {};
  const std::string address = value;
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  if ((address[0] != '/' && address[0] != '@') || address.size() < 2 || address.size() >= sizeof to.sun_path) {
    return make_error(ErrorCode::invalid,
                      fmt::format("NOTIFY_SOCKET={}: must be an absolute path or @name of at most {} characters",
                                  address, sizeof to.sun_path - 1));
  }
  std::ranges::copy(address, to.sun_path);
  if (address[0] == '@') to.sun_path[0] = '\0';  // Linux abstract namespace.
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address.size());
  const int fd = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return notify_error(address, std::generic_category().message(errno));
  const auto sent =
      ::sendto(fd, state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to), length);
  const int error = sent < 0 ? errno : 0;
  ::close(fd);
  if (error != 0) return notify_error(address, std::generic_category().message(error));
  return {};
}

void notify_service_manager(Logger& log, std::string_view state) {
  if (auto notified = notify_service_manager(state); !notified) {
    log.warn("failed to notify the service manager", {{"state", state}, {"error", notified.error().message}});
  }
}

void StartNotifier::update(io::MonotonicTime now, const std::string& reason, bool waits_for_members) {
  constexpr io::Duration extension_interval = std::chrono::seconds(10);
  waiting_since_ = waits_for_members ? std::optional(waiting_since_.value_or(now)) : std::nullopt;
  const bool has_started = reason.empty() || (waiting_since_ && now - *waiting_since_ >= max_wait_for_members);
  if (!sent_ready_ && has_started) {
    notify_service_manager(log_, "READY=1");
    sent_ready_ = true;
  } else if (!sent_ready_ && now >= extend_from_) {
    notify_service_manager(log_, "EXTEND_TIMEOUT_USEC=60000000");
    extend_from_ = now + extension_interval;
  }
  // A second line would be another assignment.
  if (status_.value_or("") != reason) notify_service_manager(log_, "STATUS=" + reason.substr(0, reason.find('\n')));
  status_ = reason;
}

bool is_journal(int descriptor) {
  const char* stream = std::getenv("JOURNAL_STREAM");
  struct stat info{};
  return stream != nullptr && ::fstat(descriptor, &info) == 0 &&
         fmt::format("{}:{}", info.st_dev, info.st_ino) == stream;
}

std::string_view journal_prefix(LogLevel level) {
  switch (level) {
    case LogLevel::debug: return "<7>";
    case LogLevel::info: return "<6>";
    case LogLevel::warn: return "<4>";
    case LogLevel::error: return "<3>";
  }
  return "";
}

Result<std::optional<int>> activated_socket(std::uint16_t port, Logger& log) {
  const std::int64_t count = environment_number("LISTEN_FDS");
  // With another process id, the variables were meant for an ancestor of this process.
  if (environment_number("LISTEN_PID") != ::getpid() || count <= 0) return std::optional<int>();
  if (count > 1) {
    return activation_error(
        fmt::format("received {} sockets instead of one; keep a single ListenStream= in the socket unit", count));
  }
  const auto bound = http::listening_address(first_passed_descriptor);
  if (!bound) {
    return activation_error(
        "the socket is not a listening TCP socket; use ListenStream= with a port, and Accept=no, in the socket unit");
  }
  if (port != 0 && port != bound->port) {
    return activation_error(fmt::format(
        "the socket has port {}, but http.port is {}; make them equal, or set http.port to 0", bound->port, port));
  }
  ::fcntl(first_passed_descriptor, F_SETFD, FD_CLOEXEC);
  log.info("received the listening socket from the service manager",
           {{"address", bound->address}, {"port", static_cast<int>(bound->port)}});
  return std::optional(first_passed_descriptor);
}

}  // namespace hansa::server
