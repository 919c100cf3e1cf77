#include "host/api/conditions.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "net/http/protocol/text.h"
#include "registry/registry.h"

namespace hansa::api {

auth::RequestFacts request_facts(const http::Request& request, const RouteTable::Match& match, io::WallTime now,
                                 Logger& log) {
  auth::RequestFacts facts{.time = now,
                           .method = std::string(http::to_string(request.method)),
                           .user_agent = std::string(request.headers.get("User-Agent").value_or("")),
                           .peer_address = request.connection.client,
                           .tls_version = std::string(request.connection.tls_version),
                           .log = &log};
  for (const std::string_view field : request.headers.all("X-Forwarded-For")) {
    for (const std::string_view address : http::split_list(field)) facts.forwarded_for.emplace_back(address);
  }
  if (request.relay) {
    auth::RequestFacts relay = facts;
    relay.peer_address = request.relay->address;
    relay.forwarded_for = request.relay->forwarded_for;
    relay.tls_version = request.relay->tls_version;
    facts.relay = std::make_shared<const auth::RequestFacts>(std::move(relay));
  }
  const bool pushes = match.route->need == Need::push;
  if (!match.route->pattern.ends_with("{reference}")) {
    if (pushes) facts.mounted_digest = request.query.get("mount").value_or("");
    return facts;
  }
  auto& references = facts.references;
  references.push_back(match.parameter);
  if (!pushes) return facts;
  for (const std::string_view value : request.query.all("tag")) {
    for (const std::string_view tag : http::split_list(value)) {
      // The handler rejects a push with more tags than these.
      if (references.size() > registry::max_tags_per_push + 1) return facts;
      if (std::ranges::find(references, tag) == references.end()) references.emplace_back(tag);
    }
  }
  return facts;
}

std::string denial_reason(const Call& call, Need need) {
  const auto message = [&call](auth::Action action) {
    return call.access.policy()->denial_message(call.access.identity(), action, call.repository);
  };
  switch (need) {
    case Need::admin:  // These two have no repository, so the policy answers for adminPolicy.
    case Need::status:
    case Need::read:
    case Need::read_or_ticket: return message(auth::Action::read);
    case Need::remove: return message(auth::Action::remove);
    case Need::push: {
      std::string reason = message(auth::Action::create);
      return reason.empty() ? message(auth::Action::update) : reason;
    }
    default: return {};
  }
}

}  // namespace hansa::api
