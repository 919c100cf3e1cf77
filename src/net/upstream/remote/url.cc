#include "net/upstream/remote/url.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <ranges>
#include <utility>

#include "base/oci/name.h"
#include "net/http/protocol/text.h"
#include "net/upstream/docker_hub.h"

namespace hansa::upstream::remote {
namespace {

bool has_next_relation(std::string_view parameters) {
  for (const auto part : std::views::split(parameters, ';')) {
    const std::string_view parameter(part);
    const std::size_t equals = parameter.find('=');
    if (equals == std::string_view::npos) continue;
    if (!http::same_name(http::trimmed(parameter.substr(0, equals)), "rel")) continue;
    std::string relations(parameter.substr(equals + 1));
    std::ranges::replace_if(relations, [](char c) { return c == '"' || c == ' '; }, ',');
    if (http::has_token(relations, "next")) return true;
  }
  return false;
}

}  // namespace

std::optional<std::string> next_link(const io::HttpHeaders& headers) {
  for (const auto& [name, value] : headers) {
    if (!http::same_name(name, "Link")) continue;
    for (std::size_t open = value.find('<'); open != std::string::npos;) {
      const std::size_t close = value.find('>', open);
      if (close == std::string::npos) break;
      const std::size_t following = value.find('<', close);
      if (has_next_relation(std::string_view(value).substr(close, following - close))) {
        return value.substr(open + 1, close - open - 1);
      }
      open = following;
    }
  }
  return std::nullopt;
}

Result<Address> Address::parse(std::string_view text) {
  Address address;
  HANSA_TRY(address.configured, cloud::parse_endpoint(text));
  const cloud::Endpoint& url = address.configured;
  const bool hub = is_docker_hub(url.authority);
  address.name = hub ? std::string(docker_hub_name) : url.authority;
  address.root.origin = url.scheme + "://" + (hub ? std::string(docker_hub_host) : url.authority);

  constexpr std::string_view api = "/v2/";
  const std::string path = url.path + "/";
  const std::size_t at = path.find(api);
  address.root.path = at == std::string::npos ? std::string(api) : path.substr(0, at + api.size());
  address.prefix = path.substr(at == std::string::npos ? 1 : at + api.size());
  if (!oci::RepositoryName::parse(address.prefix + "name")) {
    return make_error(ErrorCode::invalid,
                      "the path is not the beginning of a repository name; if it leads to the API, end it with /v2");
  }
  return address;
}

std::string Address::full_name(const std::string& repository) const {
  const std::string full = prefix + repository;
  return name == docker_hub_name && !full.contains('/') ? "library/" + full : full;
}

Result<std::vector<Address>> parse_addresses(const Settings& settings) {
  std::vector<Address> addresses;
  for (const std::string& url : settings.urls) {
    auto address = Address::parse(url);
    const std::string key = fmt::format("{}.urls[{}]", settings.section, addresses.size());
    if (!address) return std::move(address).error().with_context(key);
    addresses.push_back(std::move(*address));
  }
  if (addresses.empty()) return make_error(ErrorCode::invalid, settings.section + ".urls must contain a URL");
  return addresses;
}

std::vector<cloud::Endpoint> endpoints_of(const std::vector<Address>& addresses) {
  std::vector<cloud::Endpoint> endpoints;
  for (const Address& address : addresses) endpoints.push_back(address.configured);
  return endpoints;
}

}  // namespace hansa::upstream::remote
