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
#include "base/strings.h"
#include "net/http/protocol/text.h"

namespace hansa::config {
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

void read_sink_headers(const Setting& key, events::SinkSettings& out) {
  const Value* headers = key.value();
  if (headers == nullptr) return;
  if (headers->kind != Value::Kind::map) key.error("must be an object of header names and values");
  const bool has_login = !out.username.empty() || !out.token.empty();
  for (const auto& [name, value] : headers->fields) {
    if (!value.scalar() || !http::is_valid_field(name, value.text)) {
      key.error("\"" + name + "\" must be a header name whose value is one line of text");
    } else if (std::ranges::find(reserved_event_headers, lower(name)) != reserved_event_headers.end()) {
      key.error("\"" + name + "\" is set by Hansa; remove it");
    } else if (has_login && lower(name) == "authorization") {
      key.error("\"" + name + "\" conflicts with credentials; remove one of them");
    } else if (!out.signing_secret.empty() && lower(name) == "x-signature") {
      key.error("\"" + name + "\" conflicts with signingSecret; remove one of them");
    } else {
      out.headers.emplace_back(name, value.text);
    }
  }
}

bool is_dotted_name(const std::string& name) {
  return is_visible_ascii(name) && !("." + name + ".").contains("..");
}

// No message quotes an address, because many contain a secret.
void check_http_sink(const Setting& address, const Setting& channel, const Setting& proxy) {
  const std::string authority(sink_authority(address.text(), {"http://", "https://"}));
  if (authority.empty()) address.error("must be an http or https URL without spaces and without a fragment");
  if (authority.contains('@')) address.error("must not contain a user name; put the login in credentials");
  if (proxy.filled() && sink_authority(proxy.text(), {"http://", "https://", "socks5://", "socks5h://"}).empty()) {
    proxy.error("must be an http, https or socks5 URL");
  }
  if (!http::is_valid_field("Ce-Channel", channel.text())) channel.error("must be one line of text");
}

void read_nats_sink(const Setting& address, const Setting& channel, events::SinkSettings& out) {
  std::erase(out.address, ' ');  // zot accepts spaces after the commas.
  const auto is_server = [](const auto part) {
    const std::string_view url(part);
    return !(url.contains("://") ? sink_authority(url, {"nats://", "tls://"}) : sink_authority(url, {""})).empty();
  };
  if (out.address.empty() || !std::ranges::all_of(std::views::split(out.address, ','), is_server)) {
    address.error("must be a URL like nats://host:4222 or tls://host:4222, or several separated by commas");
  }
  const std::string subject = "." + out.channel + ".";
  if (!is_dotted_name(out.channel) || subject.contains(".*.") || subject.contains(".>.")) {
    channel.error("must be a NATS subject without wildcards, such as registry.events");
  }
}

void read_sink_login(const Keys& in, events::SinkSettings& out) {
  const Setting username = in.bind(out.username, "username", "", "User name; takes precedence over token");
  in.bind(out.password, "password", "", "Password").unused_if(!username.filled(), "without username");
  const Setting file = in.bind(out.credentials_file, "file", "", "NATS credentials file, instead of the other logins");
  const Setting token = in.bind(out.token, "token", "", "Bearer token, or NATS token");
  if (out.type == events::SinkType::http) {
    if (!is_visible_ascii(out.token)) token.error("must contain no spaces and no line breaks");
    if (file.filled()) file.warn("has no effect on an http sink");
    out.credentials_file.clear();
  }
  const bool uses_file = !out.credentials_file.empty();
  for (const Setting& key : {username, token}) key.unused_if(uses_file, "beside credentials.file; remove one of them");
  token.unused_if(!uses_file && username.filled(), "beside credentials.username; remove one of them");
}

void read_sink_tls(const Keys& in, events::SinkSettings& out) {
  in.bind(out.ca_file, "caCertFile", "", "Trusted certificate authorities");
  const Setting certificate = in.bind(out.certificate_file, "certFile", "", "Client certificate");
  const Setting key = in.bind(out.key_file, "keyFile", "", "Key of the client certificate");
  require_both_or_neither(certificate, key, "set both certFile and keyFile, or neither");
  in.unused_if(out.address.starts_with("http://") && !out.proxy.starts_with("https://"),
               "because address starts with http://; use https://, or remove this");
}

void read_sink_filter(const Keys& in, events::EventFilter& out) {
  const Setting repositories =
      in.bind(out.repositories, "repositories", "",
              "Glob patterns of the repositories to report; default: all (not in zot)", to_patterns<oci::Glob>,
              Type::texts)
          .error_if(out.repositories.size() > events::max_sink_patterns,
                    fmt::format("must have at most {} patterns; use wildcards", events::max_sink_patterns));
  const Setting types = in.bind(out.types, "eventTypes", "",
                                "Types to send, without typePrefix, such as image.updated; default: all (not in zot)");
  const std::vector<std::string> known(events::event_types.begin(), events::event_types.end());
  for (const std::string& type : out.types) {
    if (std::ranges::find(known, type) != known.end()) continue;
    types.error(fmt::format("\"{}\" is not a type of event; write one of {}, without typePrefix", type,
                            strings::join(known, ", ")));
  }
  // A template that yields no entries must not send the events of all teams.
  for (const Setting& key : {repositories, types}) {
    key.error_if(key.present() && key.texts().empty(), "is empty; add an entry, or remove the key to select all");
  }
}

events::SinkSettings read_sink(const Keys& in) {
  events::SinkSettings out;
  std::string type;
  in.bind(type, "type", "", "http or nats")
      .error_if(type != "http" && type != "nats", "must be http or nats, not \"" + type + "\"");
  if (type == "nats") out.type = events::SinkType::nats;
  const Setting address = in.bind(out.address, "address", "", "URL; nats accepts several, separated by commas");
  const Setting channel = in.bind(out.channel, "channel", "", "NATS subject; for http, the optional attribute channel");
  in.bind_timeout(out.timeout, "timeout", "30s", "Time limit for one attempt");
  const Setting proxy = in.bind(out.proxy, "proxy", "", "URL of a proxy, instead of HTTP_PROXY; http only");
  const Setting headers = in.declare(Type::free, "headers", "", "Further request headers by name; http only");
  const Setting secret =
      in.bind(out.signing_secret, "signingSecret", "",
              "Key of the HMAC-SHA256 of the body in the header X-Signature; http only (not in zot)");
  secret.error_if(secret.present() && !secret.filled(), "is empty; set the receiver's secret, or remove the key");
  read_sink_filter(in, out.filter);
  read_sink_login(in.section("credentials", "Login at the receiver"), out);
  read_sink_tls(in.section("tlsConfig", "TLS settings; all files are PEM"), out);
  if (type == "http") {
    check_http_sink(address, channel, proxy);
    read_sink_headers(headers, out);
  } else if (type == "nats") {
    read_nats_sink(address, channel, out);
    for (const Setting& key : {proxy, headers, secret}) key.warn_if(key.present(), "has no effect on a nats sink");
    out.proxy.clear();
  }
  const std::string hash = crypto::sha256(type + "\n" + out.address + "\n" + out.channel + out.filter.text());
  out.id = hex_encode(as_bytes(hash)).substr(0, sink_id_digits);
  return out;
}

void read_events_feature(const Keys& file, Config& config) {
  const Keys section = file.at("extensions").section("events", "Send CloudEvents about changes", State::reloaded);
  bool enabled = false;
  const Setting enable = section.bind(enabled, "enable", "false", "Record and deliver events");
  const Keys in = section.when(enabled);
  events::Settings out;
  in.bind(out.producer.source, "source", "zotregistry.dev", "The source attribute of each event", text_or_default)
      .error_if(!is_visible_ascii(out.producer.source), "must be a URI reference, such as registry.example.com/a");
  in.bind(out.producer.type_prefix, "typePrefix", "zotregistry", "First part of each event type", text_or_default)
      .error_if(!is_dotted_name(out.producer.type_prefix),
                "must have no spaces, no dot at either end and no two dots in a row");
  const Keys sinks = section.list("sinks", "Receivers of the events; at most 16");
  if (!enable.present() && sinks.size() > 0) sinks.warn("have no effect without \"enable\": true");
  std::set<std::string> ids;
  for (const Keys& sink : sinks.when(enabled).entries()) {
    std::string& id = out.sinks.emplace_back(read_sink(sink)).id;
    while (!ids.insert(id).second) id += '+';  // Two sinks may differ only in their headers or credentials.
  }
  if (enabled && out.sinks.empty()) sinks.warn("is empty, so no events are sent");
  if (out.sinks.size() > events::max_sinks) sinks.error(fmt::format("must have at most {} entries", events::max_sinks));
  config.extensions.set(std::move(out));
}

}  // namespace

constinit const Feature events_feature{read_events_feature};

std::string shared_event_settings(const events::Settings& settings) {
  std::set<std::string> ids;
  for (const events::SinkSettings& sink : settings.sinks) ids.insert(sink.id);
  std::string text = settings.producer.source + " " + settings.producer.type_prefix;
  for (const std::string& id : ids) text += " " + id;
  return text;
}

}  // namespace hansa::config
