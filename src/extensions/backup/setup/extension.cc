// Lets `hansa backup` and `hansa export` read from the running server, and serves `hansa suspended`.
#include "host/server/extension.h"
#include "base/io/problems.h"
#include "extensions/accounts/node_part.h"
#include "extensions/backup/access/operations.h"
#include "extensions/backup/access/review.h"
#include "extensions/backup/last_backup.h"
#include "extensions/backup/restore_target.h"
#include "extensions/backup/setup/commands.h"
#include "extensions/backup/setup/served_source.h"
#include "extensions/backup/setup/source_operations.h"
#include "host/api/admin/openapi.h"
#include "host/bootstrap/metadata_restore.h"
#include "host/cli/commands.h"
#include "host/cli/output.h"
#include "host/node/outage.h"
#include "host/server/data_directory.h"
#include "host/server/main_thread.h"

namespace hansa::server {
namespace {

class BackupExtension final : public Extension {
 public:
  explicit BackupExtension(Host& host) : host_(host) {}

  // The access that a restored snapshot has brought back must end before any login is put into effect.
  Result<void> prepare_logins(const config::Config& config, auth::AuthSettings& /*settings*/) override {
    const bool reloading = source_ != nullptr;
    if (reloading || config.storage.bucket) return {};
    return bootstrap::end_logins_of_restore(host_.disk, config.storage.root, [this](bool suspend) {
      const auto end_access = [&] { return backup::end_restored_access(accounts::of(host_.node), suspend); };
      return wait_for_result(host_.loops.executor(0), node::repeat_during_outage(host_.log, end_access),
                             host_.should_abort_start);
    });
  }

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    // A failure need not prevent pulls, because a top-up also refuses a registry whose records have changed.
    const auto ended =
        wait_for_result(tasks_.executor(), backup::end_top_ups(host_.node.catalog()), host_.should_abort_start);
    if (!ended) host_.log.warn("failed to record the first start after a restore", {{"error", ended.error().message}});
    source_ = backup::make_node_source(host_.node, host_.disk, host_.random, node_directory(config));
    view_source_ = backup::make_node_source(host_.node, host_.disk, host_.random, node_directory(config),
                                            catalog::Freshness::local);
    backup::add_source_routes(endpoints.routes, {*source_, *view_source_, host_.node, host_.random});
    backup::add_review_routes(endpoints.routes, host_.node.catalog());
    inner_status_ = std::exchange(endpoints.status, [this] { return status(); });
    endpoints.metrics.before_scrape([this, &registry = endpoints.metrics] { export_last_backup(registry); });
    call_and_wait(tasks_.executor(), [this] {
      tasks_.spawn("watch suspended access", backup::watch_suspension(host_.node.catalog(), host_.log, is_suspended_));
    });
    return {};
  }

  void stop() override { close_and_wait(tasks_.executor(), tasks_); }

 private:
  io::Task<Result<answers::ClusterStatus>> status() const {
    HANSA_CO_TRY(answers::ClusterStatus shown, co_await inner_status_());
    if (const auto last = last_backup()) {
      const std::int64_t age_ms = io::unix_ms(host_.clock.wall()) - last->created_ms;
      shown.last_backup = {.age_seconds = std::max<std::int64_t>(age_ms, 0) / 1000, .generation = last->generation};
    }
    co_return shown;
  }

  std::optional<backup::LastBackup> last_backup() const {
    return host_.node.catalog().read(backup::find_last_backup).value_or(std::nullopt);
  }

  void export_last_backup(metrics::Registry& registry) const {
    const auto last = last_backup();
    if (!last) return;
    registry.gauge("hansa_backup_last_success_timestamp_seconds", "Time of the newest complete backup")
        .set(static_cast<double>(last->created_ms / 1000));
  }

  std::string suspension() const {
    return is_suspended_ ? "a restore has suspended access; review it with `hansa suspended list CONFIG` on a node"
                         : "";
  }

  Host& host_;
  std::unique_ptr<backup::Source> source_;
  std::unique_ptr<backup::Source> view_source_;
  std::function<io::Task<Result<answers::ClusterStatus>>()> inner_status_;
  std::atomic<bool> is_suspended_ = false;
  const problems::Watch watch_{host_.log, problems::named("access_suspended"), [this] { return suspension(); }};
  io::TaskScope tasks_{host_.loops.executor(0)};
};

void print_last_backup(const answers::ClusterStatus& status) {
  if (!status.last_backup) return cli::print_line("last backup: none recorded");
  cli::print_line("last backup: " + cli::seconds_cell(status.last_backup->age_seconds) + " ago (generation " +
                  std::to_string(status.last_backup->generation) + ")");
}

void add_backup_commands(cli::Commands& commands) {
  cli::add_backup_command(commands);
  cli::add_export_command(commands);
  cli::add_restore_command(commands);
  cli::add_metadata_command(commands);
  cli::add_suspended_command(commands);
  commands.status_printers.push_back(print_last_backup);
}

void add_backup_operations(api::OpenApi& document) {
  using namespace operations;
  document.add(list_suspended, resume_suspended, hold_blobs, read_backup_snapshot, read_backup_blob,
               read_backup_blob_size, record_backup);
}

}  // namespace

extern const ExtensionType backup_extension{.make = make_extension<BackupExtension>,
                                            .add_commands = add_backup_commands,
                                            .add_operations = add_backup_operations};

}  // namespace hansa::server
