#include "host/server/socket_activation.h"

#include <fmt/core.h>

#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

#include "host/config/units.h"
#include "net/http/server/listener.h"

namespace hansa::server {
namespace {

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
