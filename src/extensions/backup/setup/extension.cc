// Lets `hansa backup` and `hansa export` read from the running server, and serves `hansa suspended`.
#include "host/server/extension.h"
#include "extensions/accounts/node_part.h"
#include "extensions/backup/access/review.h"
#include "extensions/backup/setup/commands.h"
#include "extensions/backup/setup/served_source.h"
#include "host/bootstrap/metadata_restore.h"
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
      return wait_for_result(host_.loops.executor(0), backup::end_restored_access(accounts::of(host_.node), suspend));
    });
  }

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    source_ = backup::make_node_source(host_.node, host_.disk, host_.random, node_directory(config));
    backup::add_source_routes(endpoints.routes, {*source_, host_.node, host_.random});
    backup::add_review_routes(endpoints.routes, host_.node.catalog());
    return {};
  }

 private:
  Host& host_;
  std::unique_ptr<backup::Source> source_;
};

void add_backup_commands(cli::Commands& commands) {
  cli::add_backup_command(commands);
  cli::add_export_command(commands);
  cli::add_restore_command(commands);
  cli::add_metadata_command(commands);
  cli::add_suspended_command(commands);
}

}  // namespace

extern const ExtensionType backup_extension{.make = make_extension<BackupExtension>,
                                            .add_commands = add_backup_commands};

}  // namespace hansa::server
