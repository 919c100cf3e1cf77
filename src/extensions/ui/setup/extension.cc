// Serves the web UI, and the status of garbage collection for it.

#include "host/server/extension.h"
#include "extensions/ui/caller.h"
#include "extensions/ui/operations.h"
#include "extensions/ui/pages.h"
#include "extensions/ui/setup/config.h"
#include "host/api/admin/openapi.h"
#include "host/api/admin/serve.h"
#include "host/api/operations.h"
#include "host/api/route.h"
#include "host/config/config.h"
#include "host/node/node.h"

namespace hansa::server {
namespace {

answers::CollectionCycle describe_cycle(const maintenance::CycleReport& cycle, bool with_error) {
  return {.started_ms = io::unix_ms(cycle.started),
          .finished_ms = io::unix_ms(cycle.finished),
          .error = with_error || cycle.error.empty() ? cycle.error : "the log of the node has the reason"};
}

api::Reply<answers::CollectionStatus> collection_status(api::Call& call, node::Node& node,
                                                        const config::Storage& storage) {
  const node::Status status = node.status();
  const auto& cycle = status.last_collection;
  const answers::CollectionStatus body{
      .enabled = storage.gc,
      .dry_run = storage.retention.rules.dry_run,
      .interval_ms = io::milliseconds_in(storage.gc_interval),
      .delay_ms = io::milliseconds_in(storage.gc_delay),
      .window = storage.gc_window ? to_string(*storage.gc_window) : "",
      .last_cycle = cycle ? std::optional(describe_cycle(*cycle, api::may_see_errors(call))) : std::nullopt,
      .removed_records = status.swept_records,
      .removed_blobs = status.swept_blobs,
      .expired_tags = status.expired_tags,
      .scrub = {.verified_bytes = status.scrubbed_bytes,
                .corrupt_blobs = status.corrupt_blobs,
                .missing_blobs = status.missing_blobs}};
  co_return body;
}

class WebUi final : public Extension {
 public:
  explicit WebUi(Host& host) : node_(host.node) {}

  Result<void> start(const config::Config& config, Endpoints& endpoints) override {
    std::ranges::move(api::ui::page_routes(config.extensions.get<api::ui::Pages>()),
                      std::back_inserter(endpoints.routes));
    endpoints.routes.push_back(api::ui::caller_route(node_.catalog(), config.http.auth.local_users));
    const auto collection = [this, storage = config.storage](api::Call& call) {
      return collection_status(call, node_, storage);
    };
    endpoints.routes.push_back(api::serve(operations::collection_status, collection));
    return {};
  }

 private:
  node::Node& node_;
};

void declare_ui_keys(const config::Config& config, Agreement& keys) {
  const bool is_served = config.extensions.get<api::ui::Pages>() == api::ui::Pages::all;
  keys.rule("extensions.ui", is_served ? "true" : "").covers("extensions", {"ui", "ui.enable"});
}

void add_ui_operations(api::OpenApi& document) {
  document.add(operations::describe_caller, operations::collection_status);
}

}  // namespace

extern const ExtensionType ui_extension{.feature = &config::ui_feature,
                                        .make = make_extension<WebUi>,
                                        .declare_keys = declare_ui_keys,
                                        .add_operations = add_ui_operations};

}  // namespace hansa::server
