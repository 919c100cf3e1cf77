#include "extensions/namespaces/pending_members.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/crypto/digest.h"
#include "extensions/accounts/stored.h"
#include "registry/permissions.h"

namespace hansa::namespaces {
namespace {

// A short hash keeps the record small, whatever the length of the names.
std::string former_member_id(const Member& member) {
  constexpr std::size_t digits = 12;
  return crypto::sha256_hex(member.source + "\n" + member.name).substr(0, digits);
}

// Returns false for a login that was admitted without a binding, or whose name has been released meanwhile.
Result<bool> holds_its_name(catalog::Snapshot& view, const auth::Login& login, meta::Commit& commit) {
  const std::string source = auth::source_of(login);
  if (source == accounts::htpasswd_origin) return true;
  const std::string key = accounts::keys::user(login.identity.user);
  HANSA_TRY(const auto account, catalog::find_for_update<accounts::UserRecord>(view, key, commit));
  const accounts::Binding* const binding = account ? account->binding_of(source) : nullptr;
  return binding != nullptr && binding->subject == login.subject;
}

}  // namespace

void remember_former_member(Namespace& record, const Member& member) {
  if (member.is_group || member.pending || member.source == auth::robot_source) return;
  std::vector<std::string>& ids = record.former_members;
  std::string id = former_member_id(member);
  std::erase(ids, id);
  if (ids.size() >= max_former_members) ids.erase(ids.begin());
  ids.push_back(std::move(id));
}

bool was_member(const Namespace& record, const Member& member) {
  return std::ranges::count(record.former_members, former_member_id(member)) > 0;
}

Result<catalog::Plan> plan_bind_member(const catalog::Planning& planning, const std::string& name,
                                       const auth::Login& login, std::optional<Change>& bound) {
  bound.reset();
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_TRY(auto record, catalog::find_for_update<Namespace>(planning.view, keys::name_space(name), commit));
  HANSA_TRY(const bool holds_name, holds_its_name(planning.view, login, commit));
  if (!record || record->is_deleted() || !holds_name) return catalog::Plan{};
  const auto member = std::ranges::find_if(record->members, [&login](const Member& one) {
    return one.pending && !one.suspended && one.name == login.identity.user && one.source == auth::source_of(login);
  });
  if (member == record->members.end()) return catalog::Plan{};
  member->pending = false;
  member->subject = login.subject;
  bound = Change{'~', "member_changed", fmt::format("user {} ({})", member->name, member->source),
                 fmt::format("pending {0} -> {0}", member->role)};
  catalog::put_record(commit, keys::name_space(name), *record);
  HANSA_RETURN_IF_ERROR(note_change(planning, name, 0, commit));
  catalog::Plan plan = catalog::plan_of(std::move(commit));
  const catalog::Activity entry{registry::author_of(login.identity, ""), std::string(bound->action), name,
                                bound->object, bound->detail};
  catalog::add_activity(planning, entry, plan);
  return plan;
}

}  // namespace hansa::namespaces
