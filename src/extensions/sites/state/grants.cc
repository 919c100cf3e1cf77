#include "extensions/sites/state/grants.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/crypto/digest.h"
#include "base/strings.h"
#include "extensions/accounts/records.h"
#include "extensions/namespaces/records.h"

namespace hansa::sites {
namespace {

constexpr std::size_t grant_hash_digits = 16;
constexpr std::string_view role_grant = "role:";  // Continues with the grantee and one digit for the level.
constexpr std::string_view expiry_grant = "after:";
// Accompanies the revocation of "public" if the namespace has become internal. Without it, or at a site that does not
// know it, that revocation makes the namespace private.
constexpr const char* stays_internal = "to:internal";

using GrantTable = std::map<std::string, std::string>;  // A grant is replaced if its text changes.

// Names may be long, and a record remembers many revocations.
std::string hashed_name(const std::string& name) {
  return crypto::sha256_hex(name).substr(0, grant_hash_digits);
}

// Each role includes the lower ones, so a demotion revokes only the levels above the new role.
Grants role_levels(const std::string& grantee, const Json& object) {
  const auto role = auth::parse_role(json_string(object, "role")).value_or(auth::Role::none);
  Grants levels;
  for (int level = 1; level <= std::to_underlying(role); ++level)
    levels.push_back(std::string(role_grant) + grantee + std::to_string(level));
  return levels;
}

Json logged_in_json() {
  const namespaces::Member member = namespaces::logged_in_member();
  return {{"group", member.is_group}, {"name", member.name}, {"source", member.source}, {"role", member.role}};
}

// An internal namespace has this grant, and so has a public one.
std::string logged_in_grant() {
  return grants_of_member(logged_in_json()).front();
}

void add_identity_grants(const Json& value, GrantTable& table) {
  for (const auto& [origin, binding] : json_member(value, "bindings").items()) {
    table["source:" + origin] = json_string(binding, "subject");
    if (!json_flag(binding, "withdrawn")) table["confirmed:" + origin];
    for (const auto& group : json_strings(json_member(value, "groups"), origin)) table[group_grant(origin, group)];
  }
}

GrantTable grant_table(Shared kind, const Json& value) {
  GrantTable table;
  if (kind == Shared::identity) add_identity_grants(value, table);
  if (value.is_null() || kind == Shared::identity) return table;
  table[whole_record];
  if (!json_flag(value, "disabled") && !json_flag(value, "suspended") && json_number(value, "deleted") == 0 &&
      !json_string(value, "store").starts_with(namespaces::suspended_mark)) {
    table["enabled"];
  }
  if (kind == Shared::user) {
    table["secret"] = json_string(value, "hash");
    table["keys"] = json_string(value, "keyStamp");
    if (json_flag(value, "admin")) table["admin"];
    for (const auto& group : json_strings(value, "groups")) table[group_grant("", group)];
  } else if (kind == Shared::robot) {
    table["secret"] = json_string(value, "hash");
    for (const auto& level : role_levels("", value)) table[level];
  } else if (kind == Shared::name_space) {
    if (json_flag(value, "public")) table["public"];
    if (json_flag(value, "public")) table[logged_in_grant()];
    for (const Json& member : json_member(value, "members")) {
      for (const auto& level : grants_of_member(member)) table[level];
    }
  }
  return table;
}

// Removes a set of grants from the values of each kind.
class Revoker {
 public:
  explicit Revoker(const Grants& grants) : grants_(grants.begin(), grants.end()) {}

  bool names(const std::string& grant) const { return grants_.contains(grant); }
  bool ends(const std::string& grant) const { return names(grant) || names(every_grant); }

  void from_user(Json& user) const {
    if (ends("enabled")) user["disabled"] = true;
    if (ends("admin")) user["admin"] = false;
    if (ends("secret")) user["hash"] = "!";  // crypt(3) never returns it.
    if (ends("secret") || ends("enabled")) user["loginStamp"] = "!" + json_string(user, "loginStamp");
    if (ends("keys")) user["keyStamp"] = "!" + json_string(user, "keyStamp");
    user["groups"] = remaining_groups("", json_strings(user, "groups"));
  }

