#include "extensions/sites/state/edit.h"

#include <utility>

#include "catalog/plan/record_writes.h"
#include "catalog/records/record_json.h"
#include "extensions/namespaces/plans.h"
#include "extensions/trust/records.h"

namespace hansa::sites {

Result<Entry> read_entry(meta::Snapshot& view, const std::string& key) {
  HANSA_TRY(auto stored, catalog::find_or_default<Entry>(view, std::string(entry_prefix) + key));
  stored.record.key = key;
  return std::move(stored.record);
}

Result<Json> read_object(meta::Snapshot& view, const std::string& key) {
  HANSA_TRY(const auto stored, view.get(key));
  if (stored == nullptr) return Json();
  Json value = parse_json(stored->value);
  if (!value.is_object()) return catalog::json::damaged(key, "it is not a JSON object");
  value.erase("op");
  return value;
}

Result<Json> AccessEdit::peek(const std::string& key) const {
  const auto found = slots_.find(key);
  if (found == slots_.end()) return read_object(planning_.view, key);
  return found->second.wanted;
}

Result<Json> AccessEdit::get(const std::string& key) {
  HANSA_TRY(Json value, peek(key));
  if (slots_.contains(key)) return value;
  HANSA_TRY(const meta::Revision mod, planning_.view.mod_of(key));
  slots_.emplace(key, Slot{mod, value, value});
  return value;
}

Result<void> AccessEdit::put(const std::string& key, Json value) {
  HANSA_RETURN_IF_ERROR(get(key));
  if (value.is_object()) value.erase("op");
  slots_[key].wanted = std::move(value);
  return {};
}

Result<std::optional<Pairing>> AccessEdit::pairing() {
  HANSA_TRY(Group group, get_record<Group>(std::string(group_key)));
  if (group.id.empty()) return std::nullopt;
  HANSA_TRY(Self self, get_record<Self>(std::string(self_key)));
  return std::optional(Pairing{std::move(group), std::move(self)});
}

Result<void> AccessEdit::put_pairing(const Pairing& pairing) {
  HANSA_RETURN_IF_ERROR(put_record(std::string(group_key), pairing.group));
  return put_record(std::string(self_key), pairing.self);
}

Result<Entry> AccessEdit::entry(const std::string& key) {
  HANSA_TRY(Entry found, get_record<Entry>(std::string(entry_prefix) + key));
  found.key = key;
  return found;
}

Result<bool> AccessEdit::has_mark(std::string_view prefix, const std::string& key) {
  HANSA_TRY(const Json mark, get(std::string(prefix) + key));
  return !mark.is_null();
}

Result<void> AccessEdit::set_mark(std::string_view prefix, const std::string& key, bool present) {
  const std::string mark = std::string(prefix) + key;
  HANSA_TRY(const Json stored, peek(mark));
  if (stored.is_null() != present) return {};
  return present ? put_record(mark, catalog::Marker{}) : put(mark, nullptr);
}

Result<void> AccessEdit::add_to(meta::Commit& commit) const {
  bool changes_trust = false;
  for (const auto& [key, slot] : slots_) {
    commit.compares.push_back({.key = key, .equals = slot.mod});
    if (slot.wanted == slot.stored) continue;
    if (slot.wanted.is_null()) {
      commit.deletes.push_back(key);
    } else {
      Json value = slot.wanted;
      value["op"] = commit.operation;
      commit.puts.push_back({.key = key, .value = format_json(value)});
    }
    const Shared kind = shared_kind_of(key);
    changes_trust = changes_trust || kind == Shared::trusted_key;
    if (kind != Shared::name_space && kind != Shared::robot) continue;
    const std::string name = name_in(key);
    const int added = kind == Shared::name_space && slot.mod == 0 ? 1 : 0;
    HANSA_RETURN_IF_ERROR(namespaces::note_change(planning_, name.substr(0, name.find('/')), added, commit));
  }
  return changes_trust ? trust::note_change(planning_.view, commit) : Result<void>();
}

Result<catalog::Plan> AccessEdit::finish() const {
  meta::Commit commit = catalog::empty_commit(planning_);
  HANSA_RETURN_IF_ERROR(add_to(commit));
  catalog::Plan plan = catalog::plan_of(std::move(commit));
  plan.author.method = exchange_method;
  return plan;
}

}  // namespace hansa::sites
