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

std::optional<std::string> read_password(RequestFields& body) {
  auto password = body.optional<std::string>("password");
  if (!password) return password;
  if (password->size() < min_password_bytes || password->size() > max_password_bytes) {
    body.refuse("password", fmt::format("must have {} to {} bytes", min_password_bytes, max_password_bytes));
  }
  if (std::ranges::any_of(*password, is_control)) body.refuse("password", "must have no control characters");
  if (accounts::is_api_key(*password)) body.refuse("password", "must not have the form of an API key");
  return password;
}

std::optional<std::vector<std::string>> read_groups(RequestFields& body) {
  auto groups = body.optional<std::vector<std::string>>("groups");
  if (!groups) return groups;
  std::ranges::sort(*groups);
  groups->erase(std::ranges::unique(*groups).begin(), groups->end());
  if (groups->size() > max_groups) body.refuse("groups", fmt::format("may have at most {} names", max_groups));
  for (const std::string& group : *groups) {
    if (group.empty() || group.size() > max_name_bytes || std::ranges::any_of(group, is_control)) {
      body.refuse("groups", fmt::format("a name must have 1 to {} bytes and no control characters", max_name_bytes));
    }
    // The reserved group is refused in upper and lower case, because access rules ignore the case of groups.
    if (strings::equal_ignoring_case(group, administrators_group)) {
      body.refuse("groups", std::string(administrators_group) + " is reserved; set admin instead");
    }
  }
  return groups;
}

Change read_values(RequestFields& body) {
  return {.password = read_password(body),
          .groups = read_groups(body),
          .admin = body.optional<bool>("admin"),
          .disabled = body.optional<bool>("disabled")};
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

Result<NewUser> parse_new_user(RequestFields& body) {
  NewUser user{.name = body.required<std::string>("name"), .values = read_values(body)};
  if (!is_user_name(user.name)) body.refuse("name", name_rule());
  body.require("password");
  HANSA_RETURN_IF_ERROR(body.finish());
  return user;
}

Result<Change> parse_change(RequestFields& body) {
  Change change = read_values(body);
  change.keep_api_keys = body.flag("keepApiKeys");
  if (body.has("keepApiKeys") && !change.password) body.refuse("keepApiKeys", "needs a password");
  change.version = body.word("version");
  // A new list of groups needs the version, because it would otherwise undo an edit that the caller has not seen.
  if (change.groups && change.version.empty()) body.refuse("version", "is needed to replace the groups");
  HANSA_RETURN_IF_ERROR(body.finish());
  return change;
}

Result<OwnPasswordChange> parse_own_password_change(RequestFields& body) {
  OwnPasswordChange request{.current_password = body.required<std::string>("currentPassword"),
                            .change = {.password = read_password(body), .keep_api_keys = body.flag("keepApiKeys")}};
  body.require("password");
  HANSA_RETURN_IF_ERROR(body.finish());
  return request;
}

Result<PasswordHashes> parse_import(RequestFields& body) {
  const auto text = body.required<std::string>("htpasswd");
  HANSA_RETURN_IF_ERROR(body.finish());
  PasswordHashes hashes;
  for (const FileLine& line : lines_of_file(text)) {
    HANSA_TRY(hashes[std::string(line.name)], hash_to_import(line));  // The last line of a name wins, as in a login.
  }
  if (hashes.empty()) return field_error(ErrorCode::invalid, "htpasswd", "has no users");
  return hashes;
}

}  // namespace hansa::users
