#include "extensions/cache/protocol.h"

#include <algorithm>
#include <utility>

#include "base/bytes.h"
#include "base/crypto/base64.h"
#include "base/crypto/digest.h"
#include "base/crypto/mac.h"
#include "base/io/problems.h"
#include "base/json_fields.h"
#include "extensions/cache/join_url.h"
#include "net/http/protocol/text.h"

namespace hansa::cache {

void for_fields(Is<Client> auto& client, auto field) {
  field("address", client.address);
  field("host", client.host);
  field("tls", client.tls_version);
  field("secure", client.secure);
  field("uses_node_url", client.uses_node_url);
  field.sparse("proxied", client.proxied);
}

void for_fields(Is<Grant> auto& grant, auto field) {
  field("site", grant.site);
  field.required("repository", grant.repository);
  field.required("digest", grant.digest);
  field("size", grant.size);
  field("ns", grant.registry);
  field("via", grant.via);
  field("expires", grant.expires);
}

void for_fields(Is<ChainCall> auto& call, auto field) {
  field.required("from", call.from);
  field.required("request", call.request);
}

// Lists of reports omit the fields "process", "leaving" and "known_nodes".
void for_fields(Is<Report> auto& report, auto field) {
  field("site", report.site);
  field("url", report.url);
  field("credential", report.credential_id);
  field("version", report.version);
  field("cache_bytes", report.cache_bytes);
  field("cache_limit", report.cache_limit);
  field("hits", report.hits);
  field("misses", report.misses);
  field("store_bytes", report.store_bytes);
  field("peer_bytes", report.peer_bytes);
  field("unstored_size", report.unstored_size);
  field.sparse("problems", report.problems);
  field.sparse("avoided", report.avoided);
  field.sparse("silent_seconds", report.silent_seconds);
}

void for_fields(Is<SiteView> auto& view, auto field) {
  field("site", view.site);
  field("nodes", view.nodes);
  field("complete", view.complete);
  field("stores", view.stores);
  field.sparse("unchanged", view.unchanged);
  field.sparse("url_taken", view.url_taken);
}

namespace {

constexpr std::size_t max_short_text = 64;  // Of an address or a version, in bytes.

Error malformed(std::string_view what) {
  return make_error(ErrorCode::invalid, Subject::request, std::string(what) + " is malformed");
}

std::string to_field(const Json& json) {
  return crypto::base64url_encode(format_json(json));
}

Json from_field(std::string_view field) {
  return parse_json(crypto::base64url_decode(field).value_or(""));
}

// Such text is safe in a log, in a list and between quotes.
bool is_plain(std::string_view text) {
  return std::ranges::all_of(text, [](char c) {
    const char lower = http::lower(c);
    return http::is_digit(c) || (lower >= 'a' && lower <= 'z') || std::string_view(".:-_[]%+~").contains(c);
  });
}

bool is_node_url(const std::string& url) {
  const auto server = parse_server(url);
  return server && server->url() == url;
}

// The status prints these texts, and anyone with the credential of a site can send them.
std::map<std::string, std::string> showable_problems(const std::map<std::string, std::string>& reported) {
  std::map<std::string, std::string> shown;
  for (const auto& [name, text] : reported) {
    if (shown.size() == max_reported_problems) break;
    if (std::ranges::count(problems::all_types, name, &problems::Type::name) == 0) continue;
    std::string& copy = shown[name] = text.substr(0, max_reported_problem_bytes);
    std::ranges::replace_if(copy, [](char c) { return c < ' ' || c > '~'; }, '?');
  }
  return shown;
}

io::Avoidances showable_avoidances(const io::Avoidances& reported) {
  io::Avoidances shown;
  for (const auto& [url, causes] : reported) {
    if (shown.size() == io::max_reported_avoidances || !is_node_url(url)) continue;
    for (const io::PeerCauseKind& kind : io::peer_cause_kinds()) {
      if (std::ranges::count(causes, kind.name) > 0) shown[url].emplace_back(kind.name);
    }
  }
  return shown;
}

std::string mac_of_grant(std::string_view payload, std::string_view secret) {
  return crypto::hmac_sha256_hex(secret, "cache grant\n" + std::string(payload));
}

}  // namespace

std::string encode(const Client& client) {
  Json json = json_of(client);
  if (const auto& certificate = client.certificate) {
    json["certificate"] = {{"cn", certificate->common_name}, {"subject", certificate->subject},
                           {"uris", certificate->uris},      {"dns", certificate->dns_names},
                           {"emails", certificate->emails},  {"authority", client.authority}};
  }
  return to_field(json);
}

Result<Client> decode_client(std::string_view field) {
  const Json json = from_field(field);
  Client client;
  if (!read_fields(json, client, Strictness::lenient) || client.address.empty() ||
      client.address.size() > max_short_text || !is_plain(client.address)) {
    return malformed("the description of the client");
  }
  if (!is_plain(client.host)) client.host.clear();  // The client has chosen it.
  if (const Json& names = json_member(json, "certificate"); names.is_object()) {
    client.certificate = ClientCertificate{.common_name = json_text(names, "cn"),
                                           .subject = json_text(names, "subject"),
                                           .uris = json_strings(names, "uris"),
                                           .dns_names = json_strings(names, "dns"),
                                           .emails = json_strings(names, "emails")};
    client.authority = json_text(names, "authority");
  }
  return client;
}

std::string authority_fingerprint(std::string_view content) {
  return crypto::sha256_hex(content);
}

std::string sign_grant(const Grant& grant, std::string_view secret) {
  const std::string payload = to_field(json_of(grant));
  return payload + "." + mac_of_grant(payload, secret);
}

Result<Grant> decode_grant(std::string_view field) {
  Grant grant;
  if (!read_fields(from_field(field.substr(0, field.find('.'))), grant, Strictness::lenient))
    return malformed("the grant");
  return grant;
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

std::string encode(const ChainCall& call) {
  return to_field(json_of(call));
}

std::string encode(const chain::Reply& reply) {
  return to_field(json_of(reply));
}

Result<ChainCall> decode_chain_call(std::string_view field) {
  ChainCall call;
  if (!read_fields(from_field(field), call, Strictness::typed)) return malformed("the request of the cache node");
  if (!is_node_url(call.from)) return malformed("the URL of the cache node");
  return call;
}

Result<chain::Reply> decode_chain_reply(std::string_view field) {
  chain::Reply reply;
  if (!read_fields(from_field(field), reply, Strictness::typed)) return malformed("the reply of the cache node");
  return reply;
}

std::string encode(const Report& report) {
  Json json = json_of(report);
  json["process"] = report.process_id;
  json["leaving"] = report.leaving;
  json["known_nodes"] = report.known_nodes;
  return to_field(json);
}

Result<Report> decode_report(std::string_view field) {
  const Json json = from_field(field);
  Report report;
  if (!read_fields(json, report, Strictness::lenient)) return malformed("the report of the cache node");
  report.problems = showable_problems(report.problems);
  report.process_id = json_text(json, "process").substr(0, max_short_text);
  report.leaving = json_flag(json, "leaving");
  report.known_nodes = json_text(json, "known_nodes").substr(0, max_short_text);
  report.avoided = showable_avoidances(report.avoided);
  report.silent_seconds = 0;
  if (!is_node_url(report.url) || report.version.size() > max_short_text || !is_plain(report.version)) {
    return malformed("the report of the cache node");
  }
  return report;
}

std::string reports_json(const std::vector<Report>& reports) {
  return encode_fields(reports);
}

Result<std::vector<Report>> decode_reports(std::string_view text) {
  const Json json = parse_json(text);
  if (!json.is_array()) return malformed("the list of cache nodes");
  std::vector<Report> reports;
  read_json(json, reports, Strictness::lenient);
  return reports;
}

std::string fingerprint(const std::vector<std::string>& nodes) {
  constexpr std::size_t hex_digits = 16;
  return crypto::sha256_hex(encode_fields(nodes)).substr(0, hex_digits);
}

std::string encode(const SiteView& view) {
  return encode_fields(view);
}

Result<SiteView> decode_site_view(std::string_view text) {
  SiteView view = decode_fields<SiteView>(text, Strictness::lenient).value_or(SiteView{});
  if (view.site.empty() || view.nodes.size() > max_site_nodes) return malformed("the response to a heartbeat");
  return view;
}

}  // namespace hansa::cache