  void from_robot(Json& robot) const {
    if (!lower_role(robot, role_levels("", robot)) || ends("enabled")) robot["disabled"] = true;
    if (ends("secret")) robot["hash"] = robot["secretId"] = "revoked";
    shorten_life(robot);
  }

  void from_namespace(Json& record, std::int64_t time_ms) const {
    const bool to_private = ends(logged_in_grant()) || (ends("public") && !names(stays_internal));
    const bool to_internal = !to_private && ends("public") && json_flag(record, "public");
    if (to_private || to_internal) record["public"] = false;
    if (names("enabled") && json_number(record, "deleted") == 0)
      record["deleted"] = static_cast<std::uint64_t>(time_ms);
    Json members = Json::array();
    for (Json member : json_member(record, "members")) {
      if ((to_private || to_internal) && json_string(member, "source") == namespaces::logged_in_source) continue;
      if (lower_role(member, grants_of_member(member))) members.push_back(std::move(member));
    }
    if (to_internal) members.push_back(logged_in_json());
    record["members"] = std::move(members);
  }

  void from_identity(Json& identity) const {
    const Json bindings = json_member(identity, "bindings");
    for (const auto& item : bindings.items()) {
      const std::string& origin = item.key();
      identity["groups"][origin] = remaining_groups(origin, json_strings(identity["groups"], origin));
      if (ends("confirmed:" + origin)) identity["bindings"][origin]["withdrawn"] = true;
      if (!ends("source:" + origin)) continue;
      identity["bindings"].erase(origin);
      identity["groups"].erase(origin);
    }
  }

  void shorten_life(Json& credential) const {
    for (const std::string& grant : grants_) {
      if (!grant.starts_with(expiry_grant)) continue;
      const auto end_ms = strings::parse_number<std::uint64_t>(grant.substr(expiry_grant.size())).value_or(0);
      const std::uint64_t stored_ms = json_number(credential, "expires");
      if (end_ms != 0 && (stored_ms == 0 || end_ms < stored_ms)) credential["expires"] = end_ms;
    }
  }

 private:
  // Returns false if no level remains.
  bool lower_role(Json& grantee, const Grants& levels) const {
    const auto first = std::ranges::find_if(levels, [this](const std::string& level) { return ends(level); });
    if (first == levels.end()) return true;
    if (first == levels.begin()) return false;
    grantee["role"] = auth::to_string(static_cast<auth::Role>(first - levels.begin()));
    return true;
  }

  std::vector<std::string> remaining_groups(const std::string& origin, std::vector<std::string> groups) const {
    std::erase_if(groups, [&](const std::string& group) { return ends(group_grant(origin, group)); });
    return groups;
  }

