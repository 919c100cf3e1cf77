#include "host/admin/cache_verbs.h"

#include <utility>

#include "base/io/wait.h"
#include "base/json.h"
#include "extensions/accounts/times.h"
#include "extensions/cache/join_url.h"

namespace hansa::admin {
namespace {

Json cache_credential_json(const accounts::CacheCredentialRecord& record) {
  return {{"id", record.id},
          {"site", record.site},
          {"trusted", record.trusted},
          {"suspended", record.suspended},
          {"createdAt", accounts::format_time(record.created_ms)}};
}

io::Task<Result<std::string>> create_cache_credential(const CacheVerbPorts& ports, const Json& request) {
  std::vector<std::string> urls;
  for (const auto& url : request.value("urls", Json::array())) {
    if (url.is_string()) urls.push_back(url.get<std::string>());
  }
  if (urls.empty()) urls = co_await io::blocking(io::Pool::names, ports.default_servers);
  auto servers = cache::parse_join_servers(urls);
  if (!servers) co_return std::move(servers).error().with_context("name the store nodes with --url");
  HANSA_CO_TRY(auto created,
               co_await ports.credentials.create(json_string(request, "site"), json_flag(request, "trusted")));
  ports.audit.record({.action = "cache_credential_created",
                      .client = "admin socket",
                      .object = created.record.id,
                      .detail = created.record.site + (created.record.trusted ? ", trusted" : "")});
  Json answer = cache_credential_json(created.record);
  answer["join"] = to_string(cache::JoinUrl{*std::move(servers), std::move(created.credential)});
  co_return answer.dump();
}

}  // namespace

io::Task<Result<std::string>> answer_cache(CacheVerbPorts ports, std::string request) {
  const auto json = parse_json(request);
  if (!json.is_object()) co_return make_error(ErrorCode::invalid, "the request is malformed or too long");
  const std::string verb = json_string(json, "verb");
  if (verb == "create") co_return co_await create_cache_credential(ports, json);
  Json answer;
  if (verb == "list") {
    HANSA_CO_TRY(const auto records, co_await ports.credentials.list());
    answer["credentials"] = Json::array();
    for (const auto& record : records) answer["credentials"].push_back(cache_credential_json(record));
  } else if (verb == "revoke") {
    const std::string id = json_string(json, "id");
    HANSA_CO_CHECK(co_await ports.credentials.revoke(id));
    ports.audit.record({.action = "cache_credential_revoked", .client = "admin socket", .object = id});
    answer["id"] = id;
  } else if (verb == "enable") {
    const std::string id = json_string(json, "id");
    HANSA_CO_CHECK(co_await ports.credentials.enable(id));
    ports.audit.record({.action = "cache_credential_enabled", .client = "admin socket", .object = id});
    answer["id"] = id;
  } else {
    co_return make_error(ErrorCode::invalid, "this server does not know the request; it may run an older version");
  }
  co_return answer.dump();
}

}  // namespace hansa::admin
