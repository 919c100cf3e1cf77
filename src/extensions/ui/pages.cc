#include "extensions/ui/pages.h"

#include <algorithm>
#include <string>
#include <utility>

#include "host/api/api.h"
#include "host/api/external_url.h"
#include "host/api/operations.h"
#include "net/http/protocol/text.h"

namespace hansa::api::ui {
namespace {

// Below /v2/, which every proxy forwards and with which no path prefix may begin.
constexpr std::string_view asset_directory = "/v2/_hansa/assets/";

constexpr std::string_view content_security_policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";

http::Response file_response(std::string_view media_type, std::string body) {
  http::Response response;
  response.headers.add("Content-Type", std::string(media_type));
  response.headers.add("Content-Security-Policy", std::string(content_security_policy));
  response.headers.add("X-Content-Type-Options", "nosniff");
  // With "no-referrer", a browser may send "Origin: null" with the page's own writes, which would be refused.
  response.headers.add("Referrer-Policy", "same-origin");
  response.headers.add("Cross-Origin-Opener-Policy", "same-origin");
  response.headers.add("Cross-Origin-Resource-Policy", "same-origin");
  response.body = std::move(body);
  return response;
}

void replace_in_page(std::string& html, std::string_view from, std::string_view to) {
  for (auto at = html.find(from); at != std::string::npos; at = html.find(from, at + to.size())) {
    html.replace(at, from.size(), to);
  }
}

http::Response page_response(const Call& call, Pages pages) {
  const std::string prefix(prefix_of(call.credentials.external_url));
  std::string html(page_template());
  replace_in_page(html, "./assets/", prefix + std::string(asset_directory));
  replace_in_page(html, "{{prefix}}", prefix);
  replace_in_page(html, "{{pages}}", pages == Pages::all ? "all" : "cluster");
  return file_response("text/html; charset=utf-8", std::move(html));
}

io::Task<Result<http::Response>> serve_page(Call& call, Pages pages) {
  co_return page_response(call, pages);
}

// Health checks that were written for docker-registry expect 200 here.
io::Task<Result<http::Response>> serve_root(Call& call, Pages pages) {
  if (!call.request.headers.get("Accept").value_or("").contains("text/html")) co_return co_await check_liveness(call);
  if (pages == Pages::all) co_return page_response(call, pages);
  http::Response response;
  response.status = 302;
  response.headers.add("Location", "/cluster");
  co_return response;
}

// RFC 9110, 12.5.3. A weight of zero refuses a coding.
bool accepts_gzip(const http::Headers& headers) {
  for (const std::string_view coding : http::split_list(headers.get("Accept-Encoding").value_or(""))) {
    const std::size_t weight = coding.find(';');
    if (!http::same_name(http::trimmed(coding.substr(0, weight)), "gzip")) continue;
    return weight == std::string_view::npos || coding.find_first_of("123456789", weight) != std::string_view::npos;
  }
  return false;
}

io::Task<Result<http::Response>> serve_asset(Call& call) {
  const auto all = assets();
  const auto asset = std::ranges::find(all, call.parameter, &Asset::name);
  if (asset == all.end()) {
    co_return make_error(ErrorCode::not_found, Subject::request, "this version has no such asset; reload the page");
  }
  const bool compressed = !asset->gzip.empty() && accepts_gzip(call.request.headers);
  http::Response response = file_response(asset->media_type, std::string(compressed ? asset->gzip : asset->content));
  response.headers.add("Vary", "Accept-Encoding");
  if (compressed) response.headers.add("Content-Encoding", "gzip");
  co_return response;
}

}  // namespace

std::vector<Route> page_routes(Pages pages) {
  const auto page = [pages](Call& call) { return serve_page(call, pages); };
  const auto root = [pages](Call& call) { return serve_root(call, pages); };
  std::vector<Route> routes;
  const auto add = [&routes](std::string pattern, Need need, Caching caching, RouteHandler handler) {
    routes.push_back({.pattern = std::move(pattern),
                      .need = need,
                      .modes = need == Need::nothing ? catalog::modes::all : catalog::modes::serving,
                      .caching = caching,
                      .handler = std::move(handler),
                      .logged = false,
                      .rate_limited = need != Need::nothing});
  };
  // A cached page would name the assets of another version.
  const auto add_page = [&](const std::string& path, Need need) {
    add(path, need, Caching::never, page);
    add(path + "/{*}", need, Caching::never, page);
  };
  add("/", Need::nothing, Caching::never, root);
  add(std::string(asset_directory) + "{file}", Need::nothing, Caching::immutable, serve_asset);
  add_page("/cluster", pages == Pages::all ? Need::nothing : Need::status);
  if (pages == Pages::all) {
    for (const char* path : page_paths) add_page(path, Need::nothing);
  }
  return routes;
}

}  // namespace hansa::api::ui
