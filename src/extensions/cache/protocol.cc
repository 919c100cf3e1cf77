#include "extensions/cache/protocol.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/crypto/base64.h"
#include "base/crypto/digest.h"
#include "base/crypto/mac.h"
#include "extensions/cache/join_url.h"
#include "net/cloud/json_fields.h"
#include "net/http/protocol/text.h"

namespace hansa::cache {
namespace {

using cloud::json_member;
using cloud::json_text;
using Json = nlohmann::json;

constexpr std::size_t max_short_text = 64;  // Of an address or a version, in bytes.

Error malformed(std::string_view what) {
  return make_error(ErrorCode::invalid, Subject::request, std::string(what) + " is malformed");
}

std::string to_field(const Json& json) {
  return crypto::base64url_encode(cloud::format_json(json));
}

Json from_field(std::string_view field) {
  return cloud::parse_json(crypto::base64url_decode(field).value_or(""));
}

std::uint64_t number_of(const Json& json, const char* name) {
  const Json& value = json_member(json, name);
  return value.is_number_unsigned() ? value.get<std::uint64_t>() : 0;
}

bool flag_of(const Json& json, const char* name) {
  const Json& value = json_member(json, name);
  return value.is_boolean() && value.get<bool>();
}

std::vector<std::string> texts_of(const Json& json, const char* name) {
  std::vector<std::string> texts;
  for (const Json& item : json_member(json, name)) {
    if (item.is_string()) texts.push_back(item.get<std::string>());
  }
  return texts;
}

// Such text is safe in a log, in a list and between quotes.
bool is_plain(std::string_view text) {
  return std::ranges::all_of(text, [](char c) {
    const char lower = http::lower(c);
    return http::is_digit(c) || (lower >= 'a' && lower <= 'z') || std::string_view(".:-_[]%+~").contains(c);
  });
}

std::string mac_of_grant(std::string_view payload, std::string_view secret) {
  return crypto::hmac_sha256_hex(secret, "cache grant\n" + std::string(payload));
}

Json json_of(const Report& report) {
  return {{"site", report.site},
          {"url", report.url},
          {"credential", report.credential_id},
          {"version", report.version},
          {"cache_bytes", report.cache_bytes},
          {"cache_limit", report.cache_limit},
          {"hits", report.hits},
          {"misses", report.misses}};
}

}  // namespace

std::string encode(const Client& client) {
  Json json = {
      {"address", client.address}, {"host", client.host}, {"tls", client.tls_version}, {"secure", client.secure}};
  if (const auto& certificate = client.certificate) {
    json["certificate"] = {{"cn", certificate->common_name}, {"subject", certificate->subject},
                           {"uris", certificate->uris},      {"dns", certificate->dns_names},
                           {"emails", certificate->emails},  {"authority", client.authority}};
  }
  return to_field(json);
}

Result<Client> decode_client(std::string_view field) {
  const Json json = from_field(field);
  Client client{.address = json_text(json, "address"),
                .host = json_text(json, "host"),
                .tls_version = json_text(json, "tls"),
                .secure = flag_of(json, "secure")};
  if (client.address.empty() || client.address.size() > max_short_text || !is_plain(client.address)) {
    return malformed("the description of the client");
  }
  if (!is_plain(client.host)) client.host.clear();  // The client has chosen it.
  if (const Json& names = json_member(json, "certificate"); names.is_object()) {
    client.certificate = ClientCertificate{.common_name = json_text(names, "cn"),
                                           .subject = json_text(names, "subject"),
                                           .uris = texts_of(names, "uris"),
                                           .dns_names = texts_of(names, "dns"),
                                           .emails = texts_of(names, "emails")};
    client.authority = json_text(names, "authority");
  }
  return client;
}

std::string authority_fingerprint(std::string_view content) {
  return hex_encode(as_bytes(crypto::sha256(content)));
}

std::string sign_grant(const Grant& grant, std::string_view secret) {
  const std::string payload = to_field({{"site", grant.site},
                                        {"repository", grant.repository.text()},
                                        {"digest", grant.digest.text()},
                                        {"size", grant.size},
                                        {"ns", grant.registry},
                                        {"via", grant.via},
                                        {"expires", grant.expires}});
  return payload + "." + mac_of_grant(payload, secret);
}

Result<Grant> decode_grant(std::string_view field) {
  const Json json = from_field(field.substr(0, field.find('.')));
  auto repository = oci::RepositoryName::parse(json_text(json, "repository"));
  const auto digest = oci::Digest::parse(json_text(json, "digest"));
  if (!repository || !digest) return malformed("the grant");
  return Grant{.site = json_text(json, "site"),
               .repository = *std::move(repository),
               .digest = *digest,
               .size = number_of(json, "size"),
               .registry = json_text(json, "ns"),
               .via = json_text(json, "via"),
               .expires = number_of(json, "expires")};
}

Result<Grant> verify_grant(std::string_view field, std::string_view secret, std::string_view site, io::WallTime now) {
  const auto refusal = [](const char* reason) {
    return make_error(ErrorCode::denied, Subject::blob, std::string("the grant ") + reason);
  };
  const std::size_t dot = field.find('.');
  if (dot == std::string_view::npos ||
      !crypto::equal_in_constant_time(field.substr(dot + 1), mac_of_grant(field.substr(0, dot), secret))) {
    return refusal("is missing or was not issued by this registry");
  }
  HANSA_TRY(Grant grant, decode_grant(field));
  if (grant.site != site) return refusal("belongs to another site");
  const auto seconds = std::chrono::floor<std::chrono::seconds>(now.time_since_epoch()).count();
  if (std::cmp_less_equal(grant.expires, seconds)) return refusal("has expired");
  return grant;
}

std::string encode(const Report& report) {
  Json json = json_of(report);
  json["leaving"] = report.leaving;
  return to_field(json);
}

Result<Report> decode_report(std::string_view field) {
  const Json json = from_field(field);
  Report report{.url = json_text(json, "url"),
                .version = json_text(json, "version"),
                .cache_bytes = number_of(json, "cache_bytes"),
                .cache_limit = number_of(json, "cache_limit"),
                .hits = number_of(json, "hits"),
                .misses = number_of(json, "misses"),
                .leaving = flag_of(json, "leaving"),
                .site = json_text(json, "site"),
                .credential_id = json_text(json, "credential")};
  const auto server = parse_server(report.url);
  if (!server || server->url() != report.url || report.version.size() > max_short_text || !is_plain(report.version)) {
    return malformed("the report of the cache node");
  }
  return report;
}

std::string reports_json(const std::vector<Report>& reports) {
  Json list = Json::array();
  for (const Report& report : reports) list.push_back(json_of(report));
  return cloud::format_json(list);
}

std::string encode(const SiteView& view) {
  return cloud::format_json(
      {{"site", view.site}, {"nodes", view.nodes}, {"complete", view.complete}, {"stores", view.stores}});
}

Result<SiteView> decode_site_view(std::string_view text) {
  const Json json = cloud::parse_json(text);
  SiteView view{.site = json_text(json, "site"),
                .nodes = texts_of(json, "nodes"),
                .complete = flag_of(json, "complete"),
                .stores = texts_of(json, "stores")};
  if (view.site.empty() || view.nodes.size() > max_site_nodes) return malformed("the response to a heartbeat");
  return view;
}

}  // namespace hansa::cache
