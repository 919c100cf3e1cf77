#include "extensions/sites/state/grants.h"

#include <algorithm>
#include <set>
#include <utility>

#include "extensions/namespaces/records.h"

namespace hansa::sites {
namespace {

// Returns the member without its role. Every role may read, so a change of the role alone grants no new read access.
// Other fields, such as a suspension, are still compared.
Json reader_in(Json member) {
  if (member.is_object()) member.erase("role");
  return member;
}

auth::Visibility visibility_in(const Json& record) {
  return namespaces::stored_visibility(json_string(record, "visibility"));
}

Json common_readers(const Json& own, const Json& wanted) {
  std::set<std::string> present;
  for (const Json& one : own) present.insert(format_json(reader_in(one)));
  Json common = Json::array();
  for (const Json& one : wanted) {
    if (present.contains(format_json(reader_in(one)))) common.push_back(one);
  }
  return common;
}

// Keeps the scopes of a robot that both values have. An empty list would allow everything, so a robot without a common
// scope is disabled instead.
void keep_common_scopes(const Json& own, Json& wanted) {
  const Json& present = json_member(own, "scopes");
  if (present.empty()) return;
  const Json& scopes = json_member(wanted, "scopes");
  const Json common = scopes.empty() ? present : common_readers(present, scopes);
  wanted["scopes"] = common.empty() ? present : common;
  if (common.empty()) wanted["disabled"] = true;
}

}  // namespace

bool is_same_object(const Json& one, const Json& other) {
  return !one.is_null() && !other.is_null() && json_member(one, "created") == json_member(other, "created");
}

Json without_new_grants(Shared kind, const Json& own, Json wanted) {
  if (kind == Shared::revocation || own == wanted) return wanted;
  if (!is_same_object(own, wanted)) {
    if (kind != Shared::name_space) return nullptr;
    Json closed = own.is_null() ? std::move(wanted) : own;
    closed.update({{"visibility", to_string(auth::Visibility::members)}, {"members", Json::array()}});
    return closed;
  }
  if (json_flag(wanted, "admin")) wanted["admin"] = json_flag(own, "admin");
  if (visibility_in(wanted) > visibility_in(own)) wanted["visibility"] = to_string(visibility_in(own));
  for (const char* restriction : {"disabled", "suspended", "deleted"}) {
    if (json_flag(own, restriction) || json_number(own, restriction) != 0) wanted[restriction] = own[restriction];
  }
  keep_common_scopes(own, wanted);
  if (kind == Shared::name_space) wanted["members"] = common_readers(json_member(own, "members"), wanted["members"]);
  if (kind == Shared::user) wanted["groups"] = common_readers(json_member(own, "groups"), wanted["groups"]);
  if (kind != Shared::identity) return wanted;
  for (auto& groups : wanted["groups"].items())
    groups.value() = common_readers(json_member(json_member(own, "groups"), groups.key()), groups.value());
  return wanted;
}

Json without_suspensions(Shared kind, Json value) {
  if (!is_access(kind) || !value.is_object()) return value;
  if (kind == Shared::user && json_flag(value, "suspended")) value["disabled"] = false;
  value.erase("suspended");
  if (kind != Shared::name_space) return value;
  const auth::Visibility suspended = namespaces::stored_visibility(json_string(value, "suspendedVisibility"));
  value["visibility"] = to_string(std::max(visibility_in(value), suspended));
  value.erase("suspendedVisibility");
  for (Json& member : value["members"]) {
    if (member.is_object()) member.erase("suspended");
  }
  return value;
}

bool revokes(Shared kind, const Json& before, const Json& after) {
  if (kind == Shared::revocation) return true;
  if (before.is_null()) return false;
  if (after.is_null() || without_new_grants(kind, after, before) != before) return true;
  for (const char* field : {"hash", "oldSecrets", "loginStamp", "keyStamp", "role", "expires", "bindings"}) {
    if (json_member(before, field) != json_member(after, field)) return true;
  }
  const Json& members = json_member(after, "members");
  for (const Json& member : json_member(before, "members")) {
    if (std::find(members.begin(), members.end(), member) == members.end()) return true;
  }
  return false;
}

}  // namespace hansa::sites
