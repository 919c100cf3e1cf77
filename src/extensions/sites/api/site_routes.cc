// The routes that the other sites call.
#include <functional>
#include <utility>

#include "extensions/sites/api/operations.h"
#include "extensions/sites/api/routes.h"
#include "extensions/sites/copy/source.h"
#include "extensions/sites/membership.h"
#include "extensions/sites/operations.h"
#include "host/api/admin/serve.h"
#include "registry/hooks.h"

namespace hansa::sites {
namespace {

std::string_view authorization_of(const http::Request& request) {
  const std::string_view field = request.headers.get("Authorization").value_or("");
  return field.starts_with(credential_prefix) ? field : "";
}

Error unknown_site() {
  return registry::policy_refusal(
      "the credential of the site is not accepted: its invitation is used or has expired, or one of the two sites was "
      "emptied, restored or unpaired; run `hansa sites invite` at the primary, after a forced promotion if the "
      "primary is lost");
}

// Refuses an unknown credential before the body is read. A paired site passes without a barrier, so that it can fence a
// node that has no quorum. Each handler therefore checks the credential again on a current view.
io::Task<Result<http::Response>> serve_if_known(Site& site, const api::RouteHandler& handler, api::Call& call) {
  const Ports& ports = site.ports();
  Links& links = site.links();
  const std::string_view authorization = authorization_of(call.request);
  if (authorization.empty()) co_return unknown_site();
  if (links.sender_of(authorization).empty()) {
    HANSA_CO_RETURN_IF_ERROR(co_await ports.catalog.barrier());
    HANSA_CO_TRY(const auto pairing, ports.catalog.read(read_pairing));
    const bool is_invited = pairing && !invited_site(*pairing, authorization, ports.now_ms()).empty();
    if (!is_invited && links.sender_of(authorization).empty() && !links.removed_sender_of(authorization))
      co_return unknown_site();
  }
  co_return co_await handler(call);
}

// Answers an unpaired site only with a notice of its removal, and ignores the state that such a site sends.
api::Reply<Json> answer_state(Site& site, std::string authorization, const Json& request) {
  catalog::Catalog& catalog = site.ports().catalog;
  HANSA_CO_TRY(SiteState other, parse_message<SiteState>(request));
  const auto is_paired = [&] {
    return !other.group.site.empty() && site.links().sender_of(authorization) == other.group.site;
  };
  if (is_paired()) site.fence().hear(other);
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  site.fence().end_if_stored();
  if (const auto removed = site.links().removed_sender_of(authorization)) {
    HANSA_CO_TRY(const Pairing pairing, catalog.read(require_pairing));
    co_return json_of(notice_of_removal(pairing, *removed));
  }
  if (!is_paired()) co_return unknown_site();
  HANSA_CO_RETURN_IF_ERROR(co_await site.receive(std::move(other)));
  HANSA_CO_TRY(const SiteState own, site.state());
  co_return json_of(own);
}

api::Reply<Json> post_exchange(Site& site, PullExchange& pulls, api::AdminCall& call) {
  const Json& request = call.fields;
  const std::string verb = json_string(request, "verb");
  const std::string authorization(authorization_of(call.request));
  if (verb == "state") co_return co_await answer_state(site, authorization, request);
  HANSA_CO_RETURN_IF_ERROR(co_await site.ports().catalog.barrier());
  const std::string sender = site.links().sender_of(authorization);
  if (sender.empty() && verb != "join") co_return unknown_site();
  if (verb == "pulls") co_return co_await pulls.answer(request);
  if (verb == "changes" || verb == "differences" || verb == "gone" || verb == "purged") {
    HANSA_CO_TRY(Question question, parse_message<Question>(request));
    HANSA_CO_TRY(const Page page, co_await answer_question(site.ports(), sender, verb, std::move(question)));
    co_return json_of(page);
  }
  if (verb == "join") {
    HANSA_CO_RETURN_IF_ERROR(co_await admit_site(site.ports(), authorization, request));
  } else if (verb == "pause" || verb == "resume" || verb == "hand_over") {
    // The next primary has no record of what the push mirrors still have to send.
    history::Targets* const targets = site.ports().history.targets();
    if (verb != "resume" && targets != nullptr) HANSA_CO_RETURN_IF_ERROR(co_await targets->check_purges_sent());
    HANSA_CO_RETURN_IF_ERROR(co_await answer_switch(site.ports(), sender, verb, json_string(request, "id")));
  } else if (verb != "ping") {
    co_return make_error(ErrorCode::invalid, Subject::request, "this version does not support the requested verb");
  }
  HANSA_CO_TRY(const SiteState own, site.state());
  co_return json_of(own);
}

// An invited or unpaired site passes serve_if_known(), but gets no blob.
Result<void> require_paired_site(Site& site, const api::AdminCall& call) {
  if (site.links().sender_of(authorization_of(call.request)).empty()) return unknown_site();
  return {};
}

// The transfer does not count as a pull, and no policy for pulls applies to it.
api::Reply<http::Response> get_blob(Site& site, api::AdminCall& call, const requests::SiteBlob& request) {
  HANSA_CO_RETURN_IF_ERROR(co_await site.ports().catalog.barrier());
  HANSA_CO_RETURN_IF_ERROR(require_paired_site(site, call));
  const auto& [name, digest, offset] = request;
  HANSA_CO_TRY(const auto present, site.ports().catalog.read(&catalog::Snapshot::blob, name, digest));
  if (!present) co_return make_error(ErrorCode::not_found, Subject::blob, "the other site lacks " + digest.text());
  HANSA_CO_TRY(const auto reader, co_await site.ports().plane.open(name, digest));
  http::Response response;
  response.headers.add("Content-Type", "application/octet-stream");
  response.body = http::StreamBody{std::make_shared<blob::ReaderBody>(reader, offset),
                                   reader->size() - std::min(offset, reader->size())};
  response.transfer.priority = http::Priority::background;
  co_return response;
}

}  // namespace

// Requests of paired sites bypass the rate limit, so that it cannot delay a revocation.
void add_site_routes(Site& site, PullExchange& pulls, std::vector<api::Route>& routes) {
  const api::Route exchange =
      api::serve(operations::exchange_with_site, std::bind_front(post_exchange, std::ref(site), std::ref(pulls)));
  const api::Route blobs = api::serve(operations::send_blob_to_site, std::bind_front(get_blob, std::ref(site)),
                                      std::bind_front(require_paired_site, std::ref(site)));
  for (api::Route route : {exchange, blobs}) {
    route.handler = std::bind_front(serve_if_known, std::ref(site), route.handler);
    route.is_exempt = [&site](const http::Request& request) {
      return !site.links().sender_of(authorization_of(request)).empty();
    };
    routes.push_back(std::move(route));
  }
}

}  // namespace hansa::sites
