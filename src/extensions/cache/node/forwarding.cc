#include "extensions/cache/node/forwarding.h"

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <string_view>
#include <utility>

#include "extensions/cache/protocol.h"
#include "host/api/distribution/blob_content.h"
#include "host/api/external_url.h"
#include "net/http/protocol/text.h"

namespace hansa::cache {
namespace {

bool is_one_of(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [name](std::string_view one) { return http::same_name(one, name); });
}

bool ends_at_this_node(std::string_view name) {
  namespace distribution = api::distribution;
  return is_one_of(name, {"Connection",
                          "Keep-Alive",
                          "Proxy-Connection",
                          "Proxy-Authorization",
                          "TE",
                          "Trailer",
                          "Transfer-Encoding",
                          "Upgrade",
                          "Content-Length",
                          "Host",
                          "Expect",
                          "Date",
                          "Strict-Transport-Security",
                          "Forwarded",
                          "X-Forwarded-For",
                          "X-Forwarded-Proto",
                          cache_header,
                          client_header,
                          report_header,
                          grant_header,
                          distribution::blob_header,
                          distribution::blob_size_header,
                          distribution::blob_repository_header});
}

}  // namespace

http::Headers end_to_end_fields(const http::Headers& received) {
  http::Headers kept;
  for (const auto& [name, value] : received.fields()) {
    if (!ends_at_this_node(name)) kept.add(name, value);
  }
  return kept;
}

http::ClientRequest forwarded_request(const http::Request& request, std::string authority) {
  Client client{.address = request.connection.client,
                .host = std::string(request.headers.get("Host").value_or("")),
                .tls_version = std::string(request.connection.tls_version),
                .secure = api::client_uses_tls(request),
                .authority = std::move(authority)};
  if (request.connection.certificate) client.certificate = *request.connection.certificate;
  http::ClientRequest forwarded;
  forwarded.method = request.method;
  forwarded.target = request.target;
  forwarded.headers = end_to_end_fields(request.headers);
  forwarded.headers.add(std::string(client_header), encode(client));
  if (request.chunked || request.content_length.value_or(0) > 0) {
    forwarded.body = std::shared_ptr<io::ByteSource>(request.body, [](io::ByteSource*) {});
    forwarded.length = request.content_length;
    forwarded.expect_continue = request.headers.get("Expect").has_value();
  }
  return forwarded;
}

http::Response forwarded_response(http::ClientResponse received, http::Method method) {
  http::Response response;
  response.status = received.status;
  response.headers = end_to_end_fields(received.headers);
  if (method == http::Method::head) {
    response.head_length = received.content_length;
  } else {
    response.body = http::StreamBody{.source = std::move(received.body), .length = received.content_length};
  }
  return response;
}

}  // namespace hansa::cache
