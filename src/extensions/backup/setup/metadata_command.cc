// `hansa metadata` saves and restores the metadata alone, for a cluster whose blobs still exist.
#include <sys/stat.h>

#include <csignal>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "extensions/accounts/node_part.h"
#include "extensions/backup/access/review.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/backup/setup/commands.h"
#include "extensions/backup/setup/credentials_choice.h"
#include "host/admin/admin_socket.h"
#include "host/bootstrap/etcd_snapshot.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* metadata_help =
    R"(These commands repair a cluster whose blobs still exist. To copy the blobs too, use `hansa backup`.

Examples:
  hansa metadata snapshot /backup/metadata.db config.json
  hansa metadata restore-snapshot /backup/metadata.db config.json
  hansa metadata restore-log latest config.json)";

constexpr const char* restore_log_help =
    R"(Stop all nodes first. The command starts from a checkpoint, or from a view that a node has saved, and applies the
entries that still follow it. It discards pushes only with --discard-newer and --credentials.)";

struct MetadataArguments {
  CLI::App* command = nullptr;
  std::string source;  // The file of a snapshot, or the name of a checkpoint.
  std::string config;
  CredentialsChoice credentials;
  bool discard_newer = false;  // The operator accepts the loss of acknowledged changes.
};

Result<std::vector<std::string>> save_snapshot(const std::string& file, const config::Config& config, Logger& log) {
  ::umask(owner_only_umask);
  OfflineNode offline(config, log);
  Result<std::string> note = std::string();
  with_stop_signals([&](const auto& stop) {
    note = bootstrap::save_etcd_snapshot(offline.ports(), config, absolute_path(file), stop);
  });
  if (!note) return note.error();
  return std::vector{*note};
}

Result<std::vector<std::string>> restore_snapshot(const MetadataArguments& arguments, const config::Config& config) {
  if (config.storage.bucket) {
    return make_error(ErrorCode::unsupported,
                      "nodes on a bucket have no managed etcd. If their commit log is damaged, run hansa metadata "
                      "restore-log latest CONFIG");
  }
  Consent consent{.discard_newer = arguments.discard_newer};
  if (arguments.credentials.is_made()) consent.suspend_credentials = arguments.credentials.suspends();
  HANSA_TRY(auto notes, restore_cluster(config, absolute_path(arguments.source), consent));
  notes.push_back(arguments.credentials.note());
  return notes;
}

// An object in the bucket that makes bootstrap::BucketConnection refuse every node. It is not a record, because it must
// exist before the log is usable again.
class LogRestoreMarker {
 public:
  LogRestoreMarker(const config::Config& config, Logger& log) : config_(config), offline_(config, log) {}

  // Returns whether an earlier restore has left the marker.
  Result<bool> open() {
    using bootstrap::BucketConnection;
    std::signal(SIGPIPE, SIG_IGN);
    node::Ports ports = offline_.ports();
    const BucketConnection::Ports system{
        .disk = ports.disk, .clock = ports.clock, .random = ports.random, .loops = offline_.loops(), .log = ports.log};
    HANSA_TRY(connection_,
              BucketConnection::open(system, config_, BucketConnection::Purpose::restore, [] { return false; }));
    node::Options options;
    connection_->configure(ports, options);
    bucket_ = ports.stores.at(std::string(node::default_store));
    key_ = node::cluster_prefix(options.cluster->cluster) + "unfinished-restore";
    const auto found = server::wait_for_result(offline_.executor(), bucket_->head(key_));
    if (!found && found.error().code != ErrorCode::not_found) return found.error();
    return found.has_value();
  }

  Result<void> set() {
    const auto body = io::share_bytes(std::string("hansa metadata restore-log\n"));
    return server::wait_for_result(offline_.executor(), bucket_->put(key_, body, object_store::ObjectKind::metadata));
  }

  Result<void> clear() { return server::wait_for_result(offline_.executor(), bucket_->remove(key_)); }

 private:
  const config::Config& config_;
  OfflineNode offline_;
  std::unique_ptr<bootstrap::BucketConnection> connection_;
  object_store::ObjectStore* bucket_ = nullptr;
  std::string key_;
};

// After such a refusal nodes must be able to start, because one of them may repair the log.
bool left_log_unchanged(ErrorCode code) {
  return code == ErrorCode::precondition || code == ErrorCode::not_found || code == ErrorCode::corrupt ||
         code == ErrorCode::unsupported;
}

