// `hansa metadata` prints records, and saves and restores the metadata alone, for a cluster whose blobs still exist.
#include <sys/stat.h>

#include <csignal>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/strings.h"
#include "extensions/accounts/node_part.h"
#include "extensions/backup/access/review.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/backup/setup/commands.h"
#include "extensions/backup/setup/credentials_choice.h"
#include "host/admin/operations.h"
#include "host/api/operations.h"
#include "host/bootstrap/etcd_snapshot.h"
#include "host/cli/offline_report.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* metadata_help =
    R"(These commands repair a cluster whose blobs still exist. To copy the blobs too, use `hansa backup`.
See docs/how-to/undo-a-loss.md.

Examples:
  hansa metadata snapshot /backup/metadata.db config.json
  hansa metadata restore-snapshot /backup/metadata.db config.json
  hansa metadata restore-log latest config.json)";

constexpr const char* restore_log_help =
    R"(Stop all nodes first. The command starts from a checkpoint, or from a view that a node has saved, and applies the
entries that still follow it. It discards pushes only with --discard-newer and --credentials.)";

Result<void> print_stored_record(Call& call) {
  HANSA_TRY(const auto request, call.request<requests::RecordKey>());
  HANSA_TRY(const Json record, call.send(request_for(operations::show_record, request)));
  call.print(record, lines_of(strings::trim_end(format_json_file(record))));
  return {};
}

Result<void> save_snapshot(OfflineReport& out) {
  ::umask(owner_only_umask);
  HANSA_TRY(const auto config, out.call.config());
  const std::string file = out.call.text("FILE");
  OfflineNode offline(config, out.log);
  Result<std::string> note = std::string();
  with_stop_signals([&](const auto& stop) {
    note = bootstrap::save_etcd_snapshot(offline.ports(), config, absolute_path(file), stop);
  });
  if (!note) return note.error();
  out.add_text(*note);
  return {};
}

Result<void> restore_snapshot(OfflineReport& out) {
  HANSA_TRY(const auto config, out.call.config());
  if (config.storage.bucket) {
    return make_error(ErrorCode::unsupported,
                      "nodes on a bucket have no managed etcd. If their commit log is damaged, run hansa metadata "
                      "restore-log latest CONFIG");
  }
  const CredentialsChoice choice(out.call);
  Consent consent{.discard_newer = out.call.has("--discard-newer")};
  if (choice.is_made()) consent.suspend_credentials = choice.suspends();
  HANSA_TRY(const auto notes, restore_cluster(config, absolute_path(out.call.text("FILE")), consent));
  for (const std::string& note : notes) out.add_text(note);
  out.add(choice.note());
  return {};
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

Result<void> end_restored_access(const CredentialsChoice& choice, const config::Config& config, Logger& log) {
  OfflineNode offline(config, log);
  HANSA_RETURN_IF_ERROR(offline.start_for_restore());
  return run_interruptible(offline.executor(),
                           backup::end_restored_access(accounts::of(offline.node()), choice.suspends()));
}

Result<std::vector<std::string>> restore_commit_log(const Call& call, const config::Config& config, Logger& log) {
  if (!config.storage.bucket) {
    return make_error(ErrorCode::unsupported,
                      "only nodes on a bucket have a commit log, and this configuration has no storage.storageDriver");
  }
  // A node that is still starting does not count, because it may be waiting for this repair.
  const auto running = Client::on_socket(server::node_directory(config));
  if (running && (*running)->send(request_for(operations::cluster_status))) {
    return make_error(ErrorCode::wrong_state,
                      "the node of this configuration is running, and a restore would stop every node of the "
                      "cluster; stop all nodes first");
  }
  const CredentialsChoice choice(call);
  const bool discard_newer = call.has("--discard-newer");
  LogRestoreMarker marker(config, log);
  HANSA_TRY(const bool unfinished, marker.open());
  if ((discard_newer || unfinished) && !choice.is_made()) {
    const std::string reason =
        unfinished ? "an earlier restore has not finished" : "the discarded changes may include revocations";
    return make_error(ErrorCode::precondition, "nothing was restored, because " + reason + ".\n" +
                                                   paired_site_advice(std::nullopt) + credentials_question);
  }
  if (!choice.is_made()) return OfflineNode(config, log).restore_log(call.text("CHECKPOINT"), false);
  HANSA_RETURN_IF_ERROR(marker.set());
  auto notes = OfflineNode(config, log).restore_log(call.text("CHECKPOINT"), discard_newer);
  if (!notes && !unfinished && left_log_unchanged(notes.error().code)) {
    HANSA_RETURN_IF_ERROR(marker.clear());
    return notes;
  }
  auto ended = notes ? end_restored_access(choice, config, log) : Result<void>(notes.error());
  if (ended) ended = marker.clear();
  if (!ended) return std::move(ended).error().with_context("no node starts until you have run this command again");
  notes->push_back((choice.suspends() ? paired_site_advice(std::nullopt) : "") + choice.note());
  return notes;
}

Result<void> run_log_restore(OfflineReport& out) {
  HANSA_TRY(const auto config, out.call.config());
  HANSA_TRY(const auto notes, restore_commit_log(out.call, config, out.log));
  for (const std::string& note : notes) out.add_text(note);
  return {};
}

}  // namespace

void add_metadata_command(Commands& commands) {
  Command& command = commands.add(Topic::backup, "metadata", "Show, save or restore metadata without the blobs");
  command.details(metadata_help);
  const Options consent = {CredentialsChoice::option(),
                           flag("--discard-newer", "Continue even if acknowledged changes would be lost")};
  command.verb("show", "Print a record of a running node as JSON")
      .with({argument("KEY", "Key of the record, such as tag/team/app:v1").field(&requests::RecordKey::key)})
      .local("records contain the secrets of the registry", print_stored_record);
  command.verb("snapshot", "Write a snapshot of a member's etcd")
      .with({argument("FILE", "Where to write it; FILE.json describes it")})
      .local("a snapshot contains the secrets of the cluster", with_report(save_snapshot));
  command.verb("restore-snapshot", "Make this machine the first member of a new cluster with a snapshot's metadata")
      .with({argument("FILE", "Snapshot of etcd")})
      .with(consent)
      .local("it writes the data directory of a stopped member", with_report(restore_snapshot));
  command.verb("restore-log", "Continue the lost or damaged commit log of a bucket")
      .with({argument("CHECKPOINT", "A name, or \"latest\"; an unknown name lists them")})
      .with(consent)
      .details(restore_log_help)
      .local("it writes to the bucket while all nodes are stopped", with_report(run_log_restore));
}

}  // namespace hansa::cli
