#include "extensions/namespaces/setup/team_files.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <utility>

#include "base/oci/digest.h"
#include "base/strings.h"
#include "base/user_text.h"
#include "extensions/namespaces/edits.h"
#include "extensions/namespaces/robot_login.h"
#include "host/cli/command_parts.h"
#include "host/cli/input_file.h"
#include "host/config/units.h"
#include "host/config/yaml_stream.h"

namespace hansa::cli {
namespace {

// The flags in rules and retention policies are read by the configuration's own code.
bool is_team_flag(std::string_view key) {
  return key == "disabled" || key == "suspended" || key == "stale" || key == "pending" || key == "publicSuspended";
}

// Returns the path of the first key that nothing follows, or empty text. The API would take it for null, which removes
// rules, quotas and expiry dates. The keys that are exempt protect nothing.
std::string first_blank_key(const config::Value& value, const std::string& path) {
  for (std::size_t i = 0; i < value.items.size(); ++i) {
    if (auto found = first_blank_key(value.items[i], fmt::format("{}[{}]", path, i)); !found.empty()) return found;
  }
  for (const auto& [key, field] : value.fields) {
    if (field.blank && (key == "namespaces" || key == "description" || key == "members" || key == "robots")) continue;
    const std::string below = path.empty() ? key : path + "." + key;
    if (auto found = field.blank ? below : first_blank_key(field, below); !found.empty()) return found;
  }
  return {};
}

// Returns the JSON for a value of the file. Only counts and sizes become numbers, so "description: 2024" stays text.
// A quota may be just a size, and an expiry just a date, as in the options of the commands.
Json json_of_file_value(const config::Value& value, std::string_view key) {
  using Kind = config::Value::Kind;
  if (const auto flag = config::parse_bool(value.text); flag && is_team_flag(key)) return *flag;
  Json json = value.kind == Kind::map ? Json::object() : Json::array();
  switch (value.kind) {
    case Kind::null: return nullptr;
    case Kind::boolean: return value.text == "true";
    case Kind::number:
    case Kind::text: {
      const auto number = parse_size(value.text);
      if (number && key == "quota") return Json{{"maxBytes", *number}};
      if (key == "expiresAt" && !value.text.empty() && !value.text.contains(':')) return value.text + "T00:00:00Z";
      return number && (key.ends_with("Count") || key.ends_with("Bytes")) ? Json(*number) : Json(value.text);
    }
    case Kind::list:
      for (const config::Value& item : value.items) json.push_back(json_of_file_value(item, key));
      break;
    case Kind::map:
      for (const auto& field : value.fields) json[field.name] = json_of_file_value(field.value, field.name);
      break;
  }
  return json;
}

bool has_yaml_extension(std::string_view file) {
  return file.ends_with(".yaml") || file.ends_with(".yml");
}

// Follows symbolic links. Kubernetes mounts a ConfigMap as links into directories whose names start with "..", so
// skipping hidden names reads each of its files once.
Result<void> add_files_below(const std::filesystem::path& directory, std::size_t depth, std::size_t& visited,
                             std::vector<std::string>& files) {
  if (depth > max_team_directory_depth) {
    return make_error(ErrorCode::too_large,
                      fmt::format("{}: is more than {} directories deep; check for a cycle of links",
                                  directory.string(), max_team_directory_depth));
  }
  std::error_code error;
  for (std::filesystem::directory_iterator one(directory, error), end; !error && one != end; one.increment(error)) {
    if (++visited > max_team_directory_entries) {
      return make_error(
          ErrorCode::too_large,
          fmt::format("{}: the directories have more than {} entries; name one with only the teams' files",
                      directory.string(), max_team_directory_entries));
    }
    const std::string name = strings::lower(one->path().filename().string());
    if (name.starts_with('.')) continue;
    if (std::error_code ignored; one->is_directory(ignored)) {
      HANSA_RETURN_IF_ERROR(add_files_below(one->path(), depth + 1, visited, files));
    } else if (has_yaml_extension(name) || name.ends_with(".json")) {
      files.push_back(one->path().string());
    }
  }
  if (error) return make_error(ErrorCode::io, "cannot read " + directory.string() + ": " + error.message());
  return {};
}

Result<std::vector<config::Value>> parse_team_documents(const std::string& file, const std::string& text) {
  if (has_yaml_extension(file)) return config::parse_yaml_stream(text);
  const std::string_view unmarked = std::string_view(text).substr(text.starts_with(utf8_mark) ? utf8_mark.size() : 0);
  const bool is_json = file.ends_with(".json") || strings::trim(unmarked).starts_with('{');
  if (!is_json) return config::parse_yaml_stream(text);
  auto value = config::parse_json(text);
  if (value) return std::vector{*std::move(value)};
  // Without an extension, it may also be a stream of documents in braces.
  if (auto stream = config::parse_yaml_stream(text); stream && stream->size() > 1 && !file.ends_with(".json"))
    return stream;
  return std::move(value).error();
}

// `whole` has a document as its fields.
Result<void> add_team_entries(TeamEntry whole, std::vector<TeamEntry>& entries) {
  if (whole.fields.contains("name")) {
    entries.push_back(std::move(whole));
    return {};
  }
  // Other keys are refused, so that a file cannot set "confirm" for itself.
  const Json& list = json_member(whole.fields, "namespaces");
  if (whole.fields.size() != 1 || !whole.fields.contains("namespaces") || !(list.is_array() || list.is_null())) {
    std::string other;
    for (const auto& field : whole.fields.items()) {
      if (other.empty() && field.key() != "namespaces") other = field.key();
    }
    return make_error(ErrorCode::invalid, whole.place_of(other) +
                                              ": must have the list \"namespaces\" and no other "
                                              "key, or be one namespace with its \"name\"");
  }
  for (std::size_t i = 0; i < list.size(); ++i)
    entries.push_back({list[i], whole.file, whole.text, whole.document, fmt::format("namespaces[{}]", i)});
  return {};
}

Result<void> check_team_names(const std::vector<TeamEntry>& entries) {
  std::map<std::string, const TeamEntry*> first;
  for (const TeamEntry& entry : entries) {
    const std::string name = json_string(entry.fields, "name");
    const auto [earlier, is_new] = first.emplace(name, &entry);
    if (is_new || !namespaces::is_name(name)) continue;
    return make_error(ErrorCode::invalid, fmt::format("{}: namespace {}: name: is listed twice; see also {}",
                                                      entry.place_of("name"), name, earlier->second->place_of("name")));
  }
  return {};
}

// A relative path counts from the working directory, because a pipeline writes the secrets beside the checkout.
Result<std::string> read_given_secret(const Json& reference) {
  const std::string file = json_string(reference, "file");
  const std::string variable = json_string(reference, "env");
  if (!reference.is_object() || reference.size() != 1 || file.empty() == variable.empty()) {
    return make_error(ErrorCode::invalid,
                      "must be {file: PATH} or {env: VARIABLE}; do not write the secret itself here");
  }
  if (!file.empty()) {
    // No error quotes the path, which may be a secret that is in the wrong field.
    if (auto content = read_input_file(file, 1 * KiB)) return user_text(*content, "the file that it names");
    return make_error(ErrorCode::io, "the file that it names is unreadable, or larger than 1 KiB");
  }
  std::string value = environment_value(variable.c_str());
  if (value.empty()) return make_error(ErrorCode::invalid, "the environment variable that it names is not set");
  return value;
}

// The server stores a fast hash, so a short secret could be guessed from a backup.
Result<std::string> hash_of_given_secret(const Json& reference) {
  HANSA_TRY(const std::string content, read_given_secret(reference));
  const std::string_view text = strings::trim(content);
  if (text.starts_with(namespaces::secret_hash_prefix) && oci::Digest::parse(text)) return std::string(text);
  const std::size_t bytes =
      text.starts_with(auth::robot_secret_prefix) ? text.size() - auth::robot_secret_prefix.size() : 0;
  if (bytes >= namespaces::min_given_secret_bytes && bytes <= namespaces::max_given_secret_bytes &&
      std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; })) {
    return std::string(namespaces::secret_hash_prefix) + namespaces::hash_of_robot_secret(text);
  }
  return make_error(
      ErrorCode::invalid,
      fmt::format("the value must be {0} and {1} to {2} random characters, as from `echo {0}$(openssl rand "
                  "-hex 32)`, or sha256: and the hash of such a secret",
                  auth::robot_secret_prefix, namespaces::min_given_secret_bytes, namespaces::max_given_secret_bytes));
}

