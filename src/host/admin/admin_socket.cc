#include "host/admin/admin_socket.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>

#include "base/io/wait.h"
#include "host/node/space_advice.h"

namespace hansa::admin {
namespace {

constexpr int backlog = 16;
constexpr std::size_t max_command_bytes = std::size_t{128} * 1024;       // Enough for an upload of certificates.
constexpr std::size_t max_detail_bytes = std::size_t{16} * 1024 * 1024;  // Per response.
constexpr io::Duration progress_interval = std::chrono::milliseconds(500);
constexpr io::Duration starting_poll_interval = std::chrono::milliseconds(50);
constexpr std::string_view starting_prefix = "starting ";
constexpr timeval socket_timeout{.tv_sec = 5, .tv_usec = 0};  // For one read or write.

// sun_path is short, so the address refers to the directory through a descriptor. This supports paths of any length.
struct Address {
  Descriptor directory;
  sockaddr_un socket{};
};

Result<Address> address_in(const std::string& root) {
  Address address{.directory = Descriptor(::open(root.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC))};
  if (address.directory.get() < 0) return errno_error(errno, root);
  const std::string path = fmt::format("/proc/self/fd/{}/{}", address.directory.get(), socket_name);
  address.socket.sun_family = AF_UNIX;
  std::memcpy(static_cast<char*>(address.socket.sun_path), path.c_str(), path.size() + 1);
  return address;
}

void set_timeouts(int socket) {
  ::setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &socket_timeout, sizeof socket_timeout);
  ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &socket_timeout, sizeof socket_timeout);
}

Error command_too_long() {
  return make_error(ErrorCode::too_large,
                    fmt::format("the request has more than {} bytes; divide it", max_command_bytes));
}

// Fails unless the whole line arrives, because its start may be another command: "gc undo" concerns all repositories.
Result<std::string> read_command(int connection) {
  std::string command;
  for (char c = 0; ::recv(connection, &c, 1, 0) == 1; command += c) {
    if (c == '\n') return command;
    if (command.size() == max_command_bytes) return command_too_long();
  }
  return make_error(ErrorCode::invalid, "the request did not arrive completely; try again");
}

void send_all(int connection, std::string_view text) {
  while (!text.empty()) {
    const ssize_t sent = ::send(connection, text.data(), text.size(), MSG_NOSIGNAL);
    if (sent <= 0) return;  // The client disconnected.
    text.remove_prefix(static_cast<std::size_t>(sent));
  }
}

// Sends without blocking the event loop. A dropped progress line is harmless, because the next one supersedes it.
void send_some(int connection, const std::string& text) {
  static_cast<void>(::send(connection, text.data(), text.size(), MSG_NOSIGNAL | MSG_DONTWAIT));
}

std::string summary(const Result<blob::ScrubReport>& report) {
  if (!report) return "error " + report.error().message + "\n";
  std::string text;
  for (const auto& digest : report->corrupt) text += "corrupt " + digest.text() + "\n";
  for (const auto& digest : report->unreadable) text += "unreadable " + digest.text() + "\n";
  for (const auto& digest : report->first_missing) text += "missing " + digest.text() + "\n";
  if (report->missing > 0) text += fmt::format("lost {}\n", report->missing);
  if (report->unlisted > 0) text += fmt::format("unlisted {}\n", report->unlisted);
  return fmt::format("{}done {} {}\n", text, report->checked, report->checked_bytes);
}

}  // namespace

Result<std::unique_ptr<AdminSocket>> AdminSocket::open(const std::string& root) {
  const std::string path = root + "/" + std::string(socket_name);
  // The caller holds the lock of the data directory, so an existing socket belongs to a dead process.
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return errno_error(errno, path);
  HANSA_TRY(const Address address, address_in(root));
  Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (socket.get() < 0) return errno_error(errno, "socket");
  // bind() gives the file the socket's mode. Setting the mode first leaves no window in which another user could
  // connect.
  if (::fchmod(socket.get(), 0600) != 0) return errno_error(errno, path);
  if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address.socket), sizeof address.socket) != 0 ||
      ::listen(socket.get(), backlog) != 0) {
    return errno_error(errno, path);
  }
  return std::unique_ptr<AdminSocket>(new AdminSocket(socket.release(), path));
}

AdminSocket::~AdminSocket() {
  ::close(descriptor_);
  ::unlink(path_.c_str());
}

int AdminSocket::accept() const {
  return ::accept4(descriptor_, nullptr, nullptr, SOCK_CLOEXEC);
}

