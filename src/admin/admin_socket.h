// The private door of a running server: a Unix socket in its data directory, for commands on the same machine.
//
// One line goes in ("scrub [BYTES_A_SECOND]", "gc run|dry-run|undo [REPOSITORY]", "backup DIRECTORY", "cluster VERB
// [ARGUMENT]"), lines come out until the end:
//   progress BLOBS BYTES     at most a few per second
//   corrupt DIGEST           a blob that was put away
//   missing DIGEST           a blob that images need and that has no file; the first thousand
//   lost BLOBS               how many those are
//   done BLOBS BYTES         the end of a scrub
//   told TEXT                what a collection would remove, or an undo cannot put back
//   answer TEXT              the end of a command of gc, of the cluster or of a backup; JSON where it is data
//   error MESSAGE            the end of whatever failed
// Only the user that runs the server may connect (mode 0600).
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/log.h"
#include "base/result.h"
#include "io/scope.h"
#include "node/node.h"

namespace hansa::server {

inline constexpr std::string_view control_name = "hansa.sock";

// Listens in `root`. Everything given outlives it.
class AdminSocket {
 public:
  static Result<std::unique_ptr<AdminSocket>> open(const std::string& root);
  ~AdminSocket();
  AdminSocket(const AdminSocket&) = delete;
  AdminSocket& operator=(const AdminSocket&) = delete;

  int descriptor() const { return descriptor_; }
  // One waiting connection; -1: none.
  int accept() const;

 private:
  AdminSocket(int descriptor, std::string path) : descriptor_(descriptor), path_(std::move(path)) {}
  const int descriptor_;
  const std::string path_;
};

// What the commands reach; outlives every answer.
struct AdminServices {
  node::Node& node;
  io::Clock& clock;
  Logger& log;
  // "cluster VERB ARGUMENT"; one line of text comes back.
  std::function<io::Task<Result<std::string>>(std::string verb, std::string argument)> cluster;
};

// Answers one connection and closes it.
io::Task<void> serve_control(int connection, AdminServices& services);

// Sends a command to the server of `root` and hands every answered line to `line`. not_found: no server is running.
Result<void> ask_server(const std::string& root, std::string_view command,
                        const std::function<void(std::string_view)>& line);

// The same for a command with one answer; invalid: the server refused, and says why.
Result<std::string> ask_for_answer(const std::string& root, std::string_view command);

}  // namespace hansa::server
