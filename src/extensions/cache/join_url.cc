#include "extensions/cache/join_url.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "net/cloud/url.h"
#include "net/http/protocol/text.h"

namespace hansa::cache {
namespace {

constexpr std::string_view tls_scheme = "hansa-cache://";
constexpr std::string_view plain_scheme = "hansa-cache+http://";

Error bad_url(std::string message) {
  return make_error(ErrorCode::invalid, Subject::config, std::move(message));
}

}  // namespace

Result<Server> parse_server(std::string_view url) {
  if (!url.starts_with("http://") && !url.starts_with("https://")) {
    return bad_url("a URL must start with http:// or https://");
  }
  HANSA_TRY(const cloud::Endpoint endpoint, cloud::parse_endpoint(url));
  Server server{.tls = endpoint.is_https(), .address = endpoint.address(), .prefix = endpoint.path};
  if (server.url().size() > max_url_bytes || url.contains(',')) {
    return bad_url(fmt::format("a URL may have at most {} bytes, and no comma", max_url_bytes));
  }
  return server;
}

Result<std::vector<Server>> parse_join_servers(const std::vector<std::string>& urls) {
  if (urls.empty() || urls.size() > max_join_servers) {
    return bad_url(fmt::format("a join URL must name 1 to {} servers", max_join_servers));
  }
  std::vector<Server> servers;
  for (const std::string& url : urls) {
    HANSA_TRY(Server server, parse_server(url));
    if (!servers.empty() && server.tls != servers.front().tls) {
      return bad_url("the servers of a join URL must all use https, or all use http");
    }
    if (std::ranges::find(servers, server) == servers.end()) servers.push_back(std::move(server));
  }
  return servers;
}

bool is_join_url(std::string_view url) {
  return url.starts_with(tls_scheme) || url.starts_with(plain_scheme);
}

Result<JoinUrl> parse_join_url(std::string_view url) {
  const std::size_t mark = url.find('#');
  const std::string_view credential = mark == std::string_view::npos ? "" : url.substr(mark + 1);
  if (!is_join_url(url) || credential.empty() || credential.find_first_not_of("0123456789abcdef.") != url.npos) {
    return bad_url("this is not the complete join URL of a cache node; hansa cache create prints one");
  }
  const bool tls = url.starts_with(tls_scheme);
  const std::size_t first = (tls ? tls_scheme : plain_scheme).size();
  std::vector<std::string> urls;
  for (const std::string_view server : http::split_list(url.substr(first, mark - first))) {
    urls.push_back((tls ? "https://" : "http://") + std::string(server));
  }
  HANSA_TRY(auto servers, parse_join_servers(urls));
  return JoinUrl{.servers = std::move(servers), .credential = std::string(credential)};
}

std::string to_string(const JoinUrl& url) {
  std::string text(url.servers.front().tls ? tls_scheme : plain_scheme);
  const char* separator = "";
  for (const Server& server : url.servers) text += std::exchange(separator, ",") + server.address + server.prefix;
  return text + "/#" + url.credential;
}

}  // namespace hansa::cache
