// OfflineNode is a node without a listener, for commands that need no server. On local storage it takes over the data
// directory, so no server may run there. On a bucket it works beside the running nodes without being a member.
//
// Thread safety: use it on the main thread.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/io/asio/event_loops.h"
#include "host/bootstrap/bucket_connection.h"
#include "host/config/config.h"
#include "host/node/node.h"
#include "host/server/main_thread.h"

namespace hansa::cli {

class OfflineNode {
 public:
  // Both arguments must outlive this object.
  OfflineNode(const config::Config& config, Logger& log);
  ~OfflineNode();
  OfflineNode(const OfflineNode&) = delete;
  OfflineNode& operator=(const OfflineNode&) = delete;

  Result<void> start();
  Result<void> start_existing();     // Fails with ErrorCode::not_found if the bucket has no registry yet.
  Result<void> start_for_restore();  // See node::Options::restoring.
  // These three can be used without a start.
  const node::Ports& ports() const { return ports_; }
  io::asio::EventLoops& loops() { return loops_; }
  io::Executor& executor() { return loops_.executor(0); }
  node::Node& node() { return *node_; }
  // Returns the directory that the node has locked.
  const std::string& directory() const { return options_.root; }

  // Restores the commit log of a bucket instead of starting the node (store/meta/log/restore.h). `checkpoint` is a name
  // or "latest". Returns instructions for the operator, one per line.
  Result<std::vector<std::string>> restore_log(const std::string& checkpoint, bool discard_newer);

 private:
  Result<void> prepare(bootstrap::BucketConnection::Purpose purpose);
  Result<void> start_for(bootstrap::BucketConnection::Purpose purpose);

  const config::Config& config_;
  std::unique_ptr<io::Clock> clock_;
  std::unique_ptr<io::Random> random_;
  std::unique_ptr<io::Disk> disk_;
  io::asio::EventLoops loops_;
  node::Ports ports_;
  node::Options options_;
  bool restoring_ = false;
  std::unique_ptr<bootstrap::BucketConnection> bucket_;
  std::unique_ptr<node::Node> node_;
};

// Starts the node, and says in an error message which data directory could not be opened.
Result<void> start_offline(OfflineNode& offline, const config::Config& config);

// Runs `work` while SIGINT and SIGTERM only make its argument return true. A second signal ends the process.
void with_stop_signals(const std::function<void(const std::function<bool()>&)>& work);

// Runs `task`, and cancels it at the first SIGINT or SIGTERM.
template <class T>
Result<T> run_interruptible(io::Executor& executor, io::Task<Result<T>> task) {
  std::optional<Result<T>> result;
  with_stop_signals(
      [&](const auto& stop) { result.emplace(server::wait_for_result(executor, std::move(task), stop)); });
  if (*result || result->error().code != ErrorCode::cancelled) return *std::move(result);
  return make_error(ErrorCode::cancelled, "interrupted; run the command again to continue");
}

}  // namespace hansa::cli
