#include "host/server/service_manager.h"

#include <fmt/core.h>

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <string>
#include <system_error>

namespace hansa::server {
namespace {

Error notify_error(const std::string& address, const std::string& reason) {
  return make_error(ErrorCode::io, "NOTIFY_SOCKET=" + address + ": " + reason);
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

}  // namespace hansa::server
