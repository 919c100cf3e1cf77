#include "extensions/sites/state/guard.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "base/strings.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/records/backup_records.h"
#include "extensions/namespaces/records.h"
#include "extensions/sites/state/edit.h"
#include "extensions/sites/state/terms.h"
#include "extensions/users/records.h"
#include "registry/auth/audit.h"

namespace hansa::sites {
namespace {

// A change of the shared part of a stored record.
struct SharedWrite {
  std::string key;
  Shared kind;
  Json before;
  Json after;

  bool replaces() const { return !before.is_null() && !after.is_null(); }
  std::set<std::string> changed_fields() const {
    std::set<std::string> names;
    for (const Json* value : {&before, &after}) {
      for (const auto& field : value->items()) {
        if (json_member(before, field.key()) != json_member(after, field.key())) names.insert(field.key());
      }
    }
    return names;
  }
  // Returns true for `hansa users disable`, `hansa robots enable` and the like.
  bool only_switches() const {
    const auto is_switch = [](const std::string& name) { return name == "disabled" || name == "loginStamp"; };
    return replaces() && std::ranges::all_of(changed_fields(), is_switch);
  }
  bool enables() const { return replaces() && std::ranges::count(lost_grants(kind, after, before), "enabled") > 0; }
};

Result<std::vector<SharedWrite>> shared_writes_of(catalog::Snapshot& view, const meta::Commit& commit) {
  std::vector<SharedWrite> writes;
  const auto add = [&](const std::string& key, std::string_view value) -> Result<void> {
    const Shared kind = shared_kind_of(key);
    if (kind == Shared::no) return {};
    HANSA_TRY(const auto stored, view.get(key));
    SharedWrite write{key, kind, shared_part(kind, stored ? parse_json(stored->value) : Json()),
                      shared_part(kind, parse_json(value))};
    bool changes = write.before != write.after;
    if (!changes && kind == Shared::robot && json_flag(write.after, "disabled")) {  // It may be disabled only here.
      HANSA_TRY(const Entry entry, read_entry(view, key));
      changes = !lost_grants(kind, entry.effective(), write.after).empty();
    }
    if (changes) writes.push_back(std::move(write));
    return {};
  };
  for (const meta::Put& put : commit.puts) HANSA_RETURN_IF_ERROR(add(put.key, put.value));
  for (const std::string& key : commit.deletes) HANSA_RETURN_IF_ERROR(add(key, "null"));
  return writes;
}

catalog::Author author_of_plan(const catalog::Plan& plan) {
  for (const meta::Put& put : plan.commit->puts) {
    if (!put.key.starts_with(catalog::activity_prefix)) continue;
    if (const auto activity = catalog::decode<catalog::ActivityRecord>(put.value)) return activity->author;
  }
  return plan.author;
}

std::string namespace_key_of(const SharedWrite& write) {
  const std::string name = name_in(write.key);
  return namespaces::keys::name_space(name.substr(0, name.find('/')));
}

// Finds the grants on whose authority an author changes a record.
class BasisFinder {
 public:
  BasisFinder(catalog::Snapshot& view, const catalog::Author& author) : view_(view), author_(author) {}

  Result<std::vector<Basis>> find(const SharedWrite& write) && {
    if (author_.user.empty() && write.kind == Shared::robot && write.before.is_null())
      HANSA_RETURN_IF_ERROR(add(namespace_key_of(write), {whole_record}));  // It ends with its namespace.
    if (author_.user.empty() || write.after.is_null() || write.kind == Shared::identity) return std::move(bases_);
    if (author_.method == auth::to_string(auth::Method::robot)) {
      const std::string id = author_.user.substr(std::min(auth::robot_prefix.size(), author_.user.size()));
      HANSA_RETURN_IF_ERROR(add(std::string(accounts::keys::robot_prefix) + id, {whole_record, "enabled", "secret"}));
      return std::move(bases_);
    }
    const bool by_key = author_.method == auth::to_string(auth::Method::api_key);
    if (by_key) HANSA_RETURN_IF_ERROR(add(accounts::keys::api_key(author_.credential), {whole_record}));
    HANSA_TRY(account_, read_object(view_, accounts::keys::user(author_.user)));
    of_user_ = {whole_record, "enabled", by_key ? "keys" : "secret"};
    if (write.kind != Shared::api_key) of_user_.emplace_back("admin");
    for (const auto& binding : json_member(account_, "bindings").items())
      of_identity_.push_back("source:" + binding.key());
    if (write.kind == Shared::name_space || write.kind == Shared::robot)
      HANSA_RETURN_IF_ERROR(add_roles(namespace_key_of(write)));
    HANSA_RETURN_IF_ERROR(add(users::key_of(author_.user), of_user_));
    HANSA_RETURN_IF_ERROR(add(accounts::keys::user(author_.user), of_identity_));
    return std::move(bases_);
  }

