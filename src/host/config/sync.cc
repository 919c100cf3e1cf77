#include "host/config/sync.h"

#include <cmath>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <utility>

#include "extensions/mirror/content_rules.h"
#include "host/config/allowed_hosts.h"
#include "host/config/section.h"
#include "host/config/units.h"
#include "net/upstream/remote/remote_client.h"

namespace hansa::config {
namespace {

upstream::OAuth2Settings read_oauth2(const Section& in) {
  return {.token_url = in.text("tokenURL"),
          .assertion_file = in.text("assertionFile"),
          .signing_file = in.text("signingFile"),
          .grant_type = in.optional_text("grantType").value_or(std::string(upstream::grant_type::client_credentials)),
          .client_id = in.text("clientID"),
          .client_secret_file = in.text("clientSecretFile"),
          .scopes = in.texts("scopes"),
          .username = in.optional_text("username").value_or("<token>"),
          .audience = in.text("audience"),
          .subject_token_type = in.text("subjectTokenType"),
          .requested_token_type = in.text("requestedTokenType")};
}

void read_credential_helper(const Section& in, upstream::Settings& out) {
  const std::string name = in.text("credentialHelper");
  if (name == "ecr") {
    out.credential_helper = upstream::CredentialHelper::ecr;
  } else if (name == "gcp") {
    out.credential_helper = upstream::CredentialHelper::gcp;
  } else if (name == "oauth2") {
    out.credential_helper = upstream::CredentialHelper::oauth2;
    out.oauth2 = read_oauth2(in.object("oauth2CredentialHelper"));
  } else if (!name.empty()) {
    in.error("credentialHelper", "must be ecr, gcp or oauth2, not \"" + name + "\"");
  }
  if (name != "oauth2" && in.find("oauth2CredentialHelper") != nullptr) {
    in.warn("oauth2CredentialHelper", "has no effect unless credentialHelper is oauth2");
  }
}

double read_request_rate(const Section& in) {
  const auto text = in.optional_text("reqPerSec");
  if (!text) return 0;
  char* end = nullptr;
  const double rate = std::strtod(text->c_str(), &end);
  if (*end == '\0' && std::isfinite(rate) && rate > 0) return rate;
  in.error("reqPerSec", "must be a number greater than 0, not \"" + *text + "\"; remove it for no limit");
  return 0;
}

upstream::Settings read_connection(const Section& in) {
  upstream::Settings out;
  out.section = in.path();
  out.urls = in.texts("urls");
  out.tls_verify = in.flag("tlsVerify").value_or(out.tls_verify);
  out.cert_dir = in.text("certDir");
  out.allowed_hosts = read_allowed_hosts(in);
  out.disable_http2 = in.flag("disableHTTP2").value_or(out.disable_http2);
  read_credential_helper(in, out);
  if (const auto retries = in.count("maxRetries", 0)) out.max_retries = static_cast<int>(*retries);
  out.retry_delay = in.duration("retryDelay").value_or(out.retry_delay);
  out.max_retry_delay = in.duration("maxRetryDelay");
  if (out.max_retry_delay.value_or(out.retry_delay) < out.retry_delay) {
    in.error("maxRetryDelay", "must not be less than retryDelay, which is " + format_duration(out.retry_delay));
  }
  out.response_header_timeout = in.timeout("responseHeaderTimeout", out.response_header_timeout);
  out.sync_timeout = in.timeout("syncTimeout", out.sync_timeout);
  if (const auto limit = in.count("reqConcurrent", 1)) out.concurrent_requests = static_cast<std::size_t>(*limit);
  out.requests_per_second = read_request_rate(in);
  return out;
}

mirror::ContentSettings read_content(const Section& in) {
  const Section tags = in.object("tags");
  mirror::ContentSettings out{.prefix = in.text("prefix"),
                              .tag_regex = tags.optional_text("regex"),
                              .tag_exclude_regex = tags.optional_text("excludeRegex"),
                              .semver = tags.flag("semver"),
                              .destination = in.text("destination"),
                              .strip_prefix = in.flag("stripPrefix").value_or(false)};
  if (out.semver == false) out.semver.reset();  // Members compare this, so the default has one form.
  if (in.find("platforms") != nullptr) out.platforms = in.texts("platforms");
  return out;
}

mirror::UpstreamSettings read_behavior(const Section& in) {
  mirror::UpstreamSettings out;
  out.on_demand = in.flag("onDemand").value_or(false);
  out.on_demand_in_background = in.flag("onDemandInBackground").value_or(false);
  out.poll_interval = in.duration("pollInterval").value_or(io::Duration::zero());
  out.manifest_check_interval = in.duration("manifestCheckInterval").value_or(io::Duration::zero());
  out.only_signed = in.flag("onlySigned").value_or(false);
  out.legacy_cosign_tags = in.flag("syncLegacyCosignTags").value_or(out.legacy_cosign_tags);
  for (const Section& entry : in.objects("content")) out.content.push_back(read_content(entry));
  out.platforms = in.texts("platforms");
  out.namespaces = in.texts("namespaces");
  for (std::string& name : out.namespaces) {
    if (name.empty() || name.contains('/')) {
      in.error("namespaces", "must list registry hosts such as \"docker.io\", not \"" + name + "\"");
    }
    name = lower(name);
  }
  if (const auto text = in.optional_text("maxSize")) {
    const auto size = parse_size(*text);
    if (!size) in.error("maxSize", "must be a size like \"50GiB\", not \"" + *text + "\"");
    out.max_bytes = size.value_or(0);
  }
  return out;
}

void check_modes(const Section& in, const mirror::UpstreamSettings& settings) {
  const bool polls = settings.poll_interval > io::Duration::zero();
  const bool periodic = polls && !settings.content.empty();
  const bool trusts_local = settings.manifest_check_interval > io::Duration::zero();
  if (settings.on_demand_in_background && !settings.on_demand) {
    in.error("onDemandInBackground", "needs \"onDemand\": true");
  } else if (settings.on_demand_in_background && trusts_local) {
    in.error("manifestCheckInterval", "conflicts with onDemandInBackground, which never checks a local tag");
  }
  if (trusts_local && !settings.on_demand) in.error("manifestCheckInterval", "needs \"onDemand\": true");
  if (polls && !periodic) {
    in.warn("pollInterval", "has no effect without content; [{\"prefix\": \"**\"}] selects all repositories");
  } else if (!periodic && !settings.on_demand) {
    in.warn("onDemand", "is not set, and neither is pollInterval, so nothing is mirrored automatically");
  }
  if (!periodic && !settings.platforms.empty()) {
    in.warn("platforms", "applies only to periodic sync; on demand, only the platforms that clients pull are fetched");
  }
}

SyncRegistry read_registry(const Section& in, Problems& problems) {
  SyncRegistry out{.connection = read_connection(in), .behavior = read_behavior(in)};
  out.behavior.sync_timeout = out.connection.sync_timeout;
  check_modes(in, out.behavior);
  // Both messages start with the key.
  if (const auto checked = upstream::remote::check_settings(out.connection); !checked) {
    problems.errors.push_back(checked.error().message);
  }
  if (const auto rules = mirror::ContentRules::compile(out.behavior.content, out.behavior.platforms); !rules) {
    problems.errors.push_back(in.path() + "." + rules.error().message);
  }
  return out;
}

std::string bracketed(const std::vector<std::string>& words) {
  std::string out = "[";
  for (const std::string& word : words) out += std::to_string(word.size()) + ":" + word;
  return out + "]";
}

std::string shared_content_settings(const mirror::ContentSettings& content) {
  const auto optional = [](const std::optional<std::string>& text) { return text ? "=" + *text : ""; };
  return bracketed({content.prefix, optional(content.tag_regex), optional(content.tag_exclude_regex),
                    content.semver ? std::to_string(int{*content.semver}) : "", content.destination,
                    std::to_string(int{content.strip_prefix}), content.platforms ? bracketed(*content.platforms) : ""});
}

}  // namespace

Sync read_sync(const Reader& in, Problems& problems) {
  Sync out;
  if (!in.has("extensions.sync") || !in.flag("extensions.sync.enable")) return out;
  const Section section(in.find("extensions.sync"), "extensions.sync", problems);
  const auto entries = section.objects("registries");
  if (entries.empty()) section.warn("registries", "is empty, so nothing is mirrored");
  if (entries.size() > max_sync_registries) {
    section.error("registries", "must have at most " + std::to_string(max_sync_registries) + " entries");
    return out;
  }
  for (const Section& entry : entries) {
    out.registries.push_back(read_registry(entry, problems));
    out.registries.back().connection.credentials_file = section.text("credentialsFile");
  }
  return out;
}

Result<Sync> on_demand_mirrors(const std::vector<std::string>& urls) {
  Sync out;
  for (const std::string& url : urls) {
    SyncRegistry registry{.connection = {.section = "--mirror", .urls = {url}}, .behavior = {.on_demand = true}};
    if (auto name = upstream::remote::name_of(url); !name) return std::move(name).error().with_context("--mirror");
    out.registries.push_back(std::move(registry));
  }
  return out;
}

std::string shared_sync_settings(const Sync& sync) {
  std::string out;
  for (const auto& [connection, behavior] : sync.registries) {
    out += bracketed({bracketed(connection.urls), std::to_string(int{behavior.on_demand}),
                      std::to_string(int{behavior.on_demand_in_background}), format_duration(behavior.poll_interval),
                      format_duration(behavior.manifest_check_interval), std::to_string(int{behavior.only_signed}),
                      std::to_string(int{behavior.legacy_cosign_tags}), bracketed(behavior.platforms),
                      bracketed(behavior.namespaces), std::to_string(behavior.max_bytes)});
    for (const mirror::ContentSettings& content : behavior.content) out += shared_content_settings(content);
  }
  return out;
}

}  // namespace hansa::config
