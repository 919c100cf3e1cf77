#include "extensions/events/setup/config.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <ranges>
#include <set>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/crypto/digest.h"
#include "host/config/section.h"
#include "net/http/protocol/text.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key events_keys[] = {
    {"extensions.events", object, reloaded, "", "Send CloudEvents about changes"},
    {"extensions.events.enable", boolean, built, "false", "Record and deliver events"},
    {"extensions.events.source", text, built, "zotregistry.dev", "The source attribute of each event"},
    {"extensions.events.typePrefix", text, built, "zotregistry", "First part of each event type"},
    {"extensions.events.sinks", objects, built, "", "Receivers of the events; at most 16"},
    {"extensions.events.sinks.type", text, built, "", "http or nats"},
    {"extensions.events.sinks.address", text, built, "", "URL; nats accepts several, separated by commas"},
    {"extensions.events.sinks.channel", text, built, "", "NATS subject; for http, the optional attribute channel"},
    {"extensions.events.sinks.timeout", duration, built, "30s", "Time limit for one attempt"},
    {"extensions.events.sinks.proxy", text, built, "", "URL of a proxy, instead of HTTP_PROXY; http only"},
    {"extensions.events.sinks.headers", free, built, "", "Further request headers by name; http only"},
    {"extensions.events.sinks.credentials", object, built, "", "Login at the receiver"},
    {"extensions.events.sinks.credentials.username", text, built, "", "User name; takes precedence over token"},
    {"extensions.events.sinks.credentials.password", text, built, "", "Password"},
    {"extensions.events.sinks.credentials.file", text, built, "", "NATS credentials file, instead of the other logins"},
    {"extensions.events.sinks.credentials.token", text, built, "", "Bearer token, or NATS token"},
    {"extensions.events.sinks.tlsConfig", object, built, "", "TLS settings; all files are PEM"},
    {"extensions.events.sinks.tlsConfig.caCertFile", text, built, "", "Trusted certificate authorities"},
    {"extensions.events.sinks.tlsConfig.certFile", text, built, "", "Client certificate"},
    {"extensions.events.sinks.tlsConfig.keyFile", text, built, "", "Key of the client certificate"},
};
// clang-format on
}  // namespace rows

