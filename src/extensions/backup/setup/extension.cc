// Lets `hansa backup` and `hansa export` read from the running server, and serves `hansa suspended`.
#include "host/server/extension.h"
#include "extensions/backup/access/review.h"
#include "extensions/backup/setup/backup_verbs.h"
#include "extensions/backup/setup/commands.h"
#include "host/server/data_directory.h"

namespace hansa::server {
namespace {

class BackupExtension final : public Extension {
 public:
  explicit BackupExtension(Host& host) : host_(host) {}

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    source_ = backup::make_node_source(host_.node, host_.disk, host_.random, node_directory(config));
    endpoints.streaming_verbs["read"] = std::bind_front(&BackupExtension::read, this);
    endpoints.verbs["suspended"] = std::bind_front(backup::review_grants, std::ref(host_.node.catalog()), host_.audit);
    return {};
  }

 private:
  io::Task<std::string> read(int connection, std::string request) {
    if (request == admin::snapshot_request)
      host_.log.info("received an admin command", {{"command", "read " + request}});
    co_await admin::answer_read(connection, std::move(request), *source_);
    co_return "";
  }

  Host& host_;
  std::unique_ptr<backup::Source> source_;
};

void add_backup_commands(cli::Commands& commands) {
  cli::add_backup_command(commands);
  cli::add_export_command(commands);
  cli::add_restore_command(commands);
  cli::add_suspended_command(commands);
}

}  // namespace

extern const ExtensionType backup_extension{.make = make_extension<BackupExtension>,
                                            .add_commands = add_backup_commands};

}  // namespace hansa::server
