#include "host/api/cluster_operations.h"

#include <string_view>
#include <utility>

#include "base/json.h"

namespace hansa::api {
namespace {

io::Task<Result<http::Response>> run_cluster_operation(ClusterOperation run, Call& call) {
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
