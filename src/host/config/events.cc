#include "host/config/events.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <optional>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/crypto/digest.h"
#include "host/config/section.h"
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
  out.timeout = in.timeout("timeout", out.timeout);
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
  events::Producer out;
  if (auto source = in.text("source"); !source.empty()) out.source = std::move(source);
  if (auto prefix = in.text("typePrefix"); !prefix.empty()) out.type_prefix = std::move(prefix);
  if (!is_visible_ascii(out.source)) in.error("source", "must be a URI reference, such as registry.example.com/a");
  if (!is_dotted_name(out.type_prefix)) {
    in.error("typePrefix", "must have no spaces, no dot at either end and no two dots in a row");
  }
  return out;
}

}  // namespace

events::Settings read_events(const Reader& in, Problems& problems) {
  const Section section(in.find("extensions.events"), "extensions.events", problems);
  const std::vector<Section> sinks = section.objects("sinks");
  const std::optional<bool> enable = section.flag("enable");
  if (!enable && !sinks.empty()) section.warn("sinks", "have no effect without \"enable\": true");
  if (enable != true) return {};
  if (sinks.empty()) section.warn("sinks", "is empty, so no events are sent");
  if (sinks.size() > events::max_sinks) {
    section.error("sinks", "must have at most " + std::to_string(events::max_sinks) + " entries");
  }
  events::Settings out{.producer = read_producer(section), .sinks = {}};
  std::set<std::string> ids;
  for (const Section& sink : sinks) {
    std::string& id = out.sinks.emplace_back(read_sink(sink)).id;
    while (!ids.insert(id).second) id += '+';  // Two sinks may differ only in their headers or credentials.
  }
  return out;
}

std::string shared_event_settings(const events::Settings& settings) {
  std::set<std::string> ids;
  for (const events::SinkSettings& sink : settings.sinks) ids.insert(sink.id);
  std::string text = settings.producer.source + " " + settings.producer.type_prefix;
  for (const std::string& id : ids) text += " " + id;
  return text;
}

}  // namespace hansa::config
