// The warnings that follow from the key table itself, and those about limits and extensions.
#include "host/config/interactions.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

#include "host/config/key_table.h"

namespace hansa::config {
namespace {

void warn_once(Problems& problems, const std::string& key, const std::string& what) {
  const auto is_about_key = [&key](const std::string& warning) { return warning.starts_with(key + ": "); };
  if (std::ranges::none_of(problems.warnings, is_about_key)) problems.warn(key, what);
}

// Turns the help of a key that is only accepted into a warning.
std::string accepted_warning(std::string_view help) {
  const std::string rest(help.substr(std::string_view("No effect").size()));
  return "has no effect" + (rest.starts_with(';') ? " (" + rest.substr(2) + ")" : rest) +
         "; remove it unless zot also uses this file";
}

bool is_disabled_section(const Value& section, const Schema& schema) {
  const auto key = schema.children.find("enable");
  if (key == schema.children.end()) return false;
  const Value* enable = section.find("enable");
  return (enable != nullptr ? std::string_view(enable->text) : key->second->key->fallback) == "false";
}

// Names the keys that Hansa only accepts, and those of a section whose `enable` is false.
void warn_about_idle_keys(const Value& object, const Schema& schema, const std::string& prefix, Problems& problems) {
  const bool disabled = is_disabled_section(object, schema);
  for (const auto& [name, value] : object.fields) {
    const Schema& child = *schema.children.at(lower(name));
    const Key& key = *child.key;
    const std::string path = prefix + name;
    if (disabled && name != "enable") {
      warn_once(problems, path, "has no effect while " + prefix + "enable is false; set that to true, or remove this");
    } else if (key.state == State::accepted) {
      const bool selects_cache_driver = path == "storage.dedupe" && object.find("cacheDriver") != nullptr;
      if (!selects_cache_driver) warn_once(problems, path, accepted_warning(key.help));
    } else if (key.type == Type::object || key.type == Type::feature) {
      warn_about_idle_keys(value, child, path + ".", problems);
    } else if (key.type == Type::map) {
      for (const auto& [entry, fields] : value.fields) {
        warn_about_idle_keys(fields, *child.children.at("*"), path + "." + entry + ".", problems);
      }
    } else if (key.type == Type::objects) {
      for (std::size_t i = 0; i < value.items.size(); ++i) {
        warn_about_idle_keys(value.items[i], child, path + "[" + std::to_string(i) + "].", problems);
      }
    }
  }
}

void warn_about_limits(const ValidFile& file) {
  const Section http = file.section("http");
  const Limits& limits = file.config.http.limits;
  const auto check_share = [&http](const std::string& total_key, std::uint64_t per_client, std::uint64_t total) {
    if (total == 0 || per_client <= total) return;
    http.object("limits").warn_unused({total_key + "PerClient"},
                                      "above http.limits." + total_key + "; lower it, or raise the total");
  };
  check_share("connections", limits.connections_per_client, limits.connections);
  check_share("uploads", limits.uploads_per_client, limits.uploads);
  check_share("uploadBytes", limits.upload_bytes_per_client, limits.upload_bytes);
  const std::int64_t all_methods = file.config.http.rate_limits.rate;
  for (const Section& method : http.object("ratelimit").objects("methods")) {
    if (all_methods == 0 || parse_integer(method.text("rate")).value_or(0) <= all_methods) continue;
    method.warn_unused({"rate"}, "above http.ratelimit.rate; lower it, or raise the rate of all methods");
  }
  const auto check_timeout = [&](const std::string& key, const std::string& other) {
    const io::Duration timeout = file.in.duration("http." + key);
    const io::Duration longer = file.in.duration("http." + other);
    if (timeout <= io::Duration::zero() || (longer > io::Duration::zero() && longer <= timeout)) return;
    http.warn_unused({key}, "because http." + other + " is longer and applies to both directions; set both alike");
  };
  check_timeout("readTimeout", "writeTimeout");
  check_timeout("writeTimeout", "readTimeout");
}

void warn_about_rules(const ValidFile& file) {
  const Section extensions = file.section("extensions");
  const policy::Settings& settings = file.config.policy;
  if (file.in.has("extensions.lint") && file.in.flag("extensions.lint.enable") &&
      settings.mandatory_annotations.empty()) {
    extensions.warn("lint", "has no effect without extensions.lint.mandatoryAnnotations; list them, or remove it");
  }
  if (!file.in.flag("extensions.policy.enable")) return;
  if (file.in.has("extensions.policy") && settings.rules.empty()) {
    extensions.warn("policy", "has no effect without extensions.policy.rules; add a rule, or remove it");
  }
  for (const Section& rule : extensions.object("policy").objects("rules")) {
    if (rule.find("immutableTags") == nullptr && rule.find("requireSignature") == nullptr &&
        rule.find("denySeverity") == nullptr) {
      file.problems.warn(rule.path(), "has no effect without immutableTags, requireSignature or denySeverity; add one");
    }
    if (rule.find("requireSignature") == nullptr) {
      rule.warn_unused({"trustedKeys"}, "while requireSignature is false; set that to true, or remove this");
    }
    if (!file.config.http.has_login()) {
      rule.warn_unused({"exemptUsers", "exemptGroups"}, "without a way to log in; configure one in http.auth");
    }
  }
}

void warn_about_mirrors(const ValidFile& file) {
  const std::vector<SyncRegistry>& registries = file.config.sync.registries;
  if (registries.empty()) return;
  const Section sync = file.section("extensions").object("sync");
  const auto has_helper = [](const SyncRegistry& registry) {
    return registry.connection.credential_helper != upstream::CredentialHelper::none;
  };
  if (std::ranges::all_of(registries, has_helper)) {
    sync.warn_unused({"credentialsFile"}, "because every registry has a credentialHelper; remove one of them");
  }
  const std::vector<Section> entries = sync.objects("registries");
  for (std::size_t i = 0; i < registries.size(); ++i) {
    const auto& [connection, behavior] = registries[i];
    if (connection.max_retries == 0) {
      entries[i].warn_unused({"retryDelay", "maxRetryDelay"}, "while maxRetries is 0; raise that, or remove this");
    }
    if (std::ranges::all_of(connection.urls, [](const std::string& url) { return url.starts_with("http://"); })) {
      entries[i].warn_unused({"certDir"}, "on urls that start with http://; use https://, or remove this");
    }
    if (behavior.poll_interval > io::Duration::zero()) continue;
    for (const Section& content : entries[i].objects("content")) {
      content.warn_unused({"tags", "platforms"},
                          "on pulls, but only on periodic sync and hansa sync; set pollInterval, or remove this");
    }
  }
}

void warn_about_sinks(const ValidFile& file) {
  if (file.config.events.sinks.empty()) return;
  for (const Section& sink : file.section("extensions").object("events").objects("sinks")) {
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

void warn_about_scans(const ValidFile& file) {
  const auto& scans = file.config.extensions.scan;
  if (!scans || !scans->database.is_local() || !scans->java_database.is_local()) return;
  const Section trivy = file.section("extensions").object("search").object("cve").object("trivy");
  trivy.warn_unused({"credentialsFile", "certDir"}, "because dbRepository and javaDBRepository are local; remove it");
}

}  // namespace

void warn_about_interactions(const ValidFile& file) {
  warn_about_idle_keys(file.given, key_schema(), "", file.problems);
  warn_about_addresses(file);
  warn_about_cluster(file);
  warn_about_logins(file);
  warn_about_stores(file);
  warn_about_limits(file);
  warn_about_rules(file);
  warn_about_mirrors(file);
  warn_about_sinks(file);
  warn_about_scans(file);
}

}  // namespace hansa::config