namespace {

io::Task<std::string> answer_scrub(int connection, const std::string& rate, AdminServices& services) {
  std::uint64_t bytes = 0;
  const auto [end, error] = std::from_chars(rate.data(), rate.data() + rate.size(), bytes);
  if (!rate.empty() && (error != std::errc{} || end != rate.data() + rate.size())) {
    co_return "error the scrub rate must be a number of bytes per second, not \"" + rate + "\"\n";
  }
  services.log.info("received a scrub request", {{"bytes_per_second", bytes}});
  io::MonotonicTime last{};
  std::function<void(const blob::ScrubReport&)> progress = [connection, &clock = services.clock,
                                                            &last](const blob::ScrubReport& now) {
    if (clock.monotonic() - last < progress_interval) return;
    last = clock.monotonic();
    send_some(connection, fmt::format("progress {} {}\n", now.checked, now.checked_bytes));
  };
  const auto report = co_await services.node.scrub(std::move(progress), bytes);
  co_return summary(report);
}

// Collects the detail lines of a response, up to max_detail_bytes.
class DetailLines {
 public:
  std::function<void(const std::string&)> sink() {
    return [this](const std::string& line) {
      if (text_.size() < max_detail_bytes) {
        text_ += "told " + line + "\n";
      } else if (!std::exchange(full_, true)) {
        text_ += "told (further lines omitted)\n";
      }
    };
  }
  std::string end_with(const std::string& line) && { return std::move(text_) + line + "\n"; }

 private:
  std::string text_;
  bool full_ = false;
};

io::Task<std::string> answer_gc_run(AdminServices& services) {
  const node::Status before = services.node.status();
  const auto done = co_await services.node.collect();
  if (!done) co_return "error " + done.error().message + "\n";
  const node::Status after = services.node.status();
  const std::string others = after.members < 2 || after.bucket
                                 ? ""
                                 : "; only one member at a time removes tags and records, so if none "
                                   "were removed here, run this on the other members";
  std::string left;
  for (const std::string& line : node::left_by_collection(services.node)) left += "told " + line + "\n";
  co_return left + fmt::format("answer retention removed {} tags; garbage collection removed {} records, {}{}{}\n",
                               after.expired_tags - before.expired_tags, after.swept_records - before.swept_records,
                               after.swept_blobs - before.swept_blobs, after.bucket ? " objects" : " files", others);
}

io::Task<std::string> answer_gc_dry_run(AdminServices& services) {
  DetailLines details;
  const auto done = co_await services.node.collect_dry_run(details.sink());
  if (!done) co_return std::move(details).end_with("error " + done.error().message);
  co_return std::move(details).end_with(
      "answer dry run: nothing was removed; content that only the listed items reference would be removed in later "
      "cycles, each after its own grace period");
}

io::Task<std::string> answer_gc_undo(std::string repository, AdminServices& services) {
  std::optional<oci::RepositoryName> only;
  if (!repository.empty()) {
    auto name = oci::RepositoryName::parse(repository);
    if (!name) co_return "error " + name.error().message + "\n";
    only = *std::move(name);
  }
  DetailLines details;
  const auto done = co_await services.node.undo_collection(std::move(only), details.sink());
  if (!done) co_return std::move(details).end_with("error " + done.error().message);
  co_return std::move(details).end_with(
      fmt::format("answer restored {} manifests, {} tags, {} files; not restorable: {}", done->manifests, done->tags,
                  done->files, done->impossible));
}

io::Task<std::string> answer_gc(std::string arguments, AdminServices& services) {
  constexpr std::string_view undo = "undo";
  services.log.info("received an admin command", {{"command", "gc " + arguments}});
  if (arguments == "run") return answer_gc_run(services);
  if (arguments == "dry-run") return answer_gc_dry_run(services);
  std::string repository = arguments.size() > undo.size() ? arguments.substr(undo.size() + 1) : std::string();
  return answer_gc_undo(std::move(repository), services);
}

io::Task<std::string> answer_cluster(std::string arguments, AdminServices& services) {
  const std::size_t space = arguments.find(' ');
  std::string verb = arguments.substr(0, space);
  std::string argument = space == std::string::npos ? "" : arguments.substr(space + 1);
  // Scripts poll these two, and they change nothing.
  if (verb != "status" && verb != "may-stop") {
    services.log.info("received an admin command", {{"command", "cluster " + arguments}});
  }
  auto answer = co_await services.cluster(std::move(verb), std::move(argument));
  if (!answer) co_return "error " + answer.error().message + "\n";
  co_return "answer " + *answer + "\n";
}

}  // namespace

io::Task<bool> send_while_connected(int connection, std::string text) {
  auto send = [connection, &text] {
    send_all(connection, text);
    char c = 0;
    return ::recv(connection, &c, 1, MSG_PEEK | MSG_DONTWAIT) != 0;
  };
  co_return co_await io::blocking(io::Pool::programs, std::move(send));
}

