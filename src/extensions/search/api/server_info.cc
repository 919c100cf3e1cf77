#include "extensions/search/api/server_info.h"

#include <nlohmann/json.hpp>

namespace hansa::api::search {
namespace {

nlohmann::json logins_json(const ServerInfo::Logins& logins) {
  auto json = nlohmann::json::object();
  if (logins.passwords) json["htpasswd"] = nlohmann::json::object();
  if (logins.api_keys) json["apikey"] = true;
  if (logins.bearer) json["bearer"] = {{"realm", logins.bearer->realm}, {"service", logins.bearer->service}};
  for (const auto& [key, name] : logins.openid_providers) {
    nlohmann::json& provider = json["openid"]["providers"][key] = nlohmann::json::object();
    if (!name.empty()) provider["name"] = name;
  }
  if (logins.anonymous_access) json["allowAnonymousAccess"] = true;
  return json;
}

}  // namespace

std::string mgmt_json(const ServerInfo& info) {
  std::string binary_type;
  for (const std::string& extension : info.extensions) binary_type += '-' + extension;
  nlohmann::json json{{"distSpecVersion", info.spec_version},
                      {"commit", ""},
                      {"releaseTag", 'v' + info.version},
                      {"binaryType", binary_type},
                      {"http", nlohmann::json::object()}};
  if (info.logins) json["http"]["auth"] = logins_json(*info.logins);
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace hansa::api::search
