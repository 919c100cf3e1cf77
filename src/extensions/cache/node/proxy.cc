#include "extensions/cache/node/proxy.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "extensions/cache/protocol.h"
#include "host/api/distribution/blob_content.h"
#include "host/api/external_url.h"
#include "net/http/client/client.h"
#include "net/http/protocol/text.h"
#include "net/http/server/client_network.h"

namespace hansa::cache {
namespace {

// How a cache node passes a request to a store node, and the response back (RFC 9110, section 7.6). Pure functions.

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
                          chain_header,
                          distribution::blob_header,
                          distribution::blob_size_header,
                          distribution::blob_registry_header,
                          distribution::blob_repository_header});
}

// Omits the fields that describe one connection, and those of the cache protocol.
http::Headers end_to_end_fields(const http::Headers& received) {
  http::Headers kept;
  for (const auto& [name, value] : received.fields()) {
    if (!ends_at_this_node(name)) kept.add(name, value);
  }
  return kept;
}

// Returns the request for a store node, without the credential. Its body is that of `request`. No field of the cache
// protocol comes from the client. `authority` is the fingerprint of the file that verifies client certificates.
http::ClientRequest forwarded_request(const http::Request& request, std::string authority, std::string_view own_url) {
  Client client{.address = request.connection.client,
                .host = std::string(request.headers.get("Host").value_or("")),
                .tls_version = std::string(request.connection.tls_version),
                .secure = api::client_uses_tls(request),
                .authority = std::move(authority)};
  client.uses_node_url = api::url_has_host(own_url, client.host);
  client.proxied = http::shows_sign_of_proxy(request);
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
  if (response.status >= 400) {
    response.failure = {.code = {}, .message = "a store node has sent this status; find the request_id in its log"};
  }
  if (method == http::Method::head) {
    response.head_length = received.content_length;
  } else {
    response.body = http::StreamBody{.source = std::move(received.body), .length = received.content_length};
  }
  return response;
}

namespace distribution = api::distribution;

// `decision` has the fields of the response in which a store node has issued or confirmed the grant.
Result<GrantedBlob> granted_blob_of(std::string_view field, const http::Headers& decision) {
  HANSA_TRY(Grant grant, decode_grant(field));
  return GrantedBlob{.field = std::string(field),
                     .grant = std::move(grant),
                     .arriving = decision.get(distribution::blob_header) != distribution::blob_stored};
}

// Returns nullopt if the response has no bytes of the blob.
std::optional<blob::Reading> use_of(const http::Headers& request, const registry::BlobHead& head) {
  const http::Ranges ranges = distribution::ranges_of(request, head);
  if (head.size == 0) return std::nullopt;
  if (ranges.outcome == http::RangeOutcome::none) return blob::Reading{};
  if (ranges.outcome != http::RangeOutcome::ranges) return std::nullopt;
  const http::ByteRange first = ranges.list.front();
  const bool has_no_end =
      first.offset + first.length == head.size && http::trimmed(*request.get("Range")).ends_with('-');
  if (ranges.list.size() > 1 || (first.length < head.size && !has_no_end)) return blob::Reading{.to_end = false};
  return blob::Reading{.offset = first.offset};
}

// A proxy before the store nodes would resolve "..", and could pass the request, with the credential of this node, to
// another application on the same host. Some proxies also do that after an encoded slash.
bool leads_upwards(const std::string& segment) {
  return segment.starts_with("..") || segment.contains("/..") || segment.contains("\\..");
}

class CountedBody final : public io::ByteSource {
 public:
  CountedBody(std::shared_ptr<io::ByteSource> body, std::atomic<std::uint64_t>& total)
      : body_(std::move(body)), total_(total) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    const auto count = co_await body_->read(out);
    total_ += count.value_or(0);
    co_return count;
  }

 private:
  const std::shared_ptr<io::ByteSource> body_;
  std::atomic<std::uint64_t>& total_;
};

}  // namespace

void Proxy::set_client_authority(std::string fingerprint) {
  const MutexLock guard(mutex_);
  client_authority_ = std::move(fingerprint);
}

io::Task<Result<http::ClientResponse>> Proxy::ask_store(const http::Request& request, std::string_view blob_mode) {
  std::string authority;
  if (request.connection.certificate) {
    const MutexLock guard(mutex_);
    authority = client_authority_;
  }
  http::ClientRequest forwarded = forwarded_request(request, std::move(authority), own_url_);
  forwarded.headers.add(std::string(distribution::blob_header), std::string(blob_mode));
  // The requests of one client go to one store node, which then has its uploads and its verified password.
  return stores_.send(request.connection.client, std::move(forwarded));
}

