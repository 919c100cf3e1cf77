#include "host/admin/admin_socket.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>

#include "host/admin/paths.h"

namespace hansa::admin {
namespace {

constexpr int max_socket_connections = 256;
// A backup reads on in a snapshot only when it has copied the blobs of the last part, which can take hours.
constexpr io::Duration max_socket_stall = std::chrono::hours(24);
// How long a request may go on after its command has ended or the server has begun to stop.
constexpr io::Duration socket_request_grace = std::chrono::milliseconds(500);

struct Descriptor {
  explicit Descriptor(int opened) : number(opened) {}
  Descriptor(const Descriptor&) = delete;
  ~Descriptor() {
    if (number >= 0) ::close(number);
  }
  const int number;
};

// sun_path is short, so the address refers to the directory through a descriptor. This supports paths of any length.
Result<void> listen_in(const std::string& root, int socket) {
  const Descriptor directory(::open(root.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (directory.number < 0) return errno_error(errno, root);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  fmt::format("/proc/self/fd/{}/{}", directory.number, socket_name)
      .copy(static_cast<char*>(address.sun_path), sizeof address.sun_path - 1);
  // bind() gives the file the socket's mode. Setting the mode first leaves no window in which another user could
  // connect.
  if (::fchmod(socket, 0600) != 0 || ::bind(socket, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(socket, max_socket_connections) != 0) {
    return errno_error(errno, fmt::format("{}/{}", root, socket_name));
  }
  return {};
}

// Returns 0 if there is no such file.
ino_t inode_of(const std::string& path) {
  struct stat file{};
  return ::lstat(path.c_str(), &file) == 0 ? file.st_ino : 0;
}

}  // namespace

Result<std::unique_ptr<AdminSocket>> AdminSocket::open(const std::string& root, io::asio::EventLoops& loops,
                                                       http::Handler handler, Logger& log) {
  const std::string path = fmt::format("{}/{}", root, socket_name);
  // The caller holds the lock of the data directory, so an existing socket belongs to a dead process.
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return errno_error(errno, path);
  const Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (socket.number < 0) return errno_error(errno, "socket");
  HANSA_RETURN_IF_ERROR(listen_in(root, socket.number));
  std::unique_ptr<AdminSocket> opened(new AdminSocket(path, inode_of(path)));
  http::ServerOptions options;
  options.inherited_socket = socket.number;
  options.limits = {.connections = max_socket_connections,
                    .connections_per_client = 0,
                    .transfer_timeout = max_socket_stall,
                    .drain_timeout = socket_request_grace,
                    .abandoned_timeout = socket_request_grace};
  HANSA_TRY(opened->server_, http::listen(loops, std::move(options), std::move(handler), log));
  return opened;
}

AdminSocket::~AdminSocket() {
  if (is_reachable()) ::unlink(path_.c_str());
}

bool AdminSocket::is_reachable() const {
  return inode_of(path_) == inode_;
}

}  // namespace hansa::admin
