#include "host/api/cluster_operations.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/json.h"

namespace hansa::api {
namespace {

// Listed here, so that an operation which is added to the node does not reach the network by accident.
constexpr std::array<std::string_view, 10> cluster_operation_names = {
    "drain",      "undrain",      "forget", "may-stop",         "clear-alarm",
    "checkpoint", "raise-format", "adopt",  "remove-originals", "replicas"};

io::Task<Result<http::Response>> run_cluster_operation(ClusterOperation run, Call& call) {
  if (std::ranges::find(cluster_operation_names, call.parameter) == cluster_operation_names.end()) {
    co_return make_error(ErrorCode::not_found, Subject::request, "no such cluster operation");
  }
  std::string argument(call.request.query.get(call.parameter == "replicas" ? "count" : "member").value_or(""));
  HANSA_CO_TRY(std::string answer, co_await run(call.parameter, std::move(argument)));
  if (call.parameter != "may-stop") {
    answer = format_json({{"message", answer}});
  }
  http::Response response;
  response.headers.add("Content-Type", "application/json");
  response.headers.add("Cache-Control", "no-store");
  response.body = std::move(answer);
  co_return response;
}

}  // namespace

Route cluster_operation_route(ClusterOperation run) {
  return {.method = http::Method::post,
          .pattern = "/v2/_hansa/cluster/{operation}",
          .need = Need::admin,
          .handler = [run = std::move(run)](Call& call) { return run_cluster_operation(run, call); }};
}

}  // namespace hansa::api
