#include "extensions/mirror/setup/config.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <utility>

#include "extensions/mirror/content_rules.h"
#include "host/config/units.h"
#include "net/upstream/remote/remote_client.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key mirror_keys[] = {
    {"extensions.sync", object, reloaded, "", "Mirror other registries"},
    {"extensions.sync.enable", boolean, built, "true", "Mirror the registries below"},
    {"extensions.sync.downloadDir", text, accepted, "", "No effect, because blobs go straight to the store"},
    {"extensions.sync.credentialsFile", text, built, "", "JSON file with a username and a password for each host"},
    {"extensions.sync.registries", objects, built, "", "Upstream registries, in the order in which they are asked"},
    {"extensions.sync.registries.urls", texts, built, "", "URLs of one registry, in order of preference"},
    {"extensions.sync.registries.onDemand", boolean, built, "false", "Fetch content when a client requests it"},
    {"extensions.sync.registries.onDemandInBackground", boolean, built, "false",
     "Answer a miss with 404 and fetch the image afterwards"},
    {"extensions.sync.registries.manifestCheckInterval", duration, built, "0s",
     "How long a tag is served without asking the upstream again"},
    {"extensions.sync.registries.namespaces", texts, built, "",
     "Further hosts that select this upstream in containerd's ns parameter"},
    {"extensions.sync.registries.maxSize", text, built, "0",
     "Size such as 50GiB above which the least recently pulled images are evicted; 0 means no limit"},
    {"extensions.sync.registries.pollInterval", duration, built, "0s",
     "Interval of the periodic sync of content; 0 turns it off"},
    {"extensions.sync.registries.platforms", texts, built, "",
     "Platforms such as linux/amd64 that periodic sync copies; empty means all"},
    {"extensions.sync.registries.content", objects, built, "",
     "Repositories to mirror; the first matching entry applies"},
    {"extensions.sync.registries.content.prefix", text, built, "", "Pattern for the upstream's repository names"},
    {"extensions.sync.registries.content.destination", text, built, "",
     "Local path below which the repositories appear"},
    {"extensions.sync.registries.content.stripPrefix", boolean, built, "false",
     "Remove the fixed part of the prefix from the local names"},
    {"extensions.sync.registries.content.tags", object, built, "", "Tags that periodic sync copies"},
    {"extensions.sync.registries.content.tags.regex", text, built, "",
     "Regular expression for the tags that periodic sync copies"},
    {"extensions.sync.registries.content.tags.excludeRegex", text, built, "",
     "Regular expression for the tags that periodic sync skips"},
    {"extensions.sync.registries.content.tags.semver", boolean, built, "false",
     "Copy only the tags that are semantic versions"},
    {"extensions.sync.registries.content.tags.newest", integer, built, "0",
     "Copy only this many of the highest semantic versions; 0 means all tags"},
    {"extensions.sync.registries.content.platforms", texts, built, "",
     "Replaces the upstream's platforms for this entry"},
    {"extensions.sync.registries.onlySigned", boolean, built, "false",
     "Mirror only images that have a signature, which is not verified"},
    {"extensions.sync.registries.syncLegacyCosignTags", boolean, built, "true",
     "Copy cosign's .sig, .att and .sbom tags along with an image"},
    {"extensions.sync.registries.cacheSignatures", boolean, built, "true",
     "Fetch the signatures of each image that is cached on demand"},
    {"extensions.sync.registries.followDeletions", boolean, built, "false",
     "Remove the tags and attachments that the upstream has deleted"},
    {"extensions.sync.registries.forwardRanges", boolean, built, "false",
     "Answer ranges and HEAD of a blob that has not arrived yet from the upstream, without verification"},
    {"extensions.sync.registries.tlsVerify", boolean, built, "true", "Verify the upstream's certificate"},
    {"extensions.sync.registries.allowedHosts", texts, built, "",
     "host:port of internal servers that the upstream may name as its token service or in redirects (not in zot)"},
    {"extensions.sync.registries.certDir", text, built, "",
     "Directory with CAs in *.crt, and a client certificate in NAME.cert and NAME.key"},
    {"extensions.sync.registries.maxRetries", integer, built, "2", "Retries of a failed request"},
    {"extensions.sync.registries.retryDelay", duration, built, "1s", "Delay before a retry"},
    {"extensions.sync.registries.maxRetryDelay", duration, built, "",
     "If set, the delay doubles with each retry up to this value"},
    {"extensions.sync.registries.syncTimeout", duration, built, "3h", "Time limit for the copy of one image"},
    {"extensions.sync.registries.responseHeaderTimeout", duration, built, "30s",
     "Time limit for the headers of a response"},
    {"extensions.sync.registries.reqConcurrent", integer, built, "16",
     "Maximum concurrent downloads, and other requests, per node and URL"},
    {"extensions.sync.registries.reqPerSec", number, built, "", "Maximum requests per second, per node and URL"},
    {"extensions.sync.registries.credentialHelper", text, built, "",
     "ecr, gcp or oauth2; takes precedence over credentialsFile"},
    {"extensions.sync.registries.oauth2CredentialHelper", object, built, "",
     "Settings of the credential helper oauth2"},
    {"extensions.sync.registries.oauth2CredentialHelper.tokenURL", text, built, "", "URL of the token endpoint"},
    {"extensions.sync.registries.oauth2CredentialHelper.assertionFile", text, built, "",
     "File with a signed assertion, read for each new token"},
    {"extensions.sync.registries.oauth2CredentialHelper.signingFile", text, built, "",
     "JSON file with the key and the claims for signing assertions"},
    {"extensions.sync.registries.oauth2CredentialHelper.grantType", text, built, "client_credentials",
     "Grant type, or the URN of jwt-bearer or token-exchange"},
    {"extensions.sync.registries.oauth2CredentialHelper.clientID", text, built, "", "Client identifier"},
    {"extensions.sync.registries.oauth2CredentialHelper.clientSecretFile", text, built, "",
     "File with the client secret"},
    {"extensions.sync.registries.oauth2CredentialHelper.scopes", texts, built, "", "Scopes to request"},
    {"extensions.sync.registries.oauth2CredentialHelper.username", text, built, "<token>",
     "User name that is sent to the registry with the token"},
    {"extensions.sync.registries.oauth2CredentialHelper.audience", text, built, "", "Target of a token exchange"},
    {"extensions.sync.registries.oauth2CredentialHelper.subjectTokenType", text, built, "",
     "Type of the token that is exchanged; a JWT by default"},
    {"extensions.sync.registries.oauth2CredentialHelper.requestedTokenType", text, built, "",
     "Type of the token that an exchange returns; an access token by default"},
    {"extensions.sync.registries.stream", boolean, accepted, "true",
     "No effect, because blobs are always streamed, also over plain HTTP"},
    {"extensions.sync.registries.maxConcurrentStreams", integer, accepted, "",
     "No effect, because every download is streamed; see reqConcurrent"},
    {"extensions.sync.registries.preserveDigest", boolean, accepted, "true",
     "No effect, because manifests are never converted"},
    {"extensions.sync.registries.disableHTTP2", boolean, accepted, "",
     "No effect, because upstreams are always reached with HTTP/1.1"},
    {"extensions.sync.registries.maxIdleConnsPerHost", integer, accepted, "",
     "No effect, because all upstreams share one pool of connections"},
};
// clang-format on
}  // namespace rows

