#include "extensions/sites/copy/edit.h"

#include <utility>

#include "catalog/plan/record_writes.h"
#include "extensions/namespaces/plans.h"
#include "extensions/trust/records.h"

namespace hansa::sites {

Result<Json> AccessEdit::peek(const std::string& key) const {
  if (const auto found = slots_.find(key); found != slots_.end()) return found->second.wanted;
  HANSA_TRY(const auto stored, planning_.view.get(key));
  return stored == nullptr ? Result<Json>(Json()) : value_of(Shared::no, stored->value);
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

Result<void> AccessEdit::set_mark(const std::string& key, bool present) {
  HANSA_TRY(const Json stored, peek(key));
  if (stored.is_null() != present) return {};
  return present ? put_record(key, catalog::Marker{}) : put(key, nullptr);
}

Result<catalog::Plan> AccessEdit::finish() const {
  meta::Commit commit = catalog::empty_commit(planning_);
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
    const Shared kind = kind_of(key);
    changes_trust = changes_trust || kind == Shared::trusted_key;
    if (kind != Shared::name_space && kind != Shared::robot) continue;
    const int added = kind == Shared::name_space ? int{slot.stored.is_null()} - int{slot.wanted.is_null()} : 0;
    HANSA_RETURN_IF_ERROR(namespaces::note_change(planning_, namespace_in(key), added, commit));
  }
  if (changes_trust) HANSA_RETURN_IF_ERROR(trust::note_change(planning_.view, commit));
  return catalog::plan_of(std::move(commit));
}

}  // namespace hansa::sites
