#include "host/config/config.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/assert.h"
#include "host/config/check.h"
#include "host/config/feature.h"
#include "host/config/section.h"
#include "host/config/units.h"

namespace hansa::config {
namespace {

// Reads a timeout for which, as in zot, zero and negative values mean no limit.
io::Duration read_timeout(const Section& in, std::string_view key) {
  constexpr io::Duration no_limit = std::chrono::hours(24 * 365);
  const io::Duration timeout = in.duration(key);
  return timeout <= io::Duration::zero() ? no_limit : std::min(timeout, no_limit);
}

std::optional<http::TlsFiles> read_tls(const Section& in) {
  if (!in.has("http.tls")) return std::nullopt;
  http::TlsFiles tls{
      .certificate = in.text("http.tls.cert"), .key = in.text("http.tls.key"), .client_ca = in.text("http.tls.cacert")};
  if (tls.certificate.empty()) in.error("http.tls.cert", "is missing; TLS needs both cert and key");
  if (tls.key.empty()) in.error("http.tls.key", "is missing; TLS needs both cert and key");
  return tls;
}

void read_port(const Section& in, Http& http) {
  const std::string text = in.text("http.port");
  const auto number = text.empty() ? std::optional<std::int64_t>(0) : parse_integer(text);
  if (!number || *number < 0 || *number > 65535) {
    in.error("http.port", "must be a number from 0 to 65535, not \"" + text + "\"");
    return;
  }
  http.port = static_cast<std::uint16_t>(*number);
}

// Returns whether `path` is empty or like "/a/b", and needs no escaping in a URL or in HTML.
bool is_plain_prefix(const std::string& path) {
  const auto is_plain = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("/-._~").contains(c);
  };
  const std::string closed = path + "/";
  return std::ranges::all_of(path, is_plain) && !closed.contains("//") && !closed.contains("/./") &&
         !closed.contains("/../");
}

// Returns the URL without a final slash.
std::string read_external_url(const Section& in) {
  const std::string given = in.text("http.externalUrl");
  if (given.empty()) return {};
  const std::string url = given.substr(0, given.find_last_not_of('/') + 1);
  const std::size_t host = url.starts_with("https://") ? 8 : url.starts_with("http://") ? 7 : 0;
  const std::string origin = url.substr(0, url.find('/', host));
  const std::string path = url.substr(origin.size());
  if (host == 0 || origin.size() <= host || origin.find_first_of("\"\\ ,@?#") != std::string::npos ||
      !is_plain_prefix(path)) {
    in.error(
        "http.externalUrl",
        "must be http(s)://host[:port][/path], with only letters, digits and -._~ in the path, not \"" + given + "\"");
    return {};
  }
  // The server could not tell whether a proxy has removed such a prefix.
  for (const std::string own : {"/v2", "/cluster", "/livez", "/readyz", "/startupz"}) {
    if (!(path + "/").starts_with(own + "/")) continue;
    in.error("http.externalUrl", "must not have a path that starts with " + own +
                                     ", which Hansa serves itself; remove it or choose another path");
    return {};
  }
  return url;
}

Http read_http(const Section& in) {
  Http out;
  out.address = in.text("http.address");
  // As in zot, an explicitly empty address means all addresses.
  if (out.address.empty()) out.address = in.has("http.address") ? "0.0.0.0" : Http{}.address;
  // zot concatenates address and port, so its configurations write IPv6 addresses in brackets.
  if (out.address.starts_with('[') && out.address.ends_with(']')) {
    out.address = out.address.substr(1, out.address.size() - 2);
  }
  read_port(in, out);
  out.allow_origin = in.text("http.allowOrigin");
  out.external_url = read_external_url(in);
  out.realm = in.text_or_default("http.realm");
  out.transfer_timeout = std::max(read_timeout(in, "http.readTimeout"), read_timeout(in, "http.writeTimeout"));
  out.shutdown_timeout = read_timeout(in, "http.shutdownTimeout");
  for (const auto& name : in.texts("http.compat")) {
    if (name != "docker2s2") in.error("http.compat", "\"" + name + "\" is unknown; the only value is docker2s2");
  }
  out.tls = read_tls(in);
  out.limits = read_limits(in);
  out.rate_limits = read_rate_limits(in);
  out.auth = read_auth(in, out);
  check_session_driver(in);
  out.policy = read_policy(in);
  return out;
}

// Runs after the features have added their ways to log in.
void check_access_control(const Section& in, const Http& out) {
  if (out.policy && !out.has_login() && !out.policy->only_anonymous()) {
    in.error("http.accessControl",
             "names users, but there is no way to log in; set http.auth.htpasswd.path, or use anonymousPolicy alone");
  }
  const bool mixed =
      out.auth.has_passwords() && out.policy && out.policy->admits_anonymous() && !out.policy->only_anonymous();
  if (mixed && out.external_url.empty()) {
    in.warn("http.externalUrl",
            "is missing; without it docker requires a login even for anonymously readable images; set it to the "
            "URL that clients use");
  }
}

ClusterDefaults cluster_defaults(const Config& config) {
  const Http& http = config.http;
  return {.address = http.address,
          .port = http.port,
          .tls = http.tls.has_value(),
          .bucket = config.storage.bucket.has_value()};
}

LogLevel read_level(const Section& in) {
  const std::string level = lower(in.text("log.level"));
  if (level == "debug" || level == "trace") return LogLevel::debug;
  if (level == "info" || level.empty()) return LogLevel::info;
  if (level == "warn" || level == "warning") return LogLevel::warn;
  if (level == "error" || level == "fatal" || level == "panic") return LogLevel::error;
  in.error("log.level", "must be debug, info, warn or error, not \"" + level + "\"");
  return LogLevel::info;
}

void read_metrics_and_scrub(const Section& in, Config& out) {
  if (in.enabled("extensions.metrics")) {
    const std::string path = in.text("extensions.metrics.prometheus.path");
    const bool clean = path.starts_with('/') && std::filesystem::path(path).lexically_normal().string() == path;
    if (!clean || path == "/" || path == "/v2" || path.starts_with("/v2/") || path.ends_with('/')) {
      in.error("extensions.metrics.prometheus.path",
               "must be a plain path like /metrics, neither / nor below /v2, not \"" + path + "\"");
    }
    out.metrics_path = path;
    const auto& policy = out.http.policy;
    if (policy && !policy->has_metrics_readers()) {
      in.warn("extensions.metrics",
              "no user may read the metrics; list the readers in http.accessControl.metrics.users");
    }
  }
  if (!in.has("extensions.scrub")) return;
  const io::Duration interval = in.duration("extensions.scrub.interval");
  if (!in.flag("extensions.scrub.enable")) {
    out.scrub_interval = std::nullopt;
  } else if (interval == io::Duration::zero()) {
    out.scrub_interval = std::chrono::hours(24);  // As in zot, zero selects the key's default.
  } else if (interval < min_scrub_interval) {
    in.warn("extensions.scrub.interval", "is raised to " + format_duration(min_scrub_interval));
    out.scrub_interval = min_scrub_interval;
  } else {
    out.scrub_interval = interval;
  }
}

// Returns storage.rootDirectory as an absolute path.
std::string read_root(const Section& in) {
  std::string root = in.text("storage.rootDirectory");
  // A cache needs no particular directory. The name differs from that of a registry on the local disk.
  if (root.empty() && (in.has("storage.storageDriver") || in.text("role") == "cache")) {
    if (const auto state = default_state_directory()) root = *state + "-cache";
  }
  if (root.empty()) in.error("storage.rootDirectory", "is missing; set it to the data directory");
  return absolute_directory(root);
}

std::string lines(const std::string& file, const std::vector<std::string>& list) {
  std::string out;
  for (const auto& line : list) out += (out.empty() ? "" : "\n") + file + ": " + line;
  return out;
}

}  // namespace

