#include "cluster/read_lease/peer_calls.h"

#include <utility>

#include "base/io/wait.h"
#include "base/json.h"

namespace hansa::read_lease {

io::Task<Result<std::string>> call_peer(const Ports& ports, std::string node, std::string_view verb, Revision revision,
                                        io::Duration limit) {
  if (ports.peers == nullptr) co_return make_error(ErrorCode::unavailable, "this process has no peers");
  io::PeerRequest request{
      .verb = std::string(verb), .arguments = R"({"revision":)" + std::to_string(revision) + "}", .body = nullptr};
  auto call = ports.peers->call(io::NodeId(std::move(node)), std::move(request));
  HANSA_CO_TRY(const io::PeerResponse response, co_await io::with_deadline(limit, std::move(call)));
  const auto json = parse_json(response.result);
  auto boot = find_json_string(json, "boot");
  if (!boot) co_return make_error(ErrorCode::invalid, "malformed response to " + std::string(verb));
  co_return *std::move(boot);
}

Result<Revision> revision_in(const io::PeerRequest& request) {
  const auto json = parse_json(request.arguments);
  const auto revision = find_json_number(json, "revision");
  if (!revision) return make_error(ErrorCode::invalid, Subject::request, "malformed " + request.verb + " request");
  return *revision;
}

io::PeerResponse response_of(const std::string& boot) {
  return {.result = Json{{"boot", boot}}.dump(), .body = nullptr};
}

}  // namespace hansa::read_lease
