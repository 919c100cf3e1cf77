// The admin socket is a Unix socket in the data directory on which a server serves HTTP/1.1 to the commands on its
// machine (ADR 78). Only the user that runs the server can connect (mode 0600). Its connections do not count against
// the limits of the network's listener.
//
// Thread safety: use it on the main thread only.
#pragma once

#include <sys/types.h>

#include <memory>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/result.h"
#include "net/http/server/server.h"

namespace hansa::admin {

class AdminSocket {
 public:
  // Listens in the data directory `root`, which the caller must have locked. `loops` and `log` must outlive the result.
  // Fails like errno_error(), for example with ErrorCode::out_of_space.
  static Result<std::unique_ptr<AdminSocket>> open(const std::string& root, io::asio::EventLoops& loops,
                                                   http::Handler handler, Logger& log);
  // Removes the file, cancels the running requests and waits for them.
  ~AdminSocket();

  // Returns false if another process has removed or replaced the file.
  bool is_reachable() const;

 private:
  AdminSocket(std::string path, ino_t inode) : path_(std::move(path)), inode_(inode) {}

  const std::string path_;
  const ino_t inode_;
  std::unique_ptr<http::Server> server_;
};

}  // namespace hansa::admin