Result<Config> parse(const std::string& file, std::string_view text, const ReferenceSources& sources) {
  HANSA_TRY(Value tree, parse_file(file, text));
  Problems problems;
  const std::vector<Reference> references = expand_references(tree, sources, problems);
  // Checking a value that was not expanded would only add misleading errors.
  if (!problems.errors.empty()) return make_error(ErrorCode::invalid, Subject::config, lines(file, problems.errors));
  const Value checked = check(tree, key_schema(), problems);
  const Section in(checked, problems);
  Config out;
  out.file = file;
  for (const Reference& reference : references) {
    if (!reference.file.empty()) out.referenced_files.push_back(reference.file);
  }
  if (in.text("distSpecVersion") != spec_version) {
    problems.warn("distSpecVersion",
                  "is \"" + in.text("distSpecVersion") + "\", but " + std::string(spec_version) + " is served");
  }
  out.cache_node = in.text("role") == "cache";
  out.storage = read_storage(in);
  out.storage.root = read_root(in);
  out.http = read_http(in);
  out.cluster = read_cluster(in, cluster_defaults(out));
  if (out.cluster.etcd && out.storage.dynamodb && in.has("storage.cacheDriver.logTablename")) {
    problems.error("storage.cacheDriver.logTablename", "conflicts with cluster.metadata.etcd; remove one of them");
  } else if (out.cluster.etcd && out.storage.dynamodb) {
    problems.warn("storage.cacheDriver", "is only read to import zot's data, because cluster.metadata.etcd is set");
  }
  out.log_level = read_level(in);
  out.log_output = in.text("log.output");
  out.audit_output = in.text("log.audit");
  read_metrics_and_scrub(in, out);
  for (const Feature* feature : features()) feature->read(in, out);
  check_access_control(in, out.http);
  const Value given = without_defaults(checked, "");
  out.key_values = key_values_of(given);
  if (problems.errors.empty()) warn_about_interactions({.config = out, .in = in, .given = {given, problems}});
  hide_referenced_values(references, problems);
  if (!problems.errors.empty()) return make_error(ErrorCode::invalid, Subject::config, lines(file, problems.errors));
  out.warnings = problems.warnings;
  return out;
}