 private:
  Result<void> add(const std::string& key, Grants grants) {
    HANSA_TRY(const Entry entry, read_entry(view_, key));
    if (!entry.value.is_null() && !grants.empty()) bases_.push_back(basis_in(entry, std::move(grants)));
    return {};
  }

  // Only the groups of local users are all stored. The author may be in any other.
  bool add_group(const Json& member) {
    const std::string origin = json_string(member, "source");
    const bool is_local = origin == accounts::local_origin;
    for (const std::string& group : json_strings(json_member(account_, "groups"), origin)) {
      if (!strings::equal_ignoring_case(group, json_string(member, "name"))) continue;
      (is_local ? of_user_ : of_identity_).push_back(group_grant(is_local ? "" : origin, group));
      return true;
    }
    return !is_local;
  }

  Result<void> add_roles(const std::string& key) {
    HANSA_TRY(const Json record, read_object(view_, key));
    Grants roles = {whole_record};
    for (const Json& member : json_member(record, "members")) {
      if (auth::parse_role(json_string(member, "role")) != auth::Role::owner) continue;
      if (json_flag(member, "group") ? add_group(member) : json_string(member, "name") == author_.user)
        std::ranges::move(grants_of_member(member), std::back_inserter(roles));
    }
    return add(key, std::move(roles));
  }

