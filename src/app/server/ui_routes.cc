#include "app/server/ui_routes.h"

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "base/json.h"
#include "extensions/ui/caller.h"
#include "extensions/ui/pages.h"
#include "host/api/body.h"

namespace hansa::server {
namespace {

std::int64_t whole_milliseconds(io::Duration duration) {
  return std::chrono::duration_cast<std::chrono::milliseconds>(duration).count();
}

http::Response status_response(std::string json) {
  http::Response response = api::json_response(std::move(json));
  response.headers.set("Cache-Control", "no-store");
  return response;
}

// An error message can name any repository, and the permission to see the status does not include reading them.
bool may_see_errors(const api::Call& call) {
  return call.caller.privileges.admin || call.access.policy()->reads_everything(call.access.identity());
}

io::Task<Result<http::Response>> mirror_status(api::Call& call, node::Node& node) {
  HANSA_CO_TRY(auto upstreams, co_await node.periodic_sync()->status());
  if (!may_see_errors(call)) {
    for (auto& upstream : upstreams) {
      if (upstream.last) upstream.last->tally.errors.clear();
      if (upstream.running) upstream.running->tally.errors.clear();
    }
  }
  co_return status_response(mirror::periodic::to_json(upstreams));
}

Json cycle_json(const maintenance::CycleReport& cycle, bool with_error) {
  return {{"startedMs", whole_milliseconds(cycle.started.time_since_epoch())},
          {"finishedMs", whole_milliseconds(cycle.finished.time_since_epoch())},
          {"error", with_error || cycle.error.empty() ? cycle.error : "the log of the node has the reason"}};
}

io::Task<Result<http::Response>> collection_status(api::Call& call, node::Node& node, const config::Storage& storage) {
  const node::Status status = node.status();
  const auto& cycle = status.last_collection;
  const Json body = {{"enabled", storage.gc},
                     {"dryRun", storage.retention.rules.dry_run},
                     {"intervalMs", whole_milliseconds(storage.gc_interval)},
                     {"delayMs", whole_milliseconds(storage.gc_delay)},
                     {"window", storage.gc_window ? to_string(*storage.gc_window) : ""},
                     {"lastCycle", cycle ? cycle_json(*cycle, may_see_errors(call)) : Json()},
                     {"removedRecords", status.swept_records},
                     {"removedBlobs", status.swept_blobs},
                     {"expiredTags", status.expired_tags},
                     {"scrub",
                      {{"verifiedBytes", status.scrubbed_bytes},
                       {"corruptBlobs", status.corrupt_blobs},
                       {"missingBlobs", status.missing_blobs}}}};
  co_return status_response(format_json(body));
}

}  // namespace

std::vector<api::Route> ui_routes(node::Node& node, const config::Config& config) {
  using api::ui::Pages;
  std::vector<api::Route> routes = api::ui::page_routes(config.extensions.ui ? Pages::all : Pages::cluster);
  routes.push_back(api::ui::caller_route());
  routes.push_back({.pattern = "/v2/_hansa/mirrors", .need = api::Need::status, .handler = [&node](api::Call& call) {
                      return mirror_status(call, node);
                    }});
  routes.push_back({.pattern = "/v2/_hansa/gc",
                    .need = api::Need::status,
                    .handler = [&node, storage = config.storage](api::Call& call) {
                      return collection_status(call, node, storage);
                    }});
  return routes;
}

}  // namespace hansa::server
