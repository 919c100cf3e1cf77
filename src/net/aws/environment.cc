#include "net/aws/environment.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <ranges>

#include "net/cloud/exchange.h"
#include "net/http/protocol/text.h"

#include "base/strings.h"

namespace hansa::aws {
namespace {

// Returns the profile that a section header such as "[profile build]" names.
std::optional<std::string> profile_of_section(std::string_view line, ProfileFile file) {
  const std::string_view name = http::trimmed(line.substr(1, line.find(']') - 1));
  if (file == ProfileFile::credentials || name == "default") return std::string(name);
  constexpr std::string_view prefix = "profile ";
  if (!name.starts_with(prefix)) return std::nullopt;
  return std::string(http::trimmed(name.substr(prefix.size())));
}

// A comment after a value begins with a space, so that a value can contain '#' and ';'.
std::string_view without_comment(std::string_view value) {
  return http::trimmed(value.substr(0, std::min(value.find(" #"), value.find(" ;"))));
}

Result<void> read_profiles(const cloud::DriverPorts& ports, ProfileFile file, Profiles& profiles) {
  const bool is_config = file == ProfileFile::config;
  const std::string variable = is_config ? "AWS_CONFIG_FILE" : "AWS_SHARED_CREDENTIALS_FILE";
  const std::string named = ports.environment(variable);
  const std::string home = ports.environment("HOME");
  if (named.empty() && home.empty()) return {};
  const std::string path = named.empty() ? home + (is_config ? "/.aws/config" : "/.aws/credentials") : named;
  const auto text = cloud::read_credential_file_now(ports.disk, path);
  if (text) {
    parse_profiles(*text, file, profiles);
  } else if (text.error().code != ErrorCode::not_found && !named.empty()) {
    // An unreadable default location is no error, because a service often inherits the HOME of another user.
    return make_error(ErrorCode::invalid, "failed to read " + variable + ": " + text.error().message);
  }
  return {};
}

}  // namespace

void parse_profiles(std::string_view text, ProfileFile file, Profiles& profiles) {
  std::optional<std::string> section;
  std::size_t key_indent = std::string_view::npos;
  for (const auto piece : std::views::split(text, '\n')) {
    std::string_view raw(piece.begin(), piece.end());
    if (raw.ends_with('\r')) raw.remove_suffix(1);
    const std::string_view line = http::trimmed(raw);
    if (line.empty() || line.starts_with('#') || line.starts_with(';')) continue;
    if (line.starts_with('[')) {
      section = profile_of_section(line, file);
      if (section) profiles.try_emplace(*section);
      key_indent = std::string_view::npos;
      continue;
    }
    const std::size_t indent = raw.find_first_not_of(" \t");
    const std::size_t equals = line.find('=');
    if (!section || equals == std::string_view::npos || indent > key_indent) continue;
    std::string key(http::trimmed(line.substr(0, equals)));
    key = strings::lower(key);
    const std::string_view value = without_comment(line.substr(equals + 1));
    // Only a key without a value has nested settings.
    key_indent = value.empty() ? indent : std::string_view::npos;
    profiles[*section][key] = value;
  }
}

std::string value_of(const Profile& profile, const std::string& key) {
  const auto found = profile.find(key);
  return found == profile.end() ? std::string() : found->second;
}

Result<Environment> Environment::load(const cloud::DriverPorts& ports) {
  Environment environment{.variable = ports.environment, .profiles = {}};
  HANSA_RETURN_IF_ERROR(read_profiles(ports, ProfileFile::config, environment.profiles));
  HANSA_RETURN_IF_ERROR(read_profiles(ports, ProfileFile::credentials, environment.profiles));
  return environment;
}

std::string Environment::profile_name() const {
  for (const char* name : {"AWS_PROFILE", "AWS_DEFAULT_PROFILE"}) {
    if (std::string value = variable(name); !value.empty()) return value;
  }
  return "default";
}

Setting Environment::setting(const std::string& variable_name, const std::string& key) const {
  Setting found{.value = variable(variable_name), .name = variable_name};
  const auto profile = profiles.find(profile_name());
  if (!found.value.empty() || profile == profiles.end()) return found;
  return {.value = value_of(profile->second, key), .name = key + " in the AWS profile \"" + profile->first + "\""};
}

bool Environment::is_enabled(const std::string& variable_name, const std::string& key) const {
  return http::same_name(setting(variable_name, key).value, "true");
}

}  // namespace hansa::aws
