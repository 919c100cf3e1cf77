// Connects the history to the catalog, the routes and the admin socket.
#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>

#include "base/io/every.h"
#include "extensions/history/api/routes.h"
#include "extensions/history/setup/commands.h"
#include "extensions/history/setup/config.h"
#include "host/server/extension.h"
#include "host/server/main_thread.h"

namespace hansa::server {
namespace {

constexpr io::Duration min_trim_interval = std::chrono::seconds(1);
constexpr io::Duration max_trim_interval = std::chrono::minutes(1);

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
  explicit HistoryExtension(Host& host)
      : host_(host),
        manager_(*node::part_of<HistoryPart>(host.node).manager),
        operations_(manager_, {host.node.catalog(), host.node.components().plane, host.node.registry(),
                               host.node.components().hooks}) {
    manager_.set_audit(host.audit.log());
    host.services.set<history::Service*>(&manager_);
  }

  Result<void> start(const config::Config&, Endpoints& endpoints) override {
    std::ranges::move(operations_.routes(), std::back_inserter(endpoints.routes));
    endpoints.verbs["history"] = std::bind_front(&HistoryExtension::answer_command, this);
    const io::Duration interval =
        std::clamp(host_.node.components().options.gc_interval, min_trim_interval, max_trim_interval);
    call_and_wait(tasks_.executor(), [&] {
      tasks_.spawn("trim history", io::every(interval, [this] { return manager_.trim(); },
                                             {host_.log, LogLevel::warn, "failed to trim the history"}));
    });
    return {};
  }

  void stop() override { close_and_wait(tasks_.executor(), tasks_); }

 private:
  // `line` is {"operation", "fields"}.
  io::Task<Result<std::string>> answer_command(std::string line) {
    const Json request = parse_json(line);
    const history::Caller caller = history::local_caller();
    HANSA_CO_TRY(const Json answer,
                 co_await operations_.run(json_string(request, "operation"), caller, json_member(request, "fields")));
    co_return format_json(answer);
  }

  Host& host_;
  history::Manager& manager_;
  history::Operations operations_;
  io::TaskScope tasks_{host_.loops.executor(0)};
};

// A member with a shorter time would end the holds of all.
void add_history_rules(const config::Config& config, Rules& rules) {
  const auto text = [](const history::Settings& s) {
    return fmt::format("{} {} {} {}", s.keep_content_for.count(), s.keep_entries_for.count(), s.max_changes,
                       s.max_kept_changes);
  };
  const std::string own = text(config.extensions.get<history::Settings>());
  rules["history"] = own == text({}) ? "" : rule_fingerprint(own);
}

}  // namespace

extern const ExtensionType history_extension{.feature = &config::history_feature,
                                             .configure_node = configure_history_node,
                                             .make = make_extension<HistoryExtension>,
                                             .add_rules = add_history_rules,
                                             .add_commands = cli::add_history_command};

}  // namespace hansa::server