  const std::set<std::string> grants_;
};

// The binding of a local user follows from the user's own record.
Json shared_identity(const Json& account) {
  Json bindings = Json::object();
  Json groups = Json::object();
  for (const auto& [origin, binding] : json_member(account, "bindings").items()) {
    if (origin == accounts::local_origin) continue;
    bindings[origin] = {{"subject", json_string(binding, "subject")},
                        {"confirmed", json_number(binding, "confirmed")},
                        {"withdrawn", json_flag(binding, "withdrawn")}};
  }
  for (const auto& [origin, names] : json_member(account, "groups").items()) {
    if (bindings.contains(origin) || origin == accounts::zot_origin) groups[origin] = names;
  }
  if (bindings.empty() && groups.empty()) return nullptr;
  return {{"bindings", std::move(bindings)},
          {"groups", std::move(groups)},
          {"importedOrigin", json_string(account, "importedOrigin")},
          {"unboundSince", json_number(account, "unboundSince")}};
}

}  // namespace

Shared shared_kind_of(std::string_view key) {
  const catalog::RecordKind* const kind = catalog::kind_of_key(key);
  return kind != nullptr ? kind->shared : Shared::no;
}

std::string name_in(std::string_view key) {
  return std::string(key.substr(catalog::kind_of_key(key)->key.size()));
}

std::string label_of(std::string_view key) {
  switch (shared_kind_of(key)) {
    case Shared::user: return "user " + name_in(key);
    case Shared::identity: return "identity " + name_in(key);
    case Shared::name_space: return "namespace " + name_in(key);
    case Shared::robot: return "robot " + name_in(key);
    case Shared::api_key: return "key " + name_in(key);
    case Shared::trusted_key: return "trusted key " + name_in(key);
    case Shared::no: break;
  }
  return std::string(key);
}

Json shared_part(Shared kind, Json stored) {
  if (!stored.is_object()) return nullptr;
  if (kind == Shared::identity) return shared_identity(stored);
  stored.erase("op");
  if (kind == Shared::api_key) stored.erase("used");
  return stored;
}

std::string group_grant(const std::string& origin, const std::string& group) {
  return "group:" + hashed_name(origin + "\n" + group);
}

Grants grants_of_member(const Json& member) {
  const std::string name = json_string(member, "name");
  const std::string grantee = json_flag(member, "group") ? "group\n" + strings::lower(name) : "user\n" + name;
  return role_levels(
      hashed_name(json_string(member, "source") + "\n" + json_string(member, "subject") + "\n" + grantee), member);
}

Grants lost_grants(Shared kind, const Json& from, const Json& to) {
  const GrantTable kept = grant_table(kind, to);
  Grants lost;
  for (const auto& [grant, text] : grant_table(kind, from)) {
    if (const auto found = kept.find(grant); found != kept.end() && found->second == text) continue;
    // The lowest lost level of a role implies the higher ones, which follow it in the table.
    const bool is_implied =
        grant.starts_with(role_grant) && !lost.empty() && lost.back().starts_with(grant.substr(0, grant.size() - 1));
    if (!is_implied) lost.push_back(grant);
  }
  return lost;
}

Grants revoked_grants(Shared kind, const Json& from, const Json& to) {
  if (from.is_null()) return {};
  if (to.is_null() && kind != Shared::identity) return {whole_record};
  Grants lost = lost_grants(kind, from, to);
  const bool ends_public = std::ranges::count(lost, "public") > 0;
  const bool ends_internal = std::ranges::count(lost, logged_in_grant()) > 0;
  if (ends_public != ends_internal) lost.emplace_back(ends_public ? stays_internal : "public");
  const std::uint64_t before_ms = json_number(from, "expires");
  const std::uint64_t after_ms = json_number(to, "expires");
  if (after_ms != 0 && (before_ms == 0 || after_ms < before_ms))
    lost.push_back(std::string(expiry_grant) + std::to_string(after_ms));
  return lost;
}

bool ends_with_grant(const std::string& grant, const std::string& revoked) {
  if (!revoked.starts_with(role_grant)) return revoked == grant || revoked == whole_record;
  return grant >= revoked && grant.starts_with(std::string_view(revoked).substr(0, revoked.size() - 1));
}

Json without_grants(Shared kind, Json value, const Grants& grants, std::int64_t time_ms) {
  const Revoker revoker(grants);
  if (!value.is_object() || revoker.names(whole_record)) return nullptr;
  switch (kind) {
    case Shared::user: revoker.from_user(value); break;
    case Shared::identity: revoker.from_identity(value); break;
    case Shared::name_space: revoker.from_namespace(value, time_ms); break;
    case Shared::robot: revoker.from_robot(value); break;
    case Shared::api_key: revoker.shorten_life(value); [[fallthrough]];
    case Shared::trusted_key:
    case Shared::no: return revoker.ends("enabled") ? Json() : value;
  }
  return value;
}

}  // namespace hansa::sites