  catalog::Snapshot& view_;
  const catalog::Author& author_;
  Json account_;
  Grants of_user_;
  Grants of_identity_;
  std::vector<Basis> bases_;
};

// Takes only the fields that the commit changes, because the others may show a local disable.
Json value_after(const SharedWrite& write, Json value) {
  if (!write.replaces() || value.is_null() || write.kind == Shared::identity) return write.after;
  std::set<std::string> fields = write.changed_fields();
  if (write.only_switches()) fields.insert("disabled");
  for (const std::string& name : fields) {
    value.erase(name);
    if (write.after.contains(name)) value[name] = write.after[name];
  }
  return value;
}

std::size_t attributed_bytes(Entry entry) {
  entry.revocations.clear();
  entry.versions.clear();
  return format_json(entry_json(entry)).size() + format_json(entry.value).size();
}

// No size refuses a revocation, although "maintainer" is longer than "owner" and a deletion adds its time.
Result<void> check_growth(const SharedWrite& write, const Entry& before, const Entry& after) {
  constexpr std::size_t reserve_for_revocations = 4 * KiB;
  const std::size_t bytes = format_json(write.after).size();
  const bool only_revokes = !revoked_grants(write.kind, write.before, write.after).empty() &&
                            lost_grants(write.kind, write.after, write.before).empty();
  const std::size_t reserve = only_revokes ? reserve_for_revocations : 0;
  if (bytes > std::max(format_json(write.before).size(), max_shared_bytes + reserve))
    return check_shared_size(write.key, write.after);
  if (attributed_bytes(after) <= std::max(attributed_bytes(before), max_attributed_bytes + reserve)) return {};
  return make_error(ErrorCode::invalid, Subject::request,
                    fmt::format("the {} and the {} logins that granted its roles exceed the {} bytes that paired sites "
                                "record; replace members by a group, or remove some and add them again with one login",
                                label_of(write.key), after.grantors.size(), max_attributed_bytes));
}

Result<void> record_at_primary(AccessEdit& edit, const Term& term, const catalog::Author& author,
                               const SharedWrite& write) {
  HANSA_TRY(const Entry entry, edit.entry(write.key));
  HANSA_TRY(auto bases, BasisFinder(edit.planning().view, author).find(write));
  if (!write.replaces() || write.enables()) HANSA_RETURN_IF_ERROR(edit.set_mark(disabled_prefix, write.key, false));
  HANSA_RETURN_IF_ERROR(edit.set_mark(discarded_prefix, write.key, false));
  Json value = value_after(write, entry.effective());
  const Entry changed = with_change(entry, std::move(value), term, edit.now_ms(), std::move(bases));
  HANSA_RETURN_IF_ERROR(check_growth(write, entry, changed));
  return edit.put_entry(changed);
}

// A key that this site removes on its own, because its files or its directory lack the owner, ends only here.
Result<void> end_key_at_secondary(AccessEdit& edit, const Pairing& pairing, bool by_request, const Entry& entry) {
  if (by_request) {
    const Revocation revocation{edit.planning().operation, edit.now_ms(), pairing.group.term.epoch, {whole_record}};
    return edit.put_entry(with_revocations(entry, {revocation}));
  }
  const std::uint64_t expires_ms = json_number(entry.value, "expires");
  return edit.set_mark(disabled_prefix, entry.key, expires_ms == 0 || std::cmp_greater(expires_ms, edit.now_ms()));
}

// Shares what an identity provider has told this site. Every site asks its own files and its own directory.
Result<void> revoke_from_identity(AccessEdit& edit, const Pairing& pairing, const SharedWrite& write) {
  HANSA_TRY(const Entry entry, edit.entry(write.key));
  HANSA_TRY(const Json stored, edit.peek(write.key));
  const Json granted = entry.effective();
  const Grants lost = lost_grants(write.kind, write.before, write.after);
  Grants ended;
  for (const auto& [origin, binding] : json_member(granted, "bindings").items()) {
    const Json& own = json_member(json_member(stored, "bindings"), origin);
    if (!origin.starts_with(accounts::openid_origin_prefix) ||
        json_string(own, "subject") != json_string(binding, "subject"))
      continue;
    // Without a token, this site has released the name without asking the provider.
    if (std::ranges::count(lost, "source:" + origin) > 0 && json_string(own, "refresh").empty()) continue;
    // The other sites keep the binding as a withdrawn one, because keys without a binding stay valid for some time.
    if (!json_flag(binding, "withdrawn")) ended.push_back("confirmed:" + origin);
    for (const std::string& group : json_strings(json_member(granted, "groups"), origin))
      ended.push_back(group_grant(origin, group));
  }
  std::erase_if(ended, [&](const std::string& grant) { return std::ranges::count(lost, grant) == 0; });
  if (ended.empty()) return {};
  // One source for each site lets its old revocations be summarized.
  Revocation revocation{"site " + pairing.name(), edit.now_ms(), pairing.group.term.epoch, std::move(ended)};
  if (!entry.revocations.empty()) revocation.time_ms = std::max(edit.now_ms(), entry.revocations.back().time_ms + 1);
  return edit.put_entry(with_revocations(entry, {revocation}));
}

// A disable gives the user a new login stamp. The other sites must still recognize it once the disable is lifted.
void keep_shared_stamp(const SharedWrite& write, meta::Commit& commit) {
  const std::string before = json_string(write.before, "loginStamp");
  const std::string after = json_string(write.after, "loginStamp");
  if (!write.replaces() || before == after) return;
  const std::string extended = accounts::shared_stamp(before) + accounts::site_stamp_separator + after;
  for (meta::Put& put : commit.puts)
    put.value = strings::replace_all(put.value, format_json(after), format_json(extended));
}

bool has_suspension(const Json& value) {
  const auto is_marked = [](const Json& object, const char* field) {
    return json_string(object, field).starts_with(namespaces::suspended_mark);
  };
  const Json& members = json_member(value, "members");
  return json_flag(value, "suspended") || json_flag(value, "publicSuspended") || is_marked(value, "store") ||
         std::any_of(members.begin(), members.end(), [&](const Json& member) { return is_marked(member, "role"); });
}

Result<void> check_at_secondary(AccessEdit& edit, const Pairing& pairing, const catalog::Author& author,
                                const SharedWrite& write) {
  if (write.kind == Shared::identity) return revoke_from_identity(edit, pairing, write);
  if (mutant(Mutant::site_grants_as_secondary)) return {};
  HANSA_TRY(const Entry entry, edit.entry(write.key));
  const Json granted = entry.effective();
  if (write.after.is_null() && granted.is_null()) return {};
  if (write.kind == Shared::api_key) {
    if (write.after.is_null()) return end_key_at_secondary(edit, pairing, !author.method.empty(), entry);
    if (write.replaces() && !write.enables()) return {};  // This site applies its own settings to the key.
  }
  if (write.only_switches() && json_flag(write.after, "disabled"))
    return edit.set_mark(disabled_prefix, write.key, true);
  if (!write.replaces() || !lost_grants(write.kind, write.after, granted).empty()) return not_the_primary(pairing);
  if (write.only_switches()) return edit.set_mark(disabled_prefix, write.key, false);
  // The operator of a restore suspends and resumes grants. The first copy from the primary replaces that review.
  const bool resumes = has_suspension(write.before) && lost_grants(write.kind, write.before, write.after).empty();
  const bool suspends = has_suspension(write.after) && author.method.empty();
  if (resumes || suspends) return {};
  return not_the_primary(pairing);
}

// The robots of the primary's namespace arrive while it waits for the removal of an earlier one of the same name.
Result<bool> belongs_to_next_namespace(AccessEdit& edit, const SharedWrite& write, const meta::Commit& commit) {
  if (write.kind != Shared::robot || std::ranges::count(commit.deletes, namespace_key_of(write)) == 0) return false;
  HANSA_TRY(const Entry entry, edit.entry(write.key));
  return !entry.effective().is_null();
}

Error too_many_changes(const std::vector<SharedWrite>& writes) {
  const bool has_robots = std::ranges::count(writes, Shared::robot, &SharedWrite::kind) > 0;
  return make_error(
      ErrorCode::invalid, Subject::request,
      fmt::format(
          "paired sites cannot record these {} changes at once; {}", writes.size(),
          has_robots ? fmt::format("add, change or delete the robots first, at most {} in one step", max_shared_changes)
                     : "make them in smaller steps"));
}

}  // namespace

Result<void> check_shared_size(const std::string& key, const Json& value) {
  if (format_json(value).size() <= max_shared_bytes) return {};
  return make_error(
      ErrorCode::invalid, Subject::request,
      fmt::format("the {} exceeds the {} bytes that paired sites share; replace members by a group, or remove rules",
                  label_of(key), max_shared_bytes));
}

Result<void> guard_access(const catalog::Planning& planning, catalog::Plan& plan) {
  meta::Commit& commit = *plan.commit;
  const bool restores = !commit.puts.empty() && commit.puts.back().key == catalog::restore_key;
  if (restores || plan.author.method == exchange_method) return {};
  HANSA_TRY(const auto writes, shared_writes_of(planning.view, commit));
  // The deletion of a namespace begins with this step, and must be refused before it removes anything.
  const bool closes = std::ranges::any_of(
      commit.deletes, [](const std::string& key) { return key.starts_with(catalog::open_marker_key("")); });
  if (writes.empty() && !closes) return {};
  AccessEdit edit(planning);
  HANSA_TRY(const auto pairing, edit.pairing());
  if (!pairing) return edit.add_to(commit);
  if (closes && !pairing->is_primary()) return not_the_primary(*pairing);
  const catalog::Author author = author_of_plan(plan);
  for (const SharedWrite& write : writes) {
    HANSA_TRY(const bool stays, pairing->is_primary() ? false : belongs_to_next_namespace(edit, write, commit));
    if (stays) {
      std::erase(commit.deletes, write.key);
      continue;
    }
    HANSA_RETURN_IF_ERROR(pairing->is_primary() ? record_at_primary(edit, pairing->group.term, author, write)
                                                : check_at_secondary(edit, *pairing, author, write));
    if (!pairing->is_primary()) keep_shared_stamp(write, commit);
  }
  HANSA_RETURN_IF_ERROR(edit.add_to(commit));
  if (meta::check_limits(commit)) return {};
  return too_many_changes(writes);
}

}  // namespace hansa::sites
