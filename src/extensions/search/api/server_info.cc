#include "extensions/search/api/server_info.h"

#include "base/json.h"

namespace hansa::api::search {
namespace {

Json logins_json(const ServerInfo::Logins& logins) {
  auto json = Json::object();
  if (logins.passwords) json["htpasswd"] = Json::object();
  if (logins.api_keys) json["apikey"] = true;
  if (logins.bearer) json["bearer"] = {{"realm", logins.bearer->realm}, {"service", logins.bearer->service}};
  for (const auto& [key, name] : logins.openid_providers) {
    Json& provider = json["openid"]["providers"][key] = Json::object();
    if (!name.empty()) provider["name"] = name;
  }
  if (logins.anonymous_access) json["allowAnonymousAccess"] = true;
  return json;
}

}  // namespace

std::string mgmt_json(const ServerInfo& info) {
  std::string binary_type;
  for (const std::string& extension : info.extensions) binary_type += '-' + extension;
  Json json{{"distSpecVersion", info.spec_version},
            {"commit", ""},
            {"releaseTag", 'v' + info.version},
            {"binaryType", binary_type},
            {"http", Json::object()}};
  if (info.logins) json["http"]["auth"] = logins_json(*info.logins);
  return format_json(json);
}

}  // namespace hansa::api::search
