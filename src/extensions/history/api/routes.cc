#include "extensions/history/api/routes.h"

#include <memory>
#include <set>
#include <string>
#include <utility>

#include "extensions/accounts/records.h"
#include "extensions/history/lists.h"
#include "extensions/history/purge.h"
#include "host/api/api.h"
#include "host/api/body.h"

namespace hansa::history {
namespace {

constexpr std::size_t max_history_request_bytes = 4 * KiB;
constexpr std::size_t caches_per_range = 1000;

Result<std::set<std::string>> cache_sites(catalog::Snapshot& view) {
  std::set<std::string> sites;
  for (std::string after;;) {
    HANSA_TRY(const auto records, view.range(accounts::keys::cache_credential_prefix, after, caches_per_range));
    for (const meta::KeyValue& stored : records) {
      HANSA_TRY(auto record, catalog::decode<accounts::CacheCredentialRecord>(stored.value));
      sites.insert(std::move(record.site));
    }
    if (records.size() < caches_per_range) return sites;
    after = records.back().key;
  }
}

// A form sends the filters that were left empty too.
Json fields_of_query(const http::Query& query) {
  Json fields = Json::object();
  for (const char* name :
       {"repository", "namespace", "user", "action", "tag", "digest", "since", "until", "n", "last"}) {
    if (const auto value = query.get(name); value && !value->empty()) fields[name] = *value;
  }
  return fields;
}

auth::Access as_writer(auth::Access who, const auth::Credentials& credentials, std::string method) {
  who.set_client(credentials.client);
  who.set_barrier(std::nullopt);
  who.set_origin({.address = credentials.address, .method = std::move(method), .user_agent = credentials.user_agent});
  return who;
}

// The policy asks for the facts of a request only if it has conditions. Without any, the first answer holds for all.
class ConditionalAccess {
 public:
  explicit ConditionalAccess(api::Call& call) : call_(call) {}

  io::Task<Result<auth::Access>> operator()(std::string method, std::string reference) {
    if (constant_) co_return as_writer(*constant_, call_.credentials, std::move(method));
    bool conditional = false;
    auth::Credentials credentials = call_.credentials;
    credentials.facts = [&] {
      conditional = true;
      auth::RequestFacts facts = call_.credentials.facts();
      facts.method = method;
      facts.references = {reference};
      return facts;
    };
    HANSA_CO_TRY(auth::Admission caller, co_await call_.services.authenticator.authenticate(credentials));
    if (!conditional) constant_ = caller.access;
    co_return as_writer(std::move(caller.access), call_.credentials, std::move(method));
  }

 private:
  api::Call& call_;
  std::optional<auth::Access> constant_;
};

}  // namespace

io::Task<Result<Json>> Operations::run(std::string operation, const Caller& caller, Json fields) {
  if (operation == activity_operation) {
    HANSA_CO_TRY(ActivityQuery query, parse_activity_query(fields));
    co_return co_await list_activity(manager_, caller, std::move(query));
  }
  if (operation == untagged_operation) {
    HANSA_CO_TRY(UntaggedQuery query, parse_untagged_query(fields));
    co_return co_await list_untagged(manager_, caller, std::move(query));
  }
  if (operation == purge_operation) co_return co_await purge_and_name_copies(caller, fields);
  if (operation != restore_operation) co_return make_error(ErrorCode::invalid, "this server does not know the request");
  HANSA_CO_TRY(const RestoreRequest request, parse_restore_request(fields));
  Restorer restorer(ports_, manager_, caller, request);
  co_return co_await restorer.run();
}

io::Task<Result<Json>> Operations::purge_and_name_copies(const Caller& caller, const Json& fields) {
  HANSA_CO_TRY(const PurgeRequest request, parse_purge_request(fields));
  HANSA_CO_TRY(Json answer, co_await purge(manager_, caller, request));
  HANSA_CO_TRY(answer["caches"], co_await manager_.catalog().read_view(io::Pool::query, cache_sites));
  co_return answer;
}

io::Task<Result<http::Response>> Operations::answer(const char* operation, api::Call& call) {
  Json fields = fields_of_query(call.request.query);
  if (call.request.method == http::Method::post) {
    api::BodyMemory::Reservation memory(*call.services.bodies, call.credentials.client);
    HANSA_CO_TRY(const std::string body,
                 co_await api::read_body(call.request, max_history_request_bytes, Subject::request, memory));
    fields = parse_json(body);
    // The client decides when the body arrives, and may have lost its rights by then.
    HANSA_CO_TRY(auth::Admission now, co_await call.services.authenticator.authenticate(call.credentials));
    call.access = std::move(now.access);
    call.caller.privileges = now.privileges;
  }
  ConditionalAccess conditional(call);
  const Caller caller{
      .access = call.access, .admin = call.caller.privileges.admin, .access_for = std::ref(conditional)};
  HANSA_CO_TRY(const Json json, co_await run(operation, caller, std::move(fields)));
  http::Response response = api::json_response(format_json(json));
  response.headers.add("Cache-Control", "no-store");
  co_return response;
}

std::vector<api::Route> Operations::routes() {
  const auto route = [this](http::Method method, const char* operation) {
    return api::Route{.method = method,
                      .pattern = operation,
                      .need = api::Need::identity,
                      .handler = std::bind_front(&Operations::answer, this, operation),
                      .body_limit = max_history_request_bytes};
  };
  return {route(http::Method::get, activity_operation), route(http::Method::get, untagged_operation),
          route(http::Method::post, restore_operation), route(http::Method::post, purge_operation)};
}

}  // namespace hansa::history
