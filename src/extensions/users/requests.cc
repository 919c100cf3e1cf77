#include "extensions/users/requests.h"

#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/json_fields.h"
#include "base/strings.h"
#include "extensions/accounts/api_keys.h"
#include "extensions/users/password_file.h"
#include "extensions/users/records.h"
#include "registry/auth/htpasswd.h"

namespace hansa::users {
namespace {

Error bad_field(const std::string& field, const std::string& problem) {
  return field_error(ErrorCode::invalid, field, problem);
}

bool is_letter_or_digit(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool is_control(char c) {
  return static_cast<unsigned char>(c) < ' ';
}

std::string name_rule() {
  return fmt::format("must start with a letter or digit, and have at most {} ASCII letters, digits and . _ - + @",
                     max_name_bytes);
}

// A misspelled "disabled" must not pass for a change that has been made.
Result<void> check_fields(const Json& body, std::initializer_list<std::string_view> known) {
  if (!body.is_object()) return make_error(ErrorCode::invalid, Subject::request, "the body must be a JSON object");
  for (const auto& [field, value] : body.items()) {
    if (std::ranges::count(known, field) > 0) continue;
    std::string names;
    for (const std::string_view name : known) strings::append_item(names, ", ", name);
    return bad_field(field.substr(0, max_name_bytes), "is unknown; the fields are " + names);
  }
  return {};
}

template <class T>
Result<std::optional<T>> optional_field(const Json& body, const char* field, const char* type) {
  if (!body.contains(field)) return std::optional<T>();
  T value{};
  if (!read_json(body[field], value, Strictness::complete)) return bad_field(field, std::string("must be ") + type);
  return std::optional(std::move(value));
}

Result<std::string> required_text(const Json& body, const char* field) {
  HANSA_TRY(auto text, optional_field<std::string>(body, field, "a string"));
  if (!text) return bad_field(field, "is missing");
  return *std::move(text);
}

Result<void> check_password(const std::string& password) {
  if (password.size() < min_password_bytes || password.size() > max_password_bytes) {
    return bad_field("password", fmt::format("must have {} to {} bytes", min_password_bytes, max_password_bytes));
  }
  if (std::ranges::any_of(password, is_control)) return bad_field("password", "must have no control characters");
  if (accounts::is_api_key(password)) return bad_field("password", "must not have the form of an API key");
  return {};
}

Result<void> normalize_groups(std::vector<std::string>& groups) {
  std::ranges::sort(groups);
  groups.erase(std::ranges::unique(groups).begin(), groups.end());
  if (groups.size() > max_groups) return bad_field("groups", fmt::format("may have at most {} names", max_groups));
  for (const std::string& group : groups) {
    if (group.empty() || group.size() > max_name_bytes || std::ranges::any_of(group, is_control)) {
      return bad_field("groups",
                       fmt::format("a name must have 1 to {} bytes and no control characters", max_name_bytes));
    }
    // The reserved group is refused in any case of letters, because access rules ignore the case of groups.
    if (strings::equal_ignoring_case(group, administrators_group)) {
      return bad_field("groups", std::string(administrators_group) + " is reserved; set admin instead");
    }
  }
  return {};
}

Result<Change> read_change(const Json& body) {
  Change change;
  HANSA_TRY(change.password, optional_field<std::string>(body, "password", "a string"));
  if (change.password) HANSA_RETURN_IF_ERROR(check_password(*change.password));
  HANSA_TRY(change.groups, optional_field<std::vector<std::string>>(body, "groups", "a list of strings"));
  if (change.groups) HANSA_RETURN_IF_ERROR(normalize_groups(*change.groups));
  HANSA_TRY(change.admin, optional_field<bool>(body, "admin", "true or false"));
  HANSA_TRY(change.disabled, optional_field<bool>(body, "disabled", "true or false"));
  HANSA_TRY(const auto keep, optional_field<bool>(body, "keepApiKeys", "true or false"));
  if (keep && !change.password) return bad_field("keepApiKeys", "needs a password");
  change.keep_api_keys = keep.value_or(false);
  HANSA_TRY(const auto version, optional_field<std::string>(body, "version", "a string"));
  if (version == "") return bad_field("version", "must not be empty");
  change.version = version.value_or("");
  return change;
}

Result<std::string> hash_to_import(const FileLine& line) {
  const auto refuse = [&line](const std::string& problem) {
    return bad_field("htpasswd", fmt::format("nothing was imported; line {}: {}", line.number, problem));
  };
  if (line.name.empty()) return refuse("must have the form NAME:HASH");
  if (!is_user_name(line.name)) return refuse("the name " + name_rule());
  if (line.is_locked()) return std::string();
  const auth::Htpasswd parsed = auth::Htpasswd::parse("user:" + std::string(line.hash));  // It removes a comment.
  const std::string hash = parsed.size() == 1 ? parsed.hashes().begin()->second : std::string();
  const unsigned cost = bcrypt_cost_of(hash);
  const unsigned rounds = sha_rounds_of(hash);
  if (cost == 0 && rounds == 0) {
    return refuse("is not a complete bcrypt or SHA-crypt hash; use htpasswd -B, or lock the user with ! as the hash");
  }
  if (cost > max_bcrypt_cost || rounds > max_sha_rounds) {
    return refuse(fmt::format("the hash exceeds the bcrypt cost {} or {} rounds of SHA-crypt; use htpasswd -B -C 10",
                              max_bcrypt_cost, max_sha_rounds));
  }
  return hash;
}

}  // namespace

Error field_error(ErrorCode code, const std::string& field, const std::string& problem) {
  return make_error(code, Subject::request, field + ": " + problem).with_details({{"field", field}});
}

bool is_user_name(std::string_view name) {
  const auto is_allowed = [](char c) { return is_letter_or_digit(c) || std::string_view("._-+@").contains(c); };
  return !name.empty() && name.size() <= max_name_bytes && is_letter_or_digit(name.front()) &&
         std::ranges::all_of(name, is_allowed);
}

Result<NewUser> parse_new_user(const Json& body) {
  HANSA_RETURN_IF_ERROR(check_fields(body, {"name", "password", "groups", "admin", "disabled"}));
  NewUser user;
  HANSA_TRY(user.name, required_text(body, "name"));
  if (!is_user_name(user.name)) return bad_field("name", name_rule());
  HANSA_RETURN_IF_ERROR(required_text(body, "password"));
  HANSA_TRY(user.values, read_change(body));
  return user;
}

Result<Change> parse_change(const Json& body) {
  HANSA_RETURN_IF_ERROR(check_fields(body, {"password", "keepApiKeys", "groups", "admin", "disabled", "version"}));
  HANSA_TRY(Change change, read_change(body));
  // A new list of groups needs the version, because it would otherwise undo an edit that the caller has not seen.
  if (change.groups && change.version.empty()) return bad_field("version", "is needed to replace the groups");
  return change;
}

Result<OwnPasswordChange> parse_own_password_change(const Json& body) {
  HANSA_RETURN_IF_ERROR(check_fields(body, {"currentPassword", "password", "keepApiKeys"}));
  OwnPasswordChange request;
  HANSA_TRY(request.current_password, required_text(body, "currentPassword"));
  HANSA_RETURN_IF_ERROR(required_text(body, "password"));
  HANSA_TRY(request.change, read_change(body));
  return request;
}

Result<PasswordHashes> parse_import(const Json& body) {
  HANSA_RETURN_IF_ERROR(check_fields(body, {"htpasswd"}));
  HANSA_TRY(const std::string text, required_text(body, "htpasswd"));
  PasswordHashes hashes;
  for (const FileLine& line : lines_of_file(text)) {
    HANSA_TRY(hashes[std::string(line.name)], hash_to_import(line));  // The last line of a name wins, as in a login.
  }
  if (hashes.empty()) return bad_field("htpasswd", "has no users");
  return hashes;
}

}  // namespace hansa::users
