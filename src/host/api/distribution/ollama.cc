#include "host/api/distribution/ollama.h"

#include "host/api/external_url.h"

namespace hansa::api::distribution {

bool is_from_ollama(const http::Request& request) {
  return request.headers.get("User-Agent").value_or("").starts_with("ollama/");
}

std::string ollama_upload_url(const http::Request& request, const std::string& external_url, std::string_view path) {
  const std::string_view host = request.headers.get("Host").value_or("");
  if (!external_url.empty() || host.empty()) return external_url + std::string(path);
  return (client_uses_tls(request) ? "https://" : "//") + std::string(host) + std::string(path);
}

}  // namespace hansa::api::distribution
