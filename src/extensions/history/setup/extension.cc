// Connects the history to the catalog and the routes.
#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"
#include "extensions/history/api/operations.h"
#include "extensions/history/api/routes.h"
#include "extensions/history/settings.h"
#include "extensions/history/setup/commands.h"
#include "host/api/admin/openapi.h"
#include "host/config/feature.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"

namespace hansa::config {
namespace {

// The keys of extensions.history. They are stored as history::Settings.

void read_history_feature(const Keys& file, Config& config) {
  const Keys in = file.at("extensions").section("history", "The history of tags and the activity log (not in zot)");
  history::Settings out;
  out.is_keep_time_written =
      in.bind(out.keep_content_for, "keepContentFor", "336h", "How long old images stay, outside namespaces").present();
  in.bind(out.minimum_time, "keepContentAtLeast", "72h", "Minimum that only administrators undercut");
  in.bind(out.keep_entries_for, "keepEntriesFor", "2160h", "Age at which an entry is dropped");
  in.bind(out.max_changes, "maxChanges", "100000", "Recorded changes that keep no content", {.min = 0});
  in.bind(out.max_kept_changes, "maxKeptChanges", "100000", "Changes that keep content, per namespace", {.min = 1});
  config.extensions.set(out);
}

constinit const Feature history_feature{read_history_feature};

}  // namespace
}  // namespace hansa::config

namespace hansa::server {
namespace {

// It is part of the node, so that the history also has what imports and retention do before or without a server.
struct HistoryPart final : node::Part {
  HistoryPart(node::Node& node, const history::Settings& settings) : manager(std::in_place, node.catalog(), settings) {}
  void release() override { manager.reset(); }

  std::optional<history::Manager> manager;
};

Result<void> configure_history_node(const config::Config& config, const SystemPorts*, node::Options& options) {
  options.parts.emplace_back([settings = config.extensions.get<history::Settings>()](node::Node& node) {
    return std::make_unique<HistoryPart>(node, settings);
  });
  return {};
}

class HistoryExtension final : public Extension {
 public:
  explicit HistoryExtension(Host& host) : host_(host), manager_(*node::part_of<HistoryPart>(host.node).manager) {
    manager_.set_log(host.log);
    manager_.set_audit(host.audit.log());
    host.services.set<history::Service*>(&manager_);
  }

  Result<void> start(const config::Config&, Endpoints& endpoints) override {
    const node::Components& parts = host_.node.components();
    const history::Restorer::Ports ports{host_.node.catalog(), parts.plane, host_.node.registry(), parts.hooks,
                                         &parts.maintenance};
    std::ranges::move(history::routes(manager_, ports), std::back_inserter(endpoints.routes));
    const jobs::Schedule schedule{.job = jobs::named("trim-history"),
                                  .period = history::trim_interval(parts.options.gc.interval),
                                  .failure = "failed to trim the history"};
    auto job = jobs::run(host_.node.catalog(), host_.log, schedule, [this](jobs::Round&) { return trim(); });
    call_and_wait(tasks_.executor(), [&] { tasks_.spawn("trim history", std::move(job)); });
    return {};
  }

  void stop() override { close_and_wait(tasks_.executor(), tasks_); }

 private:
  history::Capacity capacity() const {
    const node::Options& options = host_.node.components().options;
    const node::Status status = host_.node.status();
    // On a bucket, the disk does not count. It has only caches, so ending holds would not free it.
    return {.disk_total = options.bucket ? 0 : status.disk_total,
            .disk_available = status.disk_available,
            .disk_reserved = options.cluster ? options.cluster->min_free_space : 0,
            .metadata_used = status.metadata ? status.metadata->db_used : 0,
            .metadata_limit = status.metadata ? status.metadata->db_limit : 0};
  }

  io::Task<Result<void>> trim() {
    const history::Capacity now = co_await io::blocking(io::Pool::disk, [this] { return capacity(); });
    co_return co_await manager_.trim(history::shortage_of(now));
  }

  Host& host_;
  history::Manager& manager_;
  io::TaskScope tasks_{host_.loops.executor(0)};
};

// All members must have the same settings, because the one with the shortest time would end the holds for all.
void declare_history_keys(const config::Config& config, Agreement& keys) {
  const auto text = [](const history::Settings& s) {
    // The default adds nothing, so that the text equals that of a version without the minimum time.
    const bool has_default = s.minimum_time == history::Settings().minimum_time;
    const io::Duration written = s.is_keep_time_written ? s.keep_content_for : io::Duration::zero();  // As in format 1.
    return fmt::format("{} {} {} {}{}", written.count(), s.keep_entries_for.count(), s.max_changes, s.max_kept_changes,
                       has_default ? "" : fmt::format(" {}", s.minimum_time.count()));
  };
  const std::string own = text(config.extensions.get<history::Settings>());
  keys.rule_of_format_1("history", own == text({}) ? "" : rule_fingerprint(own))
      .covers("extensions.history", {"keepContentAtLeast", "keepEntriesFor", "maxChanges", "maxKeptChanges"});
  keys.shared("extensions.history", {"keepContentFor"});  // The rule above does not tell 0s from the default.
}

void add_history_operations(api::OpenApi& document) {
  document.add(operations::list_activity, operations::list_untagged, operations::restore_tags,
               operations::purge_history);
}

}  // namespace

extern const ExtensionType history_extension{.feature = &config::history_feature,
                                             .configure_node = configure_history_node,
                                             .make = make_extension<HistoryExtension>,
                                             .declare_keys = declare_history_keys,
                                             .add_commands = cli::add_history_command,
                                             .add_operations = add_history_operations};

}  // namespace hansa::server