namespace {

constexpr std::size_t sink_id_digits = 16;
constexpr std::array<std::string_view, 9> reserved_event_headers = {
    "content-length", "content-type",   "transfer-encoding", "expect", "ce-id",
    "ce-source",      "ce-specversion", "ce-time",           "ce-type"};

bool is_visible_ascii(std::string_view text) {
  return std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

// Returns the part of `url` between one of the schemes and the path, or empty text if the URL is unusable.
std::string_view sink_authority(std::string_view url, std::initializer_list<std::string_view> schemes) {
  if (!is_visible_ascii(url) || url.contains('#')) return {};
  for (const std::string_view scheme : schemes) {
    if (url.starts_with(scheme)) return url.substr(0, url.find_first_of("/?", scheme.size())).substr(scheme.size());
  }
  return {};
}

void read_sink_headers(const Section& in, events::SinkSettings& out) {
  const Value* headers = in.find("headers");
  if (headers == nullptr) return;
  if (headers->kind != Value::Kind::map) in.error("headers", "must be an object of header names and values");
  const bool has_login = !out.username.empty() || !out.token.empty();
  for (const auto& [name, value] : headers->fields) {
    if (!value.scalar() || !http::is_valid_field(name, value.text)) {
      in.error("headers", "\"" + name + "\" must be a header name whose value is one line of text");
    } else if (std::ranges::find(reserved_event_headers, lower(name)) != reserved_event_headers.end()) {
      in.error("headers", "\"" + name + "\" is set by Hansa; remove it");
    } else if (has_login && lower(name) == "authorization") {
      in.error("headers", "\"" + name + "\" conflicts with credentials; remove one of them");
    } else {
      out.headers.emplace_back(name, value.text);
    }
  }
}

// No message quotes an address, because many contain a secret.
void read_http_sink(const Section& in, events::SinkSettings& out) {
  const std::string_view authority = sink_authority(out.address, {"http://", "https://"});
  if (authority.empty()) in.error("address", "must be an http or https URL without spaces and without a fragment");
  if (authority.contains('@')) in.error("address", "must not contain a user name; put the login in credentials");
  out.proxy = in.text("proxy");
  if (!out.proxy.empty() && sink_authority(out.proxy, {"http://", "https://", "socks5://", "socks5h://"}).empty()) {
    in.error("proxy", "must be an http, https or socks5 URL");
  }
  if (!http::is_valid_field("Ce-Channel", out.channel)) in.error("channel", "must be one line of text");
  if (!is_visible_ascii(out.token)) in.error("credentials.token", "must contain no spaces and no line breaks");
  if (!out.credentials_file.empty()) in.warn("credentials.file", "has no effect on an http sink");
  out.credentials_file.clear();
  read_sink_headers(in, out);
}

bool is_dotted_name(const std::string& name) {
  return is_visible_ascii(name) && !("." + name + ".").contains("..");
}

void read_nats_sink(const Section& in, events::SinkSettings& out) {
  std::erase(out.address, ' ');  // zot accepts spaces after the commas.
  const auto is_server = [](const auto part) {
    const std::string_view url(part);
    return !(url.contains("://") ? sink_authority(url, {"nats://", "tls://"}) : sink_authority(url, {""})).empty();
  };
  if (out.address.empty() || !std::ranges::all_of(std::views::split(out.address, ','), is_server)) {
    in.error("address", "must be a URL like nats://host:4222 or tls://host:4222, or several separated by commas");
  }
  const std::string subject = "." + out.channel + ".";
  if (!is_dotted_name(out.channel) || subject.contains(".*.") || subject.contains(".>.")) {
    in.error("channel", "must be a NATS subject without wildcards, such as registry.events");
  }
  for (const char* key : {"proxy", "headers"}) {
    if (in.find(key) != nullptr) in.warn(key, "has no effect on a nats sink");
  }
}

events::SinkSettings read_sink(const Section& in) {
  events::SinkSettings out;
  out.address = in.text("address");
  out.channel = in.text("channel");
  out.timeout = in.timeout("timeout");
  const Section login = in.object("credentials");
  out.username = login.text("username");
  out.password = login.text("password");
  out.token = login.text("token");
  out.credentials_file = login.text("file");
  if (out.username.empty() && !out.password.empty()) login.warn("password", "has no effect without username");
  const Section tls = in.object("tlsConfig");
  out.ca_file = tls.text("caCertFile");
  out.certificate_file = tls.text("certFile");
  out.key_file = tls.text("keyFile");
  if (out.certificate_file.empty() != out.key_file.empty()) {
    tls.error(out.key_file.empty() ? "keyFile" : "certFile", "is missing; set both certFile and keyFile, or neither");
  }
  const std::string type = in.text("type");
  if (type == "http") {
    read_http_sink(in, out);
  } else if (type == "nats") {
    out.type = events::SinkType::nats;
    read_nats_sink(in, out);
  } else {
    in.error("type", "must be http or nats, not \"" + type + "\"");
  }
  const std::string hash = crypto::sha256(type + "\n" + out.address + "\n" + out.channel);
  out.id = hex_encode(as_bytes(hash)).substr(0, sink_id_digits);
  return out;
}

events::Producer read_producer(const Section& in) {
  const events::Producer out{.source = in.text_or_default("source"), .type_prefix = in.text_or_default("typePrefix")};
  if (!is_visible_ascii(out.source)) in.error("source", "must be a URI reference, such as registry.example.com/a");
  if (!is_dotted_name(out.type_prefix)) {
    in.error("typePrefix", "must have no spaces, no dot at either end and no two dots in a row");
  }
  return out;
}

events::Settings read_events(const Section& in) {
  const Section section = in.object("extensions.events");
  const std::vector<Section> sinks = section.objects("sinks");
  if (!section.has("enable") && !sinks.empty()) section.warn("sinks", "have no effect without \"enable\": true");
  if (!section.flag("enable")) return {};
  if (sinks.empty()) section.warn("sinks", "is empty, so no events are sent");
  if (sinks.size() > events::max_sinks) {
    section.error("sinks", fmt::format("must have at most {} entries", events::max_sinks));
  }
  events::Settings out{.producer = read_producer(section), .sinks = {}};
  std::set<std::string> ids;
  for (const Section& sink : sinks) {
    std::string& id = out.sinks.emplace_back(read_sink(sink)).id;
    while (!ids.insert(id).second) id += '+';  // Two sinks may differ only in their headers or credentials.
  }
  return out;
}

void read_events_feature(const Section& file, Config& out) {
  out.extensions.set(read_events(file));
}

void check_events_feature(const ValidFile& file) {
  if (file.config.extensions.get<events::Settings>().sinks.empty()) return;
  for (const Section& sink : file.given.objects("extensions.events.sinks")) {
    const Section login = sink.object("credentials");
    if (sink.text("type") == "nats" && login.find("file") != nullptr) {
      login.warn_unused({"username", "token"}, "beside credentials.file; remove one of them");
    } else if (login.find("username") != nullptr) {
      login.warn_unused({"token"}, "beside credentials.username; remove one of them");
    }
    if (sink.text("address").starts_with("http://") && !sink.text("proxy").starts_with("https://")) {
      sink.warn_unused({"tlsConfig"}, "because address starts with http://; use https://, or remove this");
    }
  }
}

}  // namespace

constinit const Feature events_feature{rows::events_keys, read_events_feature, check_events_feature};

std::string shared_event_settings(const events::Settings& settings) {
  std::set<std::string> ids;
  for (const events::SinkSettings& sink : settings.sinks) ids.insert(sink.id);
  std::string text = settings.producer.source + " " + settings.producer.type_prefix;
  for (const std::string& id : ids) text += " " + id;
  return text;
}

}  // namespace hansa::config
