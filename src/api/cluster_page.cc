#include "api/cluster_page.h"

#include <algorithm>
#include <array>

#include "api/api.h"
#include "api/external_url.h"
#include "api/ui_files.h"
#include "base/assert.h"

namespace hansa::api {
namespace {

constexpr std::string_view content_security_policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'";

struct PageFile {
  std::string_view path;
  std::string_view file;
  std::string_view type;
};
constexpr std::array<PageFile, 8> page_files = {{
    {"/cluster", "cluster.html", "text/html; charset=utf-8"},
    {"/cluster/", "cluster.html", "text/html; charset=utf-8"},
    {"/cluster/page.css", "page.css", "text/css; charset=utf-8"},
    {"/cluster/page.js", "page.js", "text/javascript; charset=utf-8"},
    {"/cluster/meaning.js", "meaning.js", "text/javascript; charset=utf-8"},
    {"/cluster/sections.js", "sections.js", "text/javascript; charset=utf-8"},
    {"/cluster/chart.js", "chart.js", "text/javascript; charset=utf-8"},
    {"/cluster/icon.svg", "icon.svg", "image/svg+xml"},
}};

// Returns the decoded path, which is what the route table matched.
std::string path_of(const http::Request& request) {
  std::string path;
  for (const auto& segment : request.segments) path += "/" + segment;
  return path;
}

// Puts `prefix` before every attribute value that is a path.
std::string with_prefixed_paths(std::string html, std::string_view prefix) {
  constexpr std::string_view path_attribute = "=\"/";
  for (auto at = html.find(path_attribute); at != std::string::npos; at = html.find(path_attribute, at + 1)) {
    html.insert(at + path_attribute.size() - 1, prefix);
  }
  return html;
}

io::Task<Result<http::Response>> serve_page_file(Call& call) {
  const auto page = std::ranges::find(page_files, path_of(call.request), &PageFile::path);
  HANSA_ASSERT(page != page_files.end(), "the route has no page file");
  const auto files = ui_files();
  const auto file = std::ranges::find(files, page->file, &UiFile::name);
  HANSA_ASSERT(file != files.end(), "the page file is not embedded");
  http::Response response;
  response.headers.add("Content-Type", std::string(page->type));
  response.headers.add("Content-Security-Policy", std::string(content_security_policy));
  response.headers.add("X-Content-Type-Options", "nosniff");
  response.headers.add("Referrer-Policy", "no-referrer");
  response.headers.add("Cross-Origin-Opener-Policy", "same-origin");
  response.headers.add("Cross-Origin-Resource-Policy", "same-origin");
  response.headers.add("Cache-Control", "no-store");  // A cached script of another version might not match the page.
  const std::string_view prefix = prefix_of(call.services.options.external_url);
  std::string text(file->text);
  response.body = page->file.ends_with(".html") ? with_prefixed_paths(std::move(text), prefix) : std::move(text);
  co_return response;
}

}  // namespace

std::vector<Route> cluster_page_routes() {
  std::vector<Route> routes;
  for (const auto& file : page_files) {
    routes.push_back(
        {.pattern = std::string(file.path), .need = Need::status, .handler = serve_page_file, .logged = false});
  }
  return routes;
}

}  // namespace hansa::api
