// The admin socket is a Unix socket in the data directory through which local commands reach the running server. Only
// the user that runs the server can connect (mode 0600).
//
// The client sends one request line:
//   scrub [BYTES_PER_SECOND]
//   gc run | gc dry-run | gc undo [REPOSITORY]
//   cluster VERB [ARGUMENT]
//   WORD [ARGUMENT]          a command of an extension; see Verbs
//
// The server responds with these lines and closes the connection:
//   progress BLOBS BYTES     scrub progress, at most a few lines per second
//   corrupt DIGEST           a blob that was quarantined
//   unreadable DIGEST        a blob that could not be read
//   missing DIGEST           a referenced blob without a file (the first thousand)
//   lost COUNT               the total number of missing blobs
//   unlisted COUNT           the number of directories and files that could not be listed
//   done BLOBS BYTES         the last line of a successful scrub
//   told TEXT                an item that a dry run would remove, that an undo cannot restore, or that a sync handled
//   syncing PERMILLE TAGS BYTES [TAG]
//                            sync progress, a few lines per second; closing the connection cancels the sync
//   synced REPOSITORIES COPIED UNCHANGED SKIPPED FAILED BYTES
//                            the last line of a sync that ran to its end
//   answer TEXT              the last line of any other successful command; text or JSON
//   error MESSAGE            the last line of a failed command
//   starting MESSAGE         the only line, for any command, while the server is starting
#pragma once

#include <unistd.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/result.h"
#include "host/admin/paths.h"
#include "host/node/node.h"

namespace hansa::admin {

// Owns a file descriptor.
class Descriptor {
 public:
  explicit Descriptor(int fd) : fd_(fd) {}
  ~Descriptor() {
    if (fd_ >= 0) ::close(fd_);
  }
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&&) = delete;
  int get() const { return fd_; }
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

// The listening socket.
class AdminSocket {
 public:
  // Listens in the data directory `root`, which the caller must have locked.
  static Result<std::unique_ptr<AdminSocket>> open(const std::string& root);
  ~AdminSocket();
  AdminSocket(const AdminSocket&) = delete;
  AdminSocket& operator=(const AdminSocket&) = delete;

  int descriptor() const { return descriptor_; }
  // Returns the descriptor of a pending connection, or -1 if there is none.
  int accept() const;

 private:
  AdminSocket(int descriptor, std::string path) : descriptor_(descriptor), path_(std::move(path)) {}
  const int descriptor_;
  const std::string path_;
};

// The commands of extensions, by the first word of the request. Each receives the rest of the request line, and runs on
// the first event loop. A Verb returns one line of text or JSON. A StreamingVerb may write to the connection, and
// returns the remaining lines of the response.
using Verb = std::function<io::Task<Result<std::string>>(std::string argument)>;
using StreamingVerb = std::function<io::Task<std::string>(int connection, std::string argument)>;
using Verbs = std::map<std::string, Verb>;

// Sends `text` from a pool thread. Returns false if the client has disconnected.
io::Task<bool> send_while_connected(int connection, std::string text);

// What the commands operate on. It must outlive all connections.
struct AdminServices {
  node::Node& node;
  io::Clock& clock;
  Logger& log;
  // Handles "cluster VERB ARGUMENT" and returns one line of text.
  std::function<io::Task<Result<std::string>>(std::string verb, std::string argument)> cluster;
  Verbs verbs = {};
  std::map<std::string, StreamingVerb> streaming_verbs = {};
};

// Handles the request on `connection` and closes it.
io::Task<void> serve_connection(int connection, AdminServices& services);

// Answers every request on `socket` with "starting" and the result of `explain`, until the task is cancelled.
io::Task<void> answer_while_starting(const AdminSocket& socket, std::function<std::string()> explain);

// Sends `command` to the server that runs on `root`, and returns the connection. Fails with ErrorCode::not_found if no
// server is running.
Result<Descriptor> open_request(const std::string& root, std::string_view command);

// Sends `command` to the server that runs on `root` and calls `line` for each response line. Fails with
// ErrorCode::not_found if no server is running, and with ErrorCode::unavailable if it is still starting.
Result<void> send_command(const std::string& root, std::string_view command,
                          const std::function<void(std::string_view)>& line);

// Like send_command(), but returns the text of the "answer" line. Fails with ErrorCode::invalid and the server's
// message if the command failed.
Result<std::string> request_answer(const std::string& root, std::string_view command);

}  // namespace hansa::admin