io::Task<void> serve_connection(int connection, AdminServices& services) {
  const Descriptor socket(connection);
  set_timeouts(socket.get());
  auto read = [fd = socket.get()] { return read_command(fd); };
  const Result<std::string> received = co_await io::blocking(io::Pool::metadata, std::move(read));
  if (!received) {
    send_some(socket.get(), "error " + received.error().message + "\n");
    co_return;
  }
  const std::string& command = *received;
  const std::string word = command.substr(0, command.find(' '));
  const std::string rest = command.substr(std::min(command.size(), word.size() + 1));
  std::string answer = "error unknown command \"" + command + "\"\n";
  if (word == "scrub") {
    answer = co_await answer_scrub(socket.get(), rest, services);
  } else if (word == "gc" && (rest == "run" || rest == "dry-run" || rest == "undo" || rest.starts_with("undo "))) {
    answer = co_await answer_gc(rest, services);
  } else if (word == "cluster") {
    answer = co_await answer_cluster(rest, services);
  } else if (const auto verb = services.verbs.find(word); verb != services.verbs.end()) {
    const auto text = co_await verb->second(rest);
    answer = text ? "answer " + *text + "\n" : "error " + text.error().message + "\n";
  } else if (const auto stream = services.streaming_verbs.find(word); stream != services.streaming_verbs.end()) {
    answer = co_await stream->second(socket.get(), rest);
  }
  auto write = [fd = socket.get(), answer] { send_all(fd, answer); };
  if (!answer.empty()) co_await io::blocking(io::Pool::metadata, std::move(write));
}

io::Task<void> answer_while_starting(const AdminSocket& socket, std::function<std::string()> explain) {
  while (true) {
    auto slept = co_await io::sleep_for(starting_poll_interval);
    if (!slept) co_return;
    const Descriptor connection(socket.accept());
    if (connection.get() < 0) continue;
    auto answer = [fd = connection.get(), line = std::string(starting_prefix) + explain() + "\n"] {
      set_timeouts(fd);
      static_cast<void>(read_command(fd));  // Closing the connection with unread data would reset it.
      send_all(fd, line);
    };
    co_await io::blocking(io::Pool::programs, std::move(answer));
  }
}

Result<Descriptor> open_request(const std::string& root, std::string_view command) {
  if (command.size() > max_command_bytes) return command_too_long();
  if (::access(root.c_str(), F_OK) != 0 && errno == ENOENT) {
    return make_error(ErrorCode::not_found, "no server is running on " + root +
                                                ", which does not exist; pass the server's configuration file");
  }
  HANSA_TRY(const Address address, address_in(root));
  Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (socket.get() < 0) return errno_error(errno, "socket");
  if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address.socket), sizeof address.socket) != 0) {
    const bool absent = errno == ENOENT || errno == ECONNREFUSED;
    if (absent) return make_error(ErrorCode::not_found, "no server is running on " + root);
    return errno_error(errno, root + "/" + std::string(socket_name));
  }
  send_all(socket.get(), std::string(command) + "\n");
  return socket;
}

Result<void> send_command(const std::string& root, std::string_view command,
                          const std::function<void(std::string_view)>& line) {
  HANSA_TRY(const Descriptor socket, open_request(root, command));
  std::string rest;
  std::array<char, 4096> buffer{};
  while (true) {
    const ssize_t got = ::recv(socket.get(), buffer.data(), buffer.size(), 0);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return errno_error(errno, "failed to read the server's response");
    if (got == 0) break;
    rest.append(buffer.data(), static_cast<std::size_t>(got));
    for (std::size_t end = rest.find('\n'); end != std::string::npos; end = rest.find('\n')) {
      if (rest.starts_with(starting_prefix)) {
        return make_error(ErrorCode::unavailable, rest.substr(starting_prefix.size(), end - starting_prefix.size()));
      }
      line(std::string_view(rest).substr(0, end));
      rest.erase(0, end + 1);
    }
  }
  return {};
}

Result<std::string> request_answer(const std::string& root, std::string_view command) {
  std::string answer;
  std::optional<Error> refused;
  HANSA_RETURN_IF_ERROR(send_command(root, command, [&](std::string_view line) {
    constexpr std::string_view good = "answer ";
    constexpr std::string_view bad = "error ";
    if (line.starts_with(good)) answer = std::string(line.substr(good.size()));
    if (line.starts_with(bad)) refused = make_error(ErrorCode::invalid, std::string(line.substr(bad.size())));
  }));
  if (refused) return *refused;
  if (answer.empty()) return make_error(ErrorCode::disconnected, "the server closed the connection without a response");
  return answer;
}

}  // namespace hansa::admin