Result<Config> load(const std::string& file) {
  std::error_code error;
  const auto status = std::filesystem::status(file, error);
  if (!std::filesystem::exists(status)) {
    return make_error(ErrorCode::not_found, Subject::config, file + ": no such configuration file");
  }
  if (std::filesystem::is_directory(status)) {
    return make_error(ErrorCode::invalid, Subject::config, file + ": is a directory, not a configuration file");
  }
  std::ifstream stream(file, std::ios::binary);
  std::string text(max_config_file + 1, '\0');
  stream.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (!stream.is_open() || stream.bad()) {
    return make_error(ErrorCode::io, Subject::config, file + ": cannot be read; check its permissions");
  }
  text.resize(static_cast<std::size_t>(stream.gcount()));
  return parse(file, text, system_reference_sources());
}

Config built_in(const std::string& state) {
  std::string extensions = R"("metrics": {})";
  for (const std::string name : {"search", "ui"}) {
    if (key_schema().children.at("extensions")->children.contains(name)) extensions += ", \"" + name + "\": {}";
  }
  auto out =
      parse("", R"({"storage": {"rootDirectory": "/"}, "http": {"port": 5000}, "extensions": {)" + extensions + "}}");
  HANSA_ASSERT(out.has_value(), "the built-in configuration is invalid");
  out->storage.root = state;
  return *std::move(out);
}

Result<std::string> default_state_directory() {
  const char* state = std::getenv("XDG_STATE_HOME");
  if (state != nullptr && state[0] == '/') return std::string(state) + "/hansa";
  const char* home = std::getenv("HOME");
  if (home != nullptr && home[0] == '/') return std::string(home) + "/.local/state/hansa";
  return make_error(ErrorCode::invalid, Subject::config,
                    "cannot choose a data directory because neither XDG_STATE_HOME nor HOME is set; set "
                    "storage.rootDirectory in a configuration file and run hansa serve CONFIG");
}

}  // namespace hansa::config
