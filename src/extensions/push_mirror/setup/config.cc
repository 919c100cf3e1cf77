#include "extensions/push_mirror/setup/config.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>

#include "extensions/mirror/setup/config.h"
#include "net/upstream/remote/remote_client.h"

namespace hansa::config {

namespace rows {
// clang-format off: one row per key
constexpr Key push_mirror_keys[] = {
    {"extensions.pushMirrors", object, reloaded, "", "Replicate repositories to other registries (not in zot)"},
    {"extensions.pushMirrors.enable", boolean, built, "true", "Replicate to the registries below"},
    {"extensions.pushMirrors.credentialsFile", text, built, "",
     "JSON file with a username and a password for each host"},
    {"extensions.pushMirrors.registries", objects, built, "", "The targets, each with its own rule"},
    {"extensions.pushMirrors.registries.name", text, built, "", "Name of the rule in commands, metrics and records"},
    {"extensions.pushMirrors.registries.url", text, built, "", "URL of the target; its path is a prefix of all names"},
    {"extensions.pushMirrors.registries.content", objects, built, "",
     "Repositories to replicate; the first matching entry applies, and none means all"},
    {"extensions.pushMirrors.registries.content.prefix", text, built, "",
     "Pattern for this registry's repository names"},
    {"extensions.pushMirrors.registries.content.destination", text, built, "",
     "Path at the target below which the repositories appear"},
    {"extensions.pushMirrors.registries.content.stripPrefix", boolean, built, "false",
     "Remove the fixed part of the prefix from the names at the target"},
    {"extensions.pushMirrors.registries.content.tags", object, built, "", "Tags to replicate"},
    {"extensions.pushMirrors.registries.content.tags.regex", text, built, "",
     "Regular expression for the tags to replicate"},
    {"extensions.pushMirrors.registries.content.tags.excludeRegex", text, built, "",
     "Regular expression for the tags to skip"},
    {"extensions.pushMirrors.registries.content.tags.semver", boolean, built, "false",
     "Replicate only the tags that are semantic versions"},
    {"extensions.pushMirrors.registries.deletes", boolean, built, "false",
     "Delete at the target the tags and signatures that are deleted here"},
    {"extensions.pushMirrors.registries.maxDeletes", integer, built, "100",
     "Deletes within an hour beyond which they wait for a confirmation"},
    {"extensions.pushMirrors.registries.overwrite", boolean, built, "false",
     "Let a push here replace any value at the target, and a requested check copy lost tags again"},
    {"extensions.pushMirrors.registries.reverseUser", text, built, "",
     "User as whom the target replicates to this registry, if it does"},
    {"extensions.pushMirrors.registries.maxBytesPerSecond", text, built, "0",
     "Bandwidth such as 20MiB for the blobs of this rule; 0 means no limit"},
    {"extensions.pushMirrors.registries.concurrency", integer, built, "32", "Images that are replicated at a time"},
    {"extensions.pushMirrors.registries.checkInterval", duration, built, "1h",
     "Interval of the check that the target still has what was replicated"},
    {"extensions.pushMirrors.registries.responseHeaderTimeout", duration, built, "1m",
     "Time limit for a response, and for an upload without progress"},
    {"extensions.pushMirrors.registries.tlsVerify", boolean, built, "true", "Verify the target's certificate"},
    {"extensions.pushMirrors.registries.allowedHosts", texts, built, "",
     "host:port of internal servers that the target may name as its token service or for uploads"},
    {"extensions.pushMirrors.registries.certDir", text, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.credentialHelper", text, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper", object, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.tokenURL", text, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.assertionFile", text, built, "",
     "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.signingFile", text, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.grantType", text, built, "client_credentials",
     "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.clientID", text, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.clientSecretFile", text, built, "",
     "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.scopes", texts, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.username", text, built, "<token>",
     "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.audience", text, built, "", "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.subjectTokenType", text, built, "",
     "As in extensions.sync"},
    {"extensions.pushMirrors.registries.oauth2CredentialHelper.requestedTokenType", text, built, "",
     "As in extensions.sync"},
};
// clang-format on
}  // namespace rows

namespace {

constexpr std::size_t max_push_mirrors = 32;
constexpr std::size_t max_push_mirror_name = 64;
constexpr std::int64_t max_push_concurrency = 256;
constexpr std::size_t requests_per_pushed_image = 16;  // Lookups and uploads, of which background work gets half.
constexpr io::Duration push_retry_delay = std::chrono::milliseconds(100);

upstream::Settings read_target(const Section& in, const std::string& credentials_file, std::size_t concurrency) {
  upstream::Settings out = read_registry_access(in);
  out.urls = {in.required("url", "name the registry to replicate to")};
  out.credentials_file = credentials_file;
  out.max_retries = 1;  // The schedule repeats the whole image.
  out.retry_delay = push_retry_delay;
  out.concurrent_requests = concurrency * requests_per_pushed_image;
  if (out.urls.front().empty()) return out;
  if (const auto name = upstream::remote::name_of(out.urls.front()); !name) {
    in.error("url", name.error().message);
  } else if (const auto checked = upstream::remote::check_settings(out); !checked) {
    in.problems().errors.push_back(checked.error().message);
  }
  return out;
}

push_mirror::RuleSettings read_push_rule(const Section& in, const std::string& credentials_file) {
  push_mirror::RuleSettings out{.name = in.plain_name("name")};
  if (out.name.empty() || out.name.size() > max_push_mirror_name) {
    in.error("name", fmt::format("must have 1 to {} characters, as in \"eu-west\"", max_push_mirror_name));
  }
  const std::int64_t concurrency = in.count("concurrency", 1);
  if (concurrency > max_push_concurrency)
    in.error("concurrency", fmt::format("must be at most {}", max_push_concurrency));
  out.concurrency = static_cast<std::size_t>(concurrency);
  out.connection = read_target(in, credentials_file, out.concurrency);
  for (const Section& entry : in.objects("content")) out.content.push_back(read_content_selection(entry));
  if (const auto rules = mirror::ContentRules::compile(out.content, {}); !rules) {
    in.problems().errors.push_back(in.path() + "." + rules.error().message);
  }
  out.overwrite = in.flag("overwrite");
  out.deletes = in.flag("deletes");
  out.max_deletes = static_cast<std::uint64_t>(in.count("maxDeletes", 0));
  out.reverse_user = in.text("reverseUser");
  const auto rate = parse_size(in.text("maxBytesPerSecond"));
  if (!rate) in.error("maxBytesPerSecond", "must be a size like \"20MiB\"");
  out.bytes_per_second = rate.value_or(0);
  out.check_interval = in.interval("checkInterval", std::chrono::seconds(1));
  return out;
}

void read_push_mirror_feature(const Section& file, Config& config) {
  PushMirrors out;
  const Section section = file.object("extensions.pushMirrors");
  if (file.enabled("extensions.pushMirrors")) {
    for (const Section& entry : section.objects("registries")) {
      push_mirror::RuleSettings rule = read_push_rule(entry, section.text("credentialsFile"));
      if (std::ranges::count(out.rules, rule.name, &push_mirror::RuleSettings::name) > 0) {
        entry.error("name", "is the name of an earlier entry too; choose another one");
      }
      out.rules.push_back(std::move(rule));
    }
  }
  if (out.rules.size() > max_push_mirrors) {
    section.error("registries", fmt::format("must have at most {} entries", max_push_mirrors));
  }
  for (push_mirror::RuleSettings& rule : out.rules) {
    for (const push_mirror::RuleSettings& other : out.rules) {
      if (!other.reverse_user.empty()) rule.site_users.push_back(other.reverse_user);
    }
  }
  config.extensions.set(std::move(out));
}

void check_push_mirror_feature(const ValidFile& file) {
  const auto& rules = file.config.extensions.get<PushMirrors>().rules;
  const std::vector<Section> entries = file.given.objects("extensions.pushMirrors.registries");
  for (std::size_t i = 0; i < rules.size(); ++i) {
    if (!rules[i].deletes) entries[i].warn_unused({"maxDeletes"}, "while deletes is false; set that, or remove this");
    if (rules[i].overwrite && !rules[i].reverse_user.empty()) {
      entries[i].warn("overwrite",
                      "undoes the deletes and concurrent pushes of the site that reverseUser stands for; "
                      "remove it, unless this site always wins");
    }
  }
}

}  // namespace

constinit const Feature push_mirror_feature{rows::push_mirror_keys, read_push_mirror_feature,
                                            check_push_mirror_feature};

std::string shared_push_mirror_settings(const PushMirrors& mirrors) {
  std::string out;
  for (const push_mirror::RuleSettings& rule : mirrors.rules) {
    out += fmt::format("\n{} {} {} {} {} {}:{} ", rule.name, rule.connection.urls.front(), rule.overwrite, rule.deletes,
                       rule.max_deletes, rule.reverse_user.size(), rule.reverse_user);
    for (const mirror::ContentSettings& content : rule.content) out += shared_content_settings(content);
  }
  return out;
}

}  // namespace hansa::config
