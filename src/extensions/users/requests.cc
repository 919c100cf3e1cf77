#include "extensions/users/requests.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/strings.h"
#include "extensions/accounts/api_keys.h"
#include "extensions/users/password_file.h"
#include "extensions/users/records.h"
#include "registry/auth/htpasswd.h"

namespace hansa::users {
namespace {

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

Result<void> check_password(const std::string& password) {
  if (std::ranges::any_of(password, is_control)) return invalid_field("password", "must have no control characters");
  if (accounts::is_api_key(password)) return invalid_field("password", "must not have the form of an API key");
  return {};
}

Result<void> check_group(const std::string& group) {
  if (group.empty() || group.size() > max_name_bytes || std::ranges::any_of(group, is_control)) {
    return invalid_field("groups",
                         fmt::format("a name must have 1 to {} bytes and no control characters", max_name_bytes));
  }
  // The reserved group is refused in upper and lower case, because access rules ignore the case of groups.
  if (strings::equal_ignoring_case(group, administrators_group)) {
    return invalid_field("groups", std::string(administrators_group) + " is reserved; set admin instead");
  }
  return {};
}

Result<std::string> hash_to_import(const FileLine& line) {
  const auto refuse = [&line](const std::string& problem) {
    return field_error(ErrorCode::invalid, "htpasswd",
                       fmt::format("nothing was imported; line {}: {}", line.number, problem));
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

bool is_user_name(std::string_view name) {
  const auto is_allowed = [](char c) { return is_letter_or_digit(c) || std::string_view("._-+@").contains(c); };
  return !name.empty() && name.size() <= max_name_bytes && is_letter_or_digit(name.front()) &&
         std::ranges::all_of(name, is_allowed);
}

Result<void> check_user_name(std::string_view name) {
  if (!is_user_name(name)) return invalid_field("name", name_rule());
  return {};
}

Result<Change> checked(Change change) {
  if (change.password) HANSA_RETURN_IF_ERROR(check_password(*change.password));
  if (change.keep_api_keys && !change.password) return invalid_field("keepApiKeys", "needs a password");
  if (!change.groups) return change;
  std::ranges::sort(*change.groups);
  change.groups->erase(std::ranges::unique(*change.groups).begin(), change.groups->end());
  for (const std::string& group : *change.groups) HANSA_RETURN_IF_ERROR(check_group(group));
  return change;
}

Result<PasswordHashes> parse_import(std::string_view htpasswd) {
  PasswordHashes hashes;
  for (const FileLine& line : lines_of_file(htpasswd)) {
    HANSA_TRY(hashes[std::string(line.name)], hash_to_import(line));  // The last line of a name wins, as in a login.
  }
  if (hashes.empty()) return field_error(ErrorCode::invalid, "htpasswd", "has no users");
  return hashes;
}

}  // namespace hansa::users
