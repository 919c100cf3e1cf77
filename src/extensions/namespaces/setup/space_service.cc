#include "extensions/namespaces/setup/space_service.h"

#include <utility>

namespace hansa::server {
namespace {

struct OpenUploadsPart final : node::Part {
  explicit OpenUploadsPart(const node::Components& node) : uploads(node.service, node.cluster) {}
  void serve(cluster::PeerDispatch& dispatch) override { uploads.serve(dispatch); }

  const namespaces::OpenUploads uploads;
};

std::optional<namespaces::LimitUse> etcd_use_of(node::Node& node) {
  const auto health = node.status().metadata;
  if (!health || health->db_used == 0) return std::nullopt;
  return namespaces::LimitUse{health->db_used, health->db_limit};
}

}  // namespace

std::unique_ptr<node::Part> SpaceService::make_part(node::Node& node) {
  return std::make_unique<OpenUploadsPart>(node.components());
}

SpaceService::SpaceService(Host& host, policy::NamespaceSettings& settings)
    : host_(host),
      report_({.uploads = node::part_of<OpenUploadsPart>(host.node).uploads,
               .settings = settings,
               .history = host.services.get<history::Service*>(),
               .etcd = std::bind_front(etcd_use_of, std::ref(host.node))}) {}

void SpaceService::start(Endpoints& endpoints) {
  inner_status_ = std::exchange(endpoints.status, [this] { return status(); });
  metrics_.emplace(endpoints.metrics, host_.node.catalog(), report_);
  endpoints.metrics.before_scrape([this] {
    const auto refreshed = metrics_->refresh();
    if (!refreshed) host_.log.warn("failed to measure the used space", {{"error", refreshed.error().message}});
  });
  if (const auto* const history = host_.services.get<history::Service*>()) {
    const auto ended = endpoints.metrics.counter("hansa_history_ended_early_total",
                                                 "Changes whose content the history gave up at a limit");
    endpoints.metrics.before_scrape(
        [history, ended] { ended.advance_to(static_cast<double>(history->changes_ended_early())); });
  }
}

// A node that cannot read its view must still report its status.
io::Task<Result<std::string>> SpaceService::status() const {
  HANSA_CO_TRY(std::string text, co_await inner_status_());
  const auto space = host_.node.catalog().read(
      [&](catalog::Snapshot& view) { return report_.json_of(view, "", report_.uploads().here()); });
  if (space) text.insert(text.rfind('}'), ",\"space\":" + format_json(*space));
  co_return text;
}

}  // namespace hansa::server
