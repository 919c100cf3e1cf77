#include "host/api/distribution/common.h"

#include <fmt/core.h>

#include <algorithm>

#include "host/api/external_url.h"
#include "net/http/protocol/text.h"

namespace hansa::api::distribution {
namespace {

std::string repository_path(const oci::RepositoryName& name, std::string_view rest) {
  std::string path = "/v2/";
  path += name.text();
  path += rest;
  return path;
}

}  // namespace

std::string blob_path(const oci::RepositoryName& name, const oci::Digest& digest) {
  return repository_path(name, "/blobs/" + digest.text());
}

std::string manifest_path(const oci::RepositoryName& name, const oci::Digest& digest) {
  return repository_path(name, "/manifests/" + digest.text());
}

std::string upload_path(const oci::RepositoryName& name, std::string_view session) {
  return repository_path(name, "/blobs/uploads/" + std::string(session));
}

std::string base_media_type(std::string_view field) {
  std::string type(http::trimmed(field.substr(0, field.find(';'))));
  for (char& c : type) c = http::lower(c);
  return type;
}

std::string entity_tag(std::string_view digest) {
  std::string tag;
  tag.reserve(digest.size() + 2);
  tag += '"';
  tag += digest;
  tag += '"';
  return tag;
}

bool none_match_hits(const http::Headers& headers, const oci::Digest& digest) {
  const auto fields = headers.all("If-None-Match");
  if (fields.empty()) return false;
  const std::string tag = entity_tag(digest.text());
  for (std::string_view field : fields) {
    while (!field.empty()) {
      const std::string_view element = field.substr(0, field.find(','));
      field.remove_prefix(std::min(field.size(), element.size() + 1));
      std::string_view candidate = http::trimmed(element);
      if (candidate == "*") return true;
      if (candidate.starts_with("W/")) candidate.remove_prefix(2);
      if (candidate == tag) return true;
    }
  }
  return false;
}

std::optional<std::string_view> given_parameter(const http::Query& query, std::string_view name) {
  const auto value = query.get(name);
  return value && !value->empty() ? value : std::nullopt;
}

std::string query_encode(std::string_view text) {
  return http::percent_encode(text, "/:");
}

std::size_t page_limit(const http::Query& query, std::size_t largest) {
  std::string_view text = query.get("n").value_or("");
  if (text.starts_with('+')) text.remove_prefix(1);
  return static_cast<std::size_t>(std::min<std::uint64_t>(http::parse_decimal(text).value_or(largest), largest));
}

std::string page_after(const http::Query& query) {
  return std::string(query.get("last").value_or(""));
}

void add_next_link(http::Response& response, std::string_view path, std::size_t limit, std::string_view last,
                   std::string_view rest) {
  std::string link = "<";
  link += path;
  link += fmt::format("?n={}&last={}", limit, query_encode(last));
  link += rest;
  link += ">; rel=\"next\"";
  response.headers.add("Link", std::move(link));
}

void mark_stale(http::Response& response, bool stale, metrics::ServerMetrics& metrics) {
  if (!stale) return;
  response.headers.add("Warning", "299 - \"the metadata store cannot be reached; this response may be out of date\"");
  metrics.stale_answer();
}

std::string ollama_upload_url(const http::Request& request, const std::string& external_url, std::string_view path) {
  const std::string_view host = request.headers.get("Host").value_or("");
  if (!external_url.empty() || host.empty()) return external_url + std::string(path);
  return (client_uses_tls(request) ? "https://" : "//") + std::string(host) + std::string(path);
}

}  // namespace hansa::api::distribution