io::Task<Result<http::Response>> Proxy::serve_client(http::Request& request) {
  if (request.method == http::Method::other || !request.target.starts_with('/')) {
    co_return make_error(ErrorCode::unsupported, Subject::request, "a cache node does not forward this request");
  }
  if (std::ranges::any_of(request.segments, leads_upwards)) {
    co_return make_error(ErrorCode::invalid, Subject::request, "a cache node does not forward a path with \"..\"");
  }
  // The store node knows which paths are blobs. A request with a body could not be sent a second time.
  const bool has_body = request.chunked || request.content_length.value_or(0) > 0;
  const std::string_view blob_mode = has_body ? distribution::blob_inline : distribution::blob_check;
  HANSA_CO_TRY(auto answer, co_await ask_store(request, blob_mode));
  http::Transfer transfer;
  if (answer.status == 204 && answer.headers.get(grant_header)) {
    request.awaits_blob = true;
    transfer = {.priority = http::Priority::download,
                .repository = std::string(answer.headers.get(distribution::blob_repository_header).value_or(""))};
    auto served = co_await serve_granted(request, answer.headers);
    if (served) served->transfer = transfer;
    if (served || served.error().code == ErrorCode::cancelled) co_return served;
    ++counters_.bypasses;
    log_.debug("left a blob to a store node", {{"path", request.path()}, {"error", served.error().message}});
    HANSA_CO_TRY(answer, co_await ask_store(request, distribution::blob_inline));
    if (answer.status / 100 == 2 && answer.body) {
      answer.body = std::make_shared<CountedBody>(std::move(answer.body), counters_.store_bytes);
    }
  }
  http::Response response = forwarded_response(std::move(answer), request.method);
  response.transfer = std::move(transfer);
  co_return response;
}

io::Task<Result<http::Response>> Proxy::serve_granted(const http::Request& request, const http::Headers& decision) {
  HANSA_CO_TRY(GrantedBlob blob, granted_blob_of(*decision.get(grant_header), decision));
  registry::BlobContent content;
  content.head = {.digest = blob.grant.digest,
                  .size = blob.grant.size,
                  .media_type = std::string(decision.get("Content-Type").value_or(""))};
  const auto use = use_of(request.headers, content.head);
  if (!use) co_return make_error(ErrorCode::range, Subject::blob, "the request asks for no bytes");
  if (!use->to_end) cache_.note_ranges(blob.grant.digest);
  HANSA_CO_TRY(content.reader, co_await cache_.open(std::move(blob), *use));
  http::Response response;
  response.headers = end_to_end_fields(decision);
  co_return distribution::with_content(std::move(response), request.headers, content);
}

// A report moves no bytes, so a recent confirmation of its grant is enough.
io::Task<Result<GrantedBlob>> Proxy::check_grant(std::string field, bool for_report) {
  const auto refusal = [] { return make_error(ErrorCode::denied, Subject::blob, "the registry refuses this grant"); };
  const auto unverified = decode_grant(field);
  if (!unverified) co_return refusal();
  if (const auto recent = for_report ? confirmed_.find(field) : nullptr) {
    if (clock_.monotonic() - recent->at < confirmation_lifetime) co_return recent->blob;
  }
  http::ClientRequest check;
  check.method = http::Method::head;
  check.target = blob_path;
  check.headers.add(std::string(grant_header), field);
  HANSA_CO_TRY(const auto decision, co_await stores_.send(unverified->digest.text(), std::move(check)));
  if (decision.status != 200) co_return refusal();
  HANSA_CO_TRY(GrantedBlob blob, granted_blob_of(field, decision.headers));
  if (blob.grant.size >= chain::min_tracked_size) {
    confirmed_.put(std::move(field), std::make_shared<Confirmation>(blob, clock_.monotonic()), 1);
  }
  co_return blob;
}

io::Task<Result<http::Response>> Proxy::serve_peer(http::Request& request) {
  const auto call = decode_chain_call(request.headers.get(chain_header).value_or(""));
  const bool for_report = call && !call->request.offset;
  HANSA_CO_TRY(GrantedBlob blob,
               co_await check_grant(std::string(request.headers.get(grant_header).value_or("")), for_report));
  if (!call) co_return call.error();
  if (request.exempt_from_client_limits) request.exempt_from_client_limits();

  HANSA_CO_TRY(chain::Reply reply, co_await cache_.answer(std::move(blob), *call));
  http::Response response;
  response.headers.add("Cache-Control", "no-store");
  response.headers.add(std::string(chain_header), encode(reply));
  response.transfer.priority = http::Priority::peer;
  if (!reply.size) co_return response;
  const std::uint64_t offset = *call->request.offset;
  response.body = reply.stored ? distribution::body_of(reply.stored, offset, *reply.size - offset)
                               : http::StreamBody{.source = std::move(reply.body), .length = *reply.size - offset};
  co_return response;
}

}  // namespace hansa::cache
