#include "extensions/cache/gateway/gateway.h"

#include <chrono>

#include "extensions/cache/gateway/relayed_request.h"
#include "host/api/body.h"
#include "host/api/distribution/blob_content.h"
#include "host/api/distribution/common.h"
#include "host/api/spec_error.h"
#include "net/http/protocol/text.h"
#include "net/http/server/client_network.h"
#include "registry/auth/access.h"

namespace hansa::cache {
namespace {

namespace distribution = api::distribution;

std::string field_of(const http::Headers& headers, std::string_view name) {
  return std::string(headers.get(name).value_or(""));
}

// A client must not reach these paths through its cache node. A proxy may have left a prefix before them.
bool is_own_read(const http::Request& request, std::string_view path) {
  const bool reads = request.method == http::Method::get || request.method == http::Method::head;
  return reads && !request.headers.get(client_header) && request.path().ends_with(path);
}

bool is_heartbeat(const http::Request& request) {
  return is_own_read(request, heartbeat_path);
}

http::Response with_verdict(http::Response response, std::string_view verdict) {
  response.headers.set(cache_header, std::string(verdict));
  return response;
}

// The rights of the client were checked when the grant was issued, and the access serves only the blob of the grant.
auth::Access access_of(const Grant& grant) {
  auth::Access access({.user = "cache:" + grant.site, .groups = {}}, auth::allow_everything());
  access.options.mirror = {.registry = grant.registry, .via = grant.via};
  return access;
}

}  // namespace

http::Handler Gateway::before(http::Handler api) {
  return [this, api = std::move(api)](http::Request& request) {
    return request.headers.get(cache_header) ? handle(request, api) : api(request);
  };
}

void Gateway::set_client_authority(std::string fingerprint) {
  const MutexLock guard(mutex_);
  client_authority_ = std::move(fingerprint);
}

std::string Gateway::client_authority() const {
  const MutexLock guard(mutex_);
  return client_authority_;
}

io::Task<http::Response> Gateway::handle(http::Request& request, const http::Handler& api) {
  std::string presented = field_of(request.headers, cache_header);
  std::string client = http::client_network(request.connection.client);
  // With a barrier for each heartbeat, an idle site would cause requests to a bucket, and read leases.
  auto check = is_heartbeat(request) ? ports_.credentials.check_recent(std::move(presented), std::move(client))
                                     : ports_.credentials.check(std::move(presented), std::move(client));
  const auto credential = co_await std::move(check);
  if (!credential) {
    // Without a verdict, the cache node tries another store node.
    if (credential.error().code != ErrorCode::denied) co_return api::error_response(credential.error());
    ++refused_credentials_;
    co_return with_verdict(api::error_response(credential.error()), credential_refused);
  }
  // The connections of a cache node serve all its clients.
  if (request.exempt_from_client_limits) request.exempt_from_client_limits();
  auto response = co_await dispatch(request, **credential, api);
  co_return with_verdict(response ? *std::move(response) : api::error_response(response.error()), credential_accepted);
}

Gateway::Answer Gateway::dispatch(http::Request& request, const Credential& credential, const http::Handler& api) {
  if (request.headers.get(client_header)) co_return co_await relay(request, credential, api);
  if (request.method == http::Method::post && request.path().ends_with(check_path)) {
    co_return co_await wrong_bytes(request, credential);
  }
  if (!is_heartbeat(request) && !is_own_read(request, blob_path)) {
    co_return make_error(ErrorCode::not_found, Subject::request, "no such endpoint for cache nodes");
  }
  auto answer = is_heartbeat(request) ? heartbeat(request, credential) : granted_blob(request, credential);
  HANSA_CO_TRY(http::Response response, co_await std::move(answer));
  response.headers.set("Cache-Control", "no-store");
  co_return response;
}

Gateway::Answer Gateway::relay(http::Request& request, const Credential& credential, const http::Handler& api) {
  HANSA_CO_TRY(const Client client, decode_client(*request.headers.get(client_header)));
  HANSA_CO_RETURN_IF_ERROR(
      adopt_client(request, client, credential.trusted, client.certificate ? client_authority() : ""));
  http::Response response = co_await api(request);
  redirect_challenge(response, client);
  if (response.headers.get(distribution::blob_header))
    HANSA_CO_RETURN_IF_ERROR(add_grant(request, credential, response));
  co_return response;
}

Result<void> Gateway::add_grant(const http::Request& request, const Credential& credential,
                                http::Response& response) const {
  const http::Headers& decision = response.headers;
  HANSA_TRY(auto repository, oci::RepositoryName::parse(field_of(decision, distribution::blob_repository_header)));
  HANSA_TRY(const auto digest, oci::Digest::parse(field_of(decision, distribution::digest_header)));
  const std::uint64_t size = http::parse_decimal(field_of(decision, distribution::blob_size_header)).value_or(0);
  const auto expires = std::chrono::floor<std::chrono::seconds>(ports_.clock.wall() + grant_lifetime(size));
  Grant grant{.site = credential.site,
              .repository = std::move(repository),
              .digest = digest,
              .size = size,
              .expires = static_cast<std::uint64_t>(expires.time_since_epoch().count())};
  if (request.query.get("ticket").value_or("").empty()) {  // The API ignores the hints of a client with a ticket.
    HANSA_TRY(grant.registry, http::percent_decode(field_of(decision, distribution::blob_registry_header)));
    grant.via = field_of(request.headers, "Hansa-Via");
  }
  response.headers.add(std::string(grant_header), sign_grant(grant, options_.secret.current));
  return {};
}

Gateway::Answer Gateway::heartbeat(const http::Request& request, const Credential& credential) {
  const auto field = request.headers.get(report_header);
  if (!field) co_return http::Response{};
  HANSA_CO_TRY(Report report, decode_report(*field));
  report.site = credential.site;
  report.credential_id = credential.id;
  SiteView view = co_await ports_.roster.record(report);
  view.unchanged = fingerprint(view.nodes) == report.known_nodes;
  if (view.unchanged) view.nodes.clear();
  co_return api::json_response(encode(view));
}

Result<Grant> Gateway::grant_of(const http::Request& request, const Credential& credential, io::WallTime now) const {
  const auto verify_with = [&](const std::string& secret) {
    return verify_grant(field_of(request.headers, grant_header), secret, credential.site, now);
  };
  return options_.secret.verify(verify_with);
}

// The grant may have expired during a slow download. The answer says nothing about the blob.
Gateway::Answer Gateway::wrong_bytes(const http::Request& request, const Credential& credential) {
  HANSA_CO_TRY(const Grant grant, grant_of(request, credential, io::WallTime()));
  SuspectBlob suspect{.repository = grant.repository, .digest = grant.digest, .size = grant.size};
  co_await ports_.suspects.report(std::move(suspect), field_of(request.headers, sender_header));
  http::Response response;
  response.status = 202;
  response.headers.set("Cache-Control", "no-store");
  co_return response;
}

Gateway::Answer Gateway::granted_blob(const http::Request& request, const Credential& credential) {
  HANSA_CO_TRY(const Grant grant, grant_of(request, credential, ports_.clock.wall() - ports_.clock.max_skew()));
  registry::BlobPull pull;
  pull.check_only = request.method == http::Method::head;
  pull.offset = http::parse_decimal(request.query.get("offset").value_or("")).value_or(0);
  HANSA_CO_TRY(const auto content,
               co_await ports_.registry.get_blob(access_of(grant), grant.repository, grant.digest, pull));
  http::Response response;
  if (pull.check_only) {
    response.headers.add(std::string(distribution::blob_header),
                         std::string(content.reader ? distribution::blob_arriving : distribution::blob_stored));
    co_return response;
  }
  if (pull.offset > content.head.size) co_return make_error(ErrorCode::range, Subject::blob, "the offset is too large");
  response.body = distribution::body_of(content.reader, pull.offset, content.head.size - pull.offset);
  response.headers.add(std::string(sender_header), ports_.suspects.self());
  response.transfer.priority = http::Priority::peer;
  response.on_end = [this](const http::Request&, const http::Delivery& delivery) { sent_bytes_ += delivery.bytes; };
  co_return response;
}

}  // namespace hansa::cache
