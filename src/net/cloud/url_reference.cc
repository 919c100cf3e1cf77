#include "net/cloud/url_reference.h"

#include <algorithm>
#include <cstddef>

#include "net/cloud/url.h"
#include "net/http/protocol/text.h"

namespace hansa::cloud {
namespace {

// Appends the segments of a relative path to the directory of `base`.
std::string merge_paths(const std::string& base, std::string_view relative) {
  std::string directory = base.substr(0, base.rfind('/') + 1);
  while (relative.starts_with("./") || relative.starts_with("../")) {
    if (relative[1] == '.' && directory.size() > 1) directory.resize(directory.rfind('/', directory.size() - 2) + 1);
    relative.remove_prefix(relative.find('/') + 1);
  }
  return directory.append(relative);
}

}  // namespace

Result<Url> resolve_url(const Url& base, std::string_view reference) {
  // Existing escapes stay as they are, because a signature covers them.
  std::string rest = http::percent_encode(reference.substr(0, reference.find('#')), "!$%&'()*+,/:;=?@[]");
  Url url = base;
  const std::size_t mark = std::min(rest.find('?'), rest.size());
  if (!rest.empty()) url.query = rest.substr(mark);
  rest.resize(mark);
  if (rest.starts_with("//")) rest.insert(0, base.is_https() ? "https:" : "http:");
  if (const std::size_t colon = rest.find(':'); colon < rest.find('/')) {
    const std::size_t path = std::min(rest.find('/', colon + 3), rest.size());
    const auto server = parse_endpoint(rest.substr(0, path));
    if (rest.compare(colon, 3, "://") != 0 || !server) {
      return make_error(ErrorCode::invalid, "the URL is not an http or https URL without a user name");
    }
    url.origin = server->url();
    url.path = path == rest.size() ? "/" : rest.substr(path);
  } else if (!rest.empty()) {
    url.path = rest.starts_with('/') ? rest : merge_paths(base.path, rest);
  }
  if (base.is_https() && !url.is_https()) {
    return make_error(ErrorCode::invalid, "an https server must not refer to the unencrypted " + url.origin);
  }
  return url;
}

Result<Url> parse_url(std::string_view text) {
  HANSA_TRY(Url url, resolve_url({.origin = {}, .path = "/", .query = {}}, text));
  if (url.origin.empty() || text.starts_with("//")) {
    return make_error(ErrorCode::invalid, "the URL does not begin with https:// or http://");
  }
  return url;
}

std::optional<std::string> redirect_location(const io::HttpAnswer& answer) {
  const int status = answer.status;
  const auto location = io::find_header(answer.headers, "Location");
  if (!location || !((status >= 301 && status <= 303) || status == 307 || status == 308)) return std::nullopt;
  return std::string(*location);
}

}  // namespace hansa::cloud