Result<void> end_restored_access(const MetadataArguments& arguments, const config::Config& config, Logger& log) {
  OfflineNode offline(config, log);
  HANSA_RETURN_IF_ERROR(offline.start());
  return run_interruptible(offline.executor(),
                           backup::end_restored_access(accounts::of(offline.node()), arguments.credentials.suspends()));
}

Result<std::vector<std::string>> restore_commit_log(const MetadataArguments& arguments, const config::Config& config,
                                                    Logger& log) {
  if (!config.storage.bucket) {
    return make_error(ErrorCode::unsupported,
                      "only nodes on a bucket have a commit log, and this configuration has no storage.storageDriver");
  }
  if (admin::request_answer(server::node_directory(config), "cluster status")) {
    return make_error(ErrorCode::conflict,
                      "the node of this configuration is running, and a restore would stop every node of the "
                      "cluster; stop all nodes first");
  }
  LogRestoreMarker marker(config, log);
  HANSA_TRY(const bool unfinished, marker.open());
  if ((arguments.discard_newer || unfinished) && !arguments.credentials.is_made()) {
    const std::string reason =
        unfinished ? "an earlier restore has not finished" : "the discarded changes may include revocations";
    return make_error(ErrorCode::precondition,
                      "nothing was restored, because " + reason + ".\n" + credentials_question);
  }
  if (!arguments.credentials.is_made()) return OfflineNode(config, log).restore_log(arguments.source, false);
  HANSA_RETURN_IF_ERROR(marker.set());
  auto notes = OfflineNode(config, log).restore_log(arguments.source, arguments.discard_newer);
  if (!notes && !unfinished && left_log_unchanged(notes.error().code)) {
    HANSA_RETURN_IF_ERROR(marker.clear());
    return notes;
  }
  auto ended = notes ? end_restored_access(arguments, config, log) : Result<void>(notes.error());
  if (ended) ended = marker.clear();
  if (!ended) return std::move(ended).error().with_context("no node starts until you have run this command again");
  notes->push_back(arguments.credentials.note());
  return notes;
}

void define_metadata_command(CLI::App& app, MetadataArguments& arguments) {
  CLI::App* const command = app.add_subcommand("metadata", "Save or restore a cluster's metadata without the blobs");
  arguments.command = command->footer(metadata_help)->require_subcommand(1);
  CLI::App* const save = command->add_subcommand("snapshot", "Write a snapshot of a member's etcd");
  save->add_option("FILE", arguments.source, "Where to write it; FILE.json describes it")->required();
  CLI::App* const snapshot = command->add_subcommand(
      "restore-snapshot", "Make this machine the first member of a new cluster with a snapshot's metadata");
  snapshot->add_option("FILE", arguments.source, "Snapshot of etcd")->required();
  CLI::App* const log = command->add_subcommand("restore-log", "Continue the lost or damaged commit log of a bucket");
  log->footer(restore_log_help);
  log->add_option("CHECKPOINT", arguments.source, "A name, or \"latest\"; an unknown name lists them")->required();
  for (CLI::App* const verb : {save, snapshot, log}) {
    verb->add_option("CONFIG", arguments.config, "Configuration file of this node");
  }
  for (CLI::App* const verb : {snapshot, log}) {
    arguments.credentials.add_to(*verb);
    verb->add_flag("--discard-newer", arguments.discard_newer, "Go on even if acknowledged changes would be lost");
  }
}

Result<std::vector<std::string>> run_metadata_verb(const MetadataArguments& arguments) {
  const auto clock = io::asio::real_clock();
  HANSA_TRY(const auto log, quiet_log(*clock));
  HANSA_TRY(const auto config, load_or_default(arguments.config));
  if (arguments.command->got_subcommand("snapshot")) return save_snapshot(arguments.source, config, *log);
  if (arguments.command->got_subcommand("restore-snapshot")) return restore_snapshot(arguments, config);
  return restore_commit_log(arguments, config, *log);
}

int run_metadata_command(const MetadataArguments& arguments) {
  return print_notes(run_metadata_verb(arguments));
}

}  // namespace

void add_metadata_command(Commands& commands) {
  commands.add(define_metadata_command, run_metadata_command);
}

}  // namespace hansa::cli
