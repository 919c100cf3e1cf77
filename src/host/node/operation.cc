#include "host/node/operation.h"

#include <algorithm>

#include "cluster/placement/replicas_text.h"

namespace hansa::node {

Result<Operation> parse_operation(std::string_view name, std::string argument) {
  using enum Operation::Kind;
  using Named = std::pair<std::string_view, Operation::Kind>;
  constexpr Named kinds[] = {{"drain", drain},
                             {"undrain", undrain},
                             {"forget", forget},
                             {"may-stop", may_stop},
                             {"clear-alarm", clear_alarm},
                             {"checkpoint", checkpoint},
                             {"raise-format", raise_format},
                             {"replicas", replicas}};
  const Named* named = std::ranges::find(kinds, name, &Named::first);
  if (named == std::end(kinds)) return make_error(ErrorCode::not_found, Subject::request, "no such cluster operation");
  const Operation::Kind kind = named->second;
  if (argument.empty() && (kind == drain || kind == undrain || kind == forget)) {
    return make_error(ErrorCode::invalid, Subject::request, "missing member; usage: " + std::string(name) + " MEMBER");
  }
  if (kind != replicas) return Operation{.kind = kind, .member = std::move(argument)};
  if (const auto count = cluster::parse_replicas(argument)) return Operation{.kind = kind, .replicas = *count};
  return make_error(ErrorCode::invalid, Subject::request,
                    "the number of replicas must be " + std::string(cluster::replicas_syntax));
}

Error not_on_a_bucket(std::string_view advice) {
  return make_error(ErrorCode::unsupported, Subject::request,
                    "this command does not apply to nodes on a bucket: " + std::string(advice));
}

Error not_in_a_cluster() {
  return make_error(
      ErrorCode::unsupported, Subject::request,
      "this node is not part of a cluster; run `hansa cluster init` to create one with it as the first member");
}

}  // namespace hansa::node
