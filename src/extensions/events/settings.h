// The settings of `extensions.events`. setup/config.cc reads and checks them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/io/clock.h"
#include "extensions/events/filter.h"

namespace hansa::events {

inline constexpr std::size_t max_sinks = 16;

enum class SinkType : std::uint8_t { http, nats };

struct SinkSettings {
  // Names the sink's progress in the metadata store. It depends only on the type, the address, the channel and the
  // filter, so it survives a change of the credentials or of the order of the sinks.
  std::string id;
  SinkType type = SinkType::http;
  std::string address;  // A URL, which may contain a secret. NATS accepts several, separated by commas.
  std::string channel;  // The NATS subject, or the CloudEvents attribute `channel` of an HTTP request.
  EventFilter filter;
  io::Duration timeout = std::chrono::seconds(30);           // For one attempt.
  std::string proxy;                                         // HTTP only. If it is empty, the environment decides.
  std::vector<std::pair<std::string, std::string>> headers;  // HTTP only.
  std::string username;
  std::string password;
  std::string token;             // Used if there is no user name.
  std::string credentials_file;  // NATS only. Takes precedence over the user name.
  std::string signing_secret;    // HTTP only. If it is empty, the requests have no signature.
  std::string ca_file;           // PEM, like the next two.
  std::string certificate_file;
  std::string key_file;
  bool operator==(const SinkSettings&) const = default;
};

// How the events of this registry are named.
struct Producer {
  std::string source = "zotregistry.dev";
  std::string type_prefix = "zotregistry";
  bool operator==(const Producer&) const = default;
};

struct Settings {
  Producer producer;
  std::vector<SinkSettings> sinks;  // Empty if events are off.
  bool operator==(const Settings&) const = default;
};

}  // namespace hansa::events