// Replaces each directory by the files below it.
Result<std::vector<std::string>> team_files_in(const std::vector<std::string>& paths) {
  std::vector<std::string> all;
  std::size_t visited = 0;
  for (const std::string& path : paths) {
    if (std::error_code ignored; path == "-" || !std::filesystem::is_directory(path, ignored)) {
      all.push_back(path);
      continue;
    }
    std::vector<std::string> files;
    HANSA_RETURN_IF_ERROR(add_files_below(path, 0, visited, files));
    if (files.empty()) return make_error(ErrorCode::invalid, path + ": has no .yaml, .yml or .json file");
    std::ranges::sort(files);
    all.insert(all.end(), files.begin(), files.end());
  }
  return all;
}

}  // namespace

std::string TeamEntry::place_of(std::string_view field) const {
  const std::size_t line = config::line_of_path(*text, document, path + "." + std::string(field));
  return line == 0 ? file : fmt::format("{}:{}", file, line);
}

Result<std::vector<TeamEntry>> read_team_files(const std::vector<std::string>& paths) {
  HANSA_TRY(const auto files, team_files_in(paths));
  std::vector<TeamEntry> entries;
  bool has_document = false;
  for (const std::string& path : files) {
    const std::string file = input_name(path);
    HANSA_TRY(std::string content, read_input_file(path, config::max_config_file));
    const auto text = std::make_shared<const std::string>(std::move(content));
    auto documents = parse_team_documents(file, *text);
    if (!documents && documents.error().code == ErrorCode::too_large) {
      return make_error(ErrorCode::too_large,
                        file + ": " + documents.error().message + "; divide it into several files");
    }
    if (!documents) return std::move(documents).error().with_context(file);
    for (std::size_t i = 0; i < documents->size(); ++i) {
      if ((*documents)[i].kind == config::Value::Kind::null) continue;
      has_document = true;
      TeamEntry whole{json_of_file_value((*documents)[i], ""), file, text, i};
      if (const std::string key = first_blank_key((*documents)[i], ""); !key.empty()) {
        return make_error(ErrorCode::invalid,
                          whole.place_of(key) + ": " + key +
                              ": is empty; give it a value, or write null to remove what the namespace has");
      }
      HANSA_RETURN_IF_ERROR(add_team_entries(std::move(whole), entries));
    }
    if (entries.size() > namespaces::max_applied_namespaces) {
      return make_error(ErrorCode::too_large,
                        fmt::format("{}: the files have more than {} namespaces; divide them between several commands",
                                    file, namespaces::max_applied_namespaces));
    }
  }
  if (!has_document) return make_error(ErrorCode::invalid, strings::join(paths, ", ") + ": contains no key");
  HANSA_RETURN_IF_ERROR(check_team_names(entries));
  return entries;
}

Result<void> hash_robot_secrets(TeamEntry& entry) {
  if (!json_member(entry.fields, "robots").is_array()) return {};
  std::size_t position = 0;
  for (Json& robot : entry.fields["robots"]) {
    const std::string field = fmt::format("robots[{}].secret", position++);
    if (!robot.contains("secret")) continue;
    auto hash = hash_of_given_secret(robot["secret"]);
    if (robot.contains("secretHash")) hash = make_error(ErrorCode::invalid, "give either this field or secretHash");
    if (!hash) {
      return std::move(hash).error().with_context(
          fmt::format("{}: namespace {}: {}", entry.place_of(field), json_string(entry.fields, "name"), field));
    }
    robot.erase("secret");
    robot["secretHash"] = *std::move(hash);
  }
  return {};
}

}  // namespace hansa::cli
