#include "extensions/openid/profile.h"

#include <algorithm>

#include "base/json.h"

namespace hansa::openid {
namespace {

// Amazon Cognito sends the flag as a string.
bool confirms_email(const Json& claims, const std::string& email) {
  const Json& flag = json_member(claims, "email_verified");
  return json_text(claims, "email") == email && (flag == true || flag == "true");
}

// Returns the claim of this name or, for a name such as "realm_access.roles", the nested one. A name may itself
// contain dots, as URLs do.
const Json& find_claim(const Json& claims, const std::string& name) {
  if (claims.contains(name)) return claims[name];
  for (std::size_t dot = name.find('.'); dot != std::string::npos; dot = name.find('.', dot + 1)) {
    const Json& outer = json_member(claims, name.substr(0, dot));
    if (outer.is_object()) return find_claim(outer, name.substr(dot + 1));
  }
  return json_member(claims, name);
}

std::string claim_text(const Json& claims, const std::string& name) {
  const Json& value = find_claim(claims, name);
  if (value.is_number_integer()) return value.dump();
  return value.is_string() ? value.get<std::string>() : std::string();
}

void append_group(const Json& value, std::vector<std::string>& groups) {
  if (value.is_number_integer()) groups.push_back(value.dump());
  if (value.is_string() && value != "") groups.push_back(value.get<std::string>());
}

void append_groups(const Json& claim, std::vector<std::string>& groups) {
  if (!claim.is_array()) return append_group(claim, groups);
  for (const Json& value : claim) append_group(value, groups);
}

// A name with a colon could not use its API keys (RFC 7617, section 2), and could be that of a workload.
bool is_usable_name(std::string_view name) {
  return !name.empty() && name.size() <= max_username_bytes &&
         std::ranges::none_of(name, [](unsigned char c) { return c < ' ' || c == 0x7F || c == ':'; });
}

}  // namespace

Result<Profile> read_profile(std::string_view id_token_claims, std::string_view userinfo, const ClaimMapping& mapping) {
  const Json token = parse_json(id_token_claims);
  const Json info = parse_json(userinfo.empty() ? id_token_claims : userinfo);
  if (!info.is_object()) {
    return make_error(ErrorCode::unauthenticated, "the UserInfo response is not JSON; turn off its signing");
  }
  const std::string subject = json_text(token, "sub");
  if (subject.empty() || json_text(info, "sub") != subject) {
    return make_error(ErrorCode::unauthenticated, "the ID token and the UserInfo response lack a common subject");
  }
  const auto text_of = [&](const std::string& claim) {
    const std::string value = claim_text(info, claim);
    return value.empty() ? claim_text(token, claim) : value;
  };
  Profile profile{.name = mapping.username == email_claim ? "" : text_of(mapping.username), .email = text_of("email")};
  profile.email_verified = confirms_email(info, profile.email) || confirms_email(token, profile.email);
  append_groups(find_claim(token, mapping.groups), profile.groups);
  append_groups(find_claim(info, mapping.groups), profile.groups);
  profile.subject = subject;
  profile.session = json_text(token, "sid");
  return profile;
}

std::expected<User, Refusal> user_of(const Profile& profile, const ClaimMapping& mapping) {
  const std::string& name = profile.name.empty() ? profile.email : profile.name;
  User user{.name = mapping.username_prefix + name,
            .groups = {},
            .has_verified_address = profile.name.empty() && profile.email_verified,
            .subject = profile.subject,
            .session = profile.session,
            .refresh = profile.refresh};
  if (name.empty() || !is_usable_name(user.name)) {
    return std::unexpected(Refusal{Failure::no_username, "the claim \"" + mapping.username +
                                                             "\" is missing or too long, or has a colon or a control "
                                                             "character; check scopes and claimMapping.username"});
  }
  if (profile.name.empty() && !profile.email_verified && !mapping.allow_unverified_email) {
    return std::unexpected(Refusal{Failure::unverified_email,
                                   "the provider does not state that the address is verified; if users cannot choose "
                                   "their addresses, set claimMapping.allowUnverifiedEmail",
                                   user.name});
  }
  for (const std::string& group : profile.groups) user.groups.push_back(mapping.groups_prefix + group);
  std::ranges::sort(user.groups);
  user.groups.erase(std::ranges::unique(user.groups).begin(), user.groups.end());
  return user;
}

}  // namespace hansa::openid