namespace {

upstream::OAuth2Settings read_oauth2(const Section& in) {
  return {.token_url = in.text("tokenURL"),
          .assertion_file = in.text("assertionFile"),
          .signing_file = in.text("signingFile"),
          .grant_type = in.text("grantType"),
          .client_id = in.text("clientID"),
          .client_secret_file = in.text("clientSecretFile"),
          .scopes = in.texts("scopes"),
          .username = in.text("username"),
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
  upstream::Settings out = read_registry_access(in);
  out.urls = in.texts("urls");
  out.max_retries = static_cast<int>(in.count("maxRetries", 0));
  out.retry_delay = in.interval("retryDelay");
  if (in.has("maxRetryDelay")) out.max_retry_delay = in.interval("maxRetryDelay");
  if (out.max_retry_delay.value_or(out.retry_delay) < out.retry_delay) {
    in.error("maxRetryDelay", "must not be less than retryDelay, which is " + format_duration(out.retry_delay));
  }
  out.sync_timeout = in.timeout("syncTimeout");
  out.concurrent_requests = static_cast<std::size_t>(in.count("reqConcurrent", 1));
  out.requests_per_second = read_request_rate(in);
  return out;
}

mirror::ContentSettings read_content(const Section& in) {
  mirror::ContentSettings out = read_content_selection(in);
  out.newest = static_cast<std::size_t>(in.object("tags").count("newest", 0));
  if (in.find("platforms") != nullptr) out.platforms = in.texts("platforms");
  return out;
}

mirror::UpstreamSettings read_behavior(const Section& in) {
  mirror::UpstreamSettings out;
  out.on_demand = in.flag("onDemand");
  out.on_demand_in_background = in.flag("onDemandInBackground");
  out.poll_interval = in.interval("pollInterval");
  out.manifest_check_interval = in.interval("manifestCheckInterval");
  out.only_signed = in.flag("onlySigned");
  out.legacy_cosign_tags = in.flag("syncLegacyCosignTags");
  out.cache_signatures = in.flag("cacheSignatures");
  out.follow_deletions = in.flag("followDeletions");
  out.forward_ranges = in.flag("forwardRanges");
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

SyncRegistry read_registry(const Section& in) {
  SyncRegistry out{.connection = read_connection(in), .behavior = read_behavior(in)};
  out.behavior.sync_timeout = out.connection.sync_timeout;
  check_modes(in, out.behavior);
  // Both messages start with the key.
  if (const auto checked = upstream::remote::check_settings(out.connection); !checked) {
    in.problems().errors.push_back(checked.error().message);
  }
  if (const auto rules = mirror::ContentRules::compile(out.behavior.content, out.behavior.platforms); !rules) {
    in.problems().errors.push_back(in.path() + "." + rules.error().message);
  }
  return out;
}

std::string bracketed(const std::vector<std::string>& words) {
  std::string out = "[";
  for (const std::string& word : words) out += fmt::format("{}:{}", word.size(), word);
  return out + "]";
}

Sync read_sync(const Section& in) {
  Sync out;
  if (!in.enabled("extensions.sync")) return out;
  const Section section = in.object("extensions.sync");
  const auto entries = section.objects("registries");
  if (entries.empty()) section.warn("registries", "is empty, so nothing is mirrored");
  if (entries.size() > max_sync_registries) {
    section.error("registries", fmt::format("must have at most {} entries", max_sync_registries));
    return out;
  }
  for (const Section& entry : entries) {
    out.registries.push_back(read_registry(entry));
    out.registries.back().connection.credentials_file = section.text("credentialsFile");
  }
  return out;
}

void read_mirror_feature(const Section& file, Config& out) {
  out.extensions.set(read_sync(file));
}

void check_mirror_feature(const ValidFile& file) {
  const std::vector<SyncRegistry>& registries = file.config.extensions.get<Sync>().registries;
  if (registries.empty()) return;
  const Section sync = file.given.object("extensions.sync");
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

}  // namespace

constinit const Feature mirror_feature{rows::mirror_keys, read_mirror_feature, check_mirror_feature};

upstream::Settings read_registry_access(const Section& in) {
  upstream::Settings out;
  out.section = in.path();
  out.tls_verify = in.flag("tlsVerify");
  out.cert_dir = in.text("certDir");
  out.allowed_hosts = in.allowed_hosts();
  out.response_header_timeout = in.timeout("responseHeaderTimeout");
  read_credential_helper(in, out);
  return out;
}

mirror::ContentSettings read_content_selection(const Section& in) {
  const Section tags = in.object("tags");
  mirror::ContentSettings out{.prefix = in.text("prefix"),
                              .tag_regex = tags.optional_text("regex"),
                              .tag_exclude_regex = tags.optional_text("excludeRegex"),
                              .semver = tags.flag("semver"),
                              .destination = in.text("destination"),
                              .strip_prefix = in.flag("stripPrefix")};
  if (out.semver == false) out.semver.reset();  // Members compare this, so the default has one form.
  return out;
}

std::string shared_content_settings(const mirror::ContentSettings& content) {
  const auto optional = [](const std::optional<std::string>& text) { return text ? "=" + *text : ""; };
  return bracketed({content.prefix, optional(content.tag_regex), optional(content.tag_exclude_regex),
                    content.semver ? std::to_string(int{*content.semver}) : "", content.destination,
                    std::to_string(int{content.strip_prefix}), content.platforms ? bracketed(*content.platforms) : "",
                    std::to_string(content.newest)});
}

Result<Sync> on_demand_mirrors(const std::vector<std::string>& urls) {
  Sync out;
  for (const std::string& url : urls) {
    SyncRegistry registry{.connection = {.section = "--mirror", .urls = {url}},
                          .behavior = {.on_demand = true, .cache_signatures = true}};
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
                      bracketed(behavior.namespaces), std::to_string(behavior.max_bytes),
                      std::to_string(int{behavior.cache_signatures}), std::to_string(int{behavior.follow_deletions})});
    for (const mirror::ContentSettings& content : behavior.content) out += shared_content_settings(content);
  }
  return out;
}

}  // namespace hansa::config
