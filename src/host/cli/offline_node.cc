#include "host/cli/offline_node.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <utility>

#include "base/io/asio/posix_disk.h"
#include "base/size_text.h"
#include "host/server/data_directory.h"
#include "host/server/node_options.h"
#include "net/pki/cluster_directory.h"
#include "store/meta/log/restore.h"

namespace hansa::cli {
namespace {

constexpr std::size_t max_named_checkpoints = 10;

std::atomic<bool> stop_signal_received = false;

// Offline commands cannot work on a cluster member, because its metadata is available only while it runs.
Result<void> check_not_member(io::Disk& disk, const config::Config& config) {
  HANSA_TRY(const auto directory, pki::read_cluster_directory(disk, config.storage.root));
  if (!directory && !config.cluster.etcd) return server::check_never_member(disk, config.storage.root);
  return make_error(
      ErrorCode::unsupported,
      "this command needs a running server on a cluster member: start hansa serve. The server then handles hansa "
      "scrub, and hansa import of an archive or a directory");
}

Result<void> check_checkpoint_name(const std::string& wanted, const std::vector<std::string>& names) {
  if (wanted == "latest" || std::ranges::find(names, wanted) != names.end()) return {};
  std::string list;
  for (std::size_t i = 0; i < std::min(names.size(), max_named_checkpoints); ++i) list += "\n  " + names[i];
  const std::string known = names.empty() ? "the bucket has none" : "use \"latest\" or one of these, newest first:";
  return make_error(ErrorCode::not_found, "there is no checkpoint \"" + wanted + "\"; " + known + list);
}

std::string view_copies_directory(const config::Config& config) {
  return server::command_directory(config) + "/views";
}

// Copies the views of this machine's stopped nodes, because opening one without its projections would change it.
Result<std::vector<std::string>> copy_stopped_views(io::Disk& disk, const config::Config& config) {
  std::error_code error;
  std::filesystem::remove_all(view_copies_directory(config), error);
  HANSA_RETURN_IF_ERROR(disk.make_directories(view_copies_directory(config)));
  std::vector<std::string> copies;
  for (const std::string& directory : server::bucket_directories(config.storage.root)) {
    const std::string view = directory + "/view.db";
    if (directory == server::command_directory(config) || !std::filesystem::exists(view, error)) continue;
    const auto lock = disk.lock(directory);
    if (!lock) return Error(lock.error()).with_context("failed to read the view in " + directory + "; stop its node");
    copies.push_back(fmt::format("{}/{}.db", view_copies_directory(config), copies.size()));
    for (const char* suffix : {"", "-wal"}) {
      if (std::filesystem::exists(view + suffix, error))
        std::filesystem::copy_file(view + suffix, copies.back() + suffix, error);
      if (error) return make_error(ErrorCode::unavailable, "failed to copy " + view + suffix + ": " + error.message());
    }
  }
  return copies;
}

// In a log that cannot be listed, a restore takes a long gap for the end. Returns empty text for any other log.
std::string unlisted_log_warning(io::Executor& executor, meta::log::CommitLog& log) {
  const auto listed = server::wait_for_result(executor, log.list_entries(1, 1));
  if (listed || listed.error().code != ErrorCode::unsupported) return {};
  return "\nThis log cannot be listed, so entries behind a long run of missing ones would not have been noticed. If "
         "items were deleted from the table, check that the latest pushes and revocations are present before step 3.";
}

}  // namespace

OfflineNode::OfflineNode(const config::Config& config, Logger& log)
    : config_(config),
      clock_(io::asio::real_clock()),
      random_(io::asio::real_random()),
      disk_(io::asio::posix_disk()),
      loops_(1),
      ports_{.disk = *disk_, .clock = *clock_, .random = *random_, .executor = loops_.executor(0), .log = log} {}

OfflineNode::~OfflineNode() {
  if (node_) io::asio::run_and_wait(executor(), node_->stop());
  bucket_.reset();
  loops_.stop();
}

Result<void> OfflineNode::prepare(bootstrap::BucketConnection::Purpose purpose) {
  HANSA_RETURN_IF_ERROR(server::check_not_root(config_.storage.root));
  HANSA_RETURN_IF_ERROR(server::check_data_directory(config_));
  HANSA_TRY(options_, server::node_options(config_, nullptr));
  options_.restoring = restoring_;
  options_.gc.collect = false;
  options_.scrub_interval = {};
  if (!config_.storage.bucket) return check_not_member(*disk_, config_);
  std::signal(SIGPIPE, SIG_IGN);
  const bootstrap::BucketConnection::Ports ports{
      .disk = *disk_, .clock = *clock_, .random = *random_, .loops = loops_, .log = ports_.log};
  HANSA_TRY(bucket_, bootstrap::BucketConnection::open(ports, config_, purpose, [] { return false; }));
  bucket_->configure(ports_, options_);
  options_.root = server::command_directory(config_);
  options_.bucket->member = false;
  options_.bucket->storage.cache.max_bytes = 0;
  return {};
}

Result<void> OfflineNode::start_for(bootstrap::BucketConnection::Purpose purpose) {
  HANSA_RETURN_IF_ERROR(prepare(purpose));
  HANSA_TRY(node_, server::wait_for_result(executor(), node::Node::start(ports_, options_)));
  return {};
}

Result<void> OfflineNode::start() {
  return start_for(bootstrap::BucketConnection::Purpose::use);
}

Result<void> OfflineNode::start_existing() {
  return start_for(bootstrap::BucketConnection::Purpose::read);
}

Result<void> OfflineNode::start_for_restore() {
  restoring_ = true;
  return start();
}

Result<std::vector<std::string>> OfflineNode::restore_log(const std::string& checkpoint, bool discard_newer) {
  if (config_.cluster.etcd) {
    return make_error(ErrorCode::unsupported,
                      "this cluster keeps its metadata in an external etcd; restore that with etcd's own tools");
  }
  HANSA_RETURN_IF_ERROR(prepare(bootstrap::BucketConnection::Purpose::restore));
  HANSA_RETURN_IF_ERROR(disk_->make_directories(options_.root));
  HANSA_TRY(const auto lock, disk_->lock(options_.root));
  meta::log::StoreOptions options;
  options.cluster_id = options_.cluster->cluster;
  options.prefix = node::cluster_prefix(options.cluster_id);
  options.view.path = options_.root + "/view.db";
  const meta::log::StorePorts ports{.commit_log = *ports_.commit_log,
                                    .bucket = *ports_.stores.at(std::string(node::default_store)),
                                    .disk = *disk_,
                                    .clock = *clock_,
                                    .random = *random_,
                                    .log = ports_.log,
                                    .executor = executor()};
  HANSA_TRY(const auto names,
            server::wait_for_result(executor(), meta::log::list_checkpoints(ports.bucket, options.prefix)));
  HANSA_RETURN_IF_ERROR(check_checkpoint_name(checkpoint, names));
  HANSA_TRY(auto views, copy_stopped_views(*disk_, config_));
  meta::log::RestoreRequest request{.checkpoint = checkpoint == "latest" ? "" : checkpoint,
                                    .discard_newer = discard_newer,
                                    .view_files = std::move(views)};
  const auto report = server::wait_for_result(executor(), meta::log::restore(ports, options, std::move(request)));
  std::error_code ignored;
  std::filesystem::remove_all(view_copies_directory(config_), ignored);
  if (!report) return report.error();
  return std::vector<std::string>{
      fmt::format("Restored {} from the checkpoint {} and {}.{}{}", format_count(report->keys, "record", "records"),
                  report->checkpoint, format_count(report->replayed, "later log entry", "later log entries"),
                  report->discarded.empty() ? "" : " Discarded " + report->discarded + ".",
                  unlisted_log_warning(executor(), ports.commit_log)),
      "1. Start the nodes. A node that was still running stops by itself and must be started again.",
      "2. Run `hansa scrub` to find images whose blobs were deleted after the restored state.",
      "3. Run `hansa cluster clear-alarm`. Until then, garbage collection deletes no blobs."};
}

Result<void> start_offline(OfflineNode& offline, const config::Config& config) {
  auto started = offline.start();
  if (started || config.storage.bucket) return started;
  Error error = std::move(started).error();
  if (error.code == ErrorCode::conflict) error.message += "; stop the server that uses this directory first";
  return std::move(error).with_context("failed to open the data directory " + config.storage.root);
}

void with_stop_signals(const std::function<void(const std::function<bool()>&)>& work) {
  struct sigaction action{};
  action.sa_handler = [](int) { stop_signal_received = true; };
  action.sa_flags = static_cast<int>(SA_RESETHAND | SA_RESTART);
  for (const int number : {SIGINT, SIGTERM}) ::sigaction(number, &action, nullptr);
  work([] { return stop_signal_received.load(); });
  for (const int number : {SIGINT, SIGTERM}) ::signal(number, SIG_DFL);
}

}  // namespace hansa::cli
