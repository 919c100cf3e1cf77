#include "extensions/scan/settings/settings.h"

namespace hansa::scan {
namespace {

constexpr std::string_view local_scheme = "local:";

bool is_loopback(std::string_view host) {
  const std::string_view name =
      host.starts_with('[') ? host.substr(0, host.find(']') + 1) : host.substr(0, host.find(':'));
  return name == "localhost" || name == "127.0.0.1" || name == "[::1]";
}

// Removes the scheme and the host from `rest`, and returns the URLs that they stand for.
std::vector<std::string> take_urls(std::string_view& rest) {
  const std::size_t scheme = rest.find("://");
  const bool has_scheme = scheme != std::string_view::npos;
  const std::size_t slash = rest.find('/', has_scheme ? scheme + 3 : 0);
  const std::string host(rest.substr(0, slash));
  const bool has_host =
      slash != std::string_view::npos && (host.find_first_of(".:") != host.npos || host == "localhost");
  if (!has_host) return {"https://docker.io"};
  rest.remove_prefix(slash + 1);
  if (has_scheme) return {host};
  if (is_loopback(host)) return {"https://" + host, "http://" + host};
  return {"https://" + host};
}

}  // namespace

Result<DatabaseSource> parse_database_source(std::string_view text, std::string_view default_tag) {
  if (text.substr(0, text.rfind('/') + 1).contains('@')) {
    return make_error(ErrorCode::invalid, "it must not contain credentials; put them into trivy.credentialsFile");
  }
  DatabaseSource source;
  source.text = text;
  if (text.starts_with(local_scheme)) {
    text.remove_prefix(local_scheme.size());
  } else {
    source.urls = take_urls(text);
  }
  const std::size_t end = text.find_first_of(":@");
  HANSA_TRY(source.repository, oci::RepositoryName::parse(text.substr(0, end)));
  const std::size_t separator = text.contains('@') ? text.find('@') : end;  // A digest takes precedence over a tag.
  HANSA_TRY(source.reference, oci::parse_reference(end == text.npos ? default_tag : text.substr(separator + 1)));
  return source;
}

}  // namespace hansa::scan
