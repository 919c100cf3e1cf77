// The routes outside the distribution API: the unauthenticated health checks /livez, /readyz and /startupz, the status
// of the cluster, the token endpoint, and the metrics. See host/api/admin/operation.h.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/status/answers.h"
#include "host/api/admin/operation.h"
#include "host/api/answers.h"
#include "host/api/route.h"
#include "host/api/token.h"

namespace hansa::requests {

struct ReadinessCheck {
  std::optional<unsigned> unready = {};
};
void for_fields(Is<ReadinessCheck> auto& self, auto field) {
  field.sparse("unready", self.unready, {.about = "The status to return instead of 503.", .shape = [](Schemas&) {
                                           return parse_json(R"({"type": "integer", "enum": [404]})");
                                         }});
}

struct TokenScopes {
  std::vector<std::string> scopes = {};
};
void for_fields(Is<TokenScopes> auto& self, auto field) {
  field.sparse("scope", self.scopes);
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<api::Nothing, api::TextAnswer> check_live{{
    .id = "live",
    .tag = api::Tag::health,
    .path = "/livez",
    .need = api::Need::nothing,
    .modes = catalog::modes::all,
    .summary = "Succeeds while the process runs, also during a long start.",
    .logged = false,
}};

inline constexpr api::Operation<requests::ReadinessCheck, api::TextAnswer> check_ready{{
    .id = "ready",
    .tag = api::Tag::health,
    .path = "/readyz",
    .need = api::Need::nothing,
    .modes = catalog::modes::all,
    .summary = "Succeeds while the node should receive requests.",
    .logged = false,
}};

inline constexpr api::Operation<api::Nothing, api::TextAnswer> check_started{{
    .id = "started",
    .tag = api::Tag::health,
    .path = "/startupz",
    .need = api::Need::nothing,
    .modes = catalog::modes::all,
    .summary = "Succeeds once the start has finished. Until then the text says what the node is waiting for.",
    .logged = false,
}};

inline constexpr api::Operation<api::Nothing, api::TextAnswer> scrape_metrics{{
    .id = "metrics",
    .tag = api::Tag::health,
    .path = "/metrics",
    .need = api::Need::metrics,
    .modes = catalog::modes::all,
    .summary = "Prometheus metrics, if extensions.metrics is enabled. The path can be configured.",
    .logged = false,
}};

inline constexpr api::Operation<api::Nothing, answers::ClusterStatus> cluster_status{{
    .id = "clusterStatus",
    .tag = api::Tag::status,
    .path = "/v2/_hansa/cluster",
    .need = api::Need::status,
    .modes = catalog::modes::all,
    .summary = "The state of the cluster as this node sees it. A single node is a cluster of one.",
    .ignores_unknown = true,
    .logged = false,
}};

inline constexpr api::Operation<requests::TokenScopes, answers::RegistryToken> issue_token{{
    .id = "issueToken",
    .tag = api::Tag::account,
    .path = api::token_path.data(),
    .need = api::Need::identity,
    .modes = catalog::modes::all,
    .summary = "Issues a short-lived token for the given scopes.",
    .example = R"({"scope": ["repository:app:pull"]})",
}};

}  // namespace hansa::operations

namespace hansa::api {

// The header of /readyz that names the member, so that its peers can verify its client URL.
inline constexpr std::string_view node_header = "Hansa-Node";

// The handler of /livez.
io::Task<Result<http::Response>> check_liveness(Call& call);

// Returns these routes. An empty `metrics_path` omits the metrics.
std::vector<Route> operation_routes(const std::string& metrics_path);

// Returns true if a route with Need::status may show error messages to this caller. A message can name any repository,
// and the permission to see the status does not include reading them.
bool may_see_errors(const Call& call);

}  // namespace hansa::api
