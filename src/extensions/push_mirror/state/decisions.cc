#include "extensions/push_mirror/state/decisions.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/oci/relay.h"

namespace hansa::push_mirror {
namespace {

// Only a client's delete travels in every direction. Any other removal follows the copies away from the image's origin,
// because each site sees only its own order of pushes and its own pulls. For example, if an image went from east to
// west to north, east's retention removes it at all three, and west's only at west.
bool has_expired_copy(const Item& item) {
  const ItemRecord& record = item.record;
  if (record.seen == 0 || item.removal == Removal::client) return false;
  // After an unconfirmed write, the target may still have the earlier value, which may be its own.
  if (!record.sent || (record.shared && !record.sending.empty())) return true;
  if (item.removal == Removal::relayed_retention || item.removal == Removal::relayed_unknown) return false;
  return record.forwarded || (item.expired && item.expired->from_site);
}

State state_after_deletion(const Item& item, bool deletes) {
  const ItemRecord& record = item.record;
  if (item.record_mod == 0) return State::ignored;
  if (!record.shared && record.sending.empty()) return State::obsolete;
  // What the other site has now was pushed after that delete, even if it is the same digest.
  if (item.deleted_by_target && record.sending.empty()) return State::obsolete;
  // Such a referrer was collected with its image, and the target decides for itself when that is garbage.
  if (item.id.tag() == nullptr && !item.subject_exists) return State::obsolete;
  if (record.skipped) return State::kept;
  if (has_expired_copy(item)) return State::expired;
  if (!deletes || !item.selected) return State::kept;
  if (record.seen != 0) return State::held;
  if (record.conflict) return State::conflict;
  if (!record.removable) return State::held;
  return record.error.empty() ? State::deleting : State::failed;
}

ItemRecord without_problem(ItemRecord record) {
  record.conflict = record.skipped = false;
  record.theirs.reset();
  record.error.clear();
  record.since_ms = 0;
  return record;
}

// Makes the value that the target had in the conflict the one that this site may replace.
ItemRecord accept_theirs(const Item& item) {
  ItemRecord record = without_problem(current_record(item));
  record.shared = item.record.theirs;
  record.sent = false;
  record.sending.clear();
  record.manifests = 0;
  return record;
}

}  // namespace

std::string_view to_string(State state) {
  constexpr std::array names = {"ignored",  "obsolete", "expired", "kept",    "replicated", "pending",
                                "deleting", "held",     "failed",  "skipped", "conflict"};
  return names.at(std::to_underlying(state));
}

Removal removal_of(const catalog::ActivityRecord& entry, bool by_site_user) {
  if (entry.action == catalog::cause::retention) return Removal::retention;
  if (entry.action != catalog::cause::deletion && entry.action != catalog::cause::restore) return Removal::unknown;
  const std::string& relayed = entry.author.relayed;
  if (relayed == oci::relay::client || (relayed.empty() && !by_site_user)) return Removal::client;
  return relayed == oci::relay::retention ? Removal::relayed_retention : Removal::relayed_unknown;
}

std::string_view relay_cause(Removal removal) {
  if (removal == Removal::client) return oci::relay::client;
  const bool by_retention = removal == Removal::retention || removal == Removal::relayed_retention;
  return by_retention ? oci::relay::retention : oci::relay::unknown;
}

State state_of(const Item& item, bool deletes) {
  if (!item.local) return state_after_deletion(item, deletes);
  const ItemRecord& record = item.record;
  if (!item.selected) return State::ignored;
  if (record.seen != item.local->pushed) return State::pending;
  if (record.skipped) return State::skipped;
  if (record.conflict) return State::conflict;
  if (!record.error.empty()) return State::failed;
  const bool arrived = record.shared == item.local->digest && record.manifests >= item.local->manifests;
  return arrived && record.sending.empty() ? State::replicated : State::pending;
}

ItemRecord current_record(const Item& item) {
  if (item.record.seen == item.pushed()) return item.record;
  ItemRecord record = without_problem(item.record);
  record.seen = item.pushed();
  if (item.id.tag() == nullptr) record.subject = item.subject;
  if (item.local) record.forwarded = item.local->from_site || (record.forwarded && record.shared == item.value());
  if (item.local && item.local->from_target) {
    // Both sites had this value, even if the target has changed or deleted it before this site could look.
    record.shared = item.local->digest;
    record.sending.clear();
    record.manifests = 0;
    record.removable = record.sent = false;
  }
  return record;
}

Action decide(const Item& item, const Value& theirs, bool overwrite) {
  if (theirs == item.value()) return Action::none;
  const ItemRecord record = current_record(item);
  const bool is_own_write = theirs ? std::ranges::count(record.sending, *theirs) > 0 : record.removable;
  if (theirs == record.shared || is_own_write) return Action::write;
  if (!overwrite || !item.local) return Action::report_conflict;
  // Without a push since the last shared value, this site may be the one that was set back by a restore.
  const bool was_pushed = item.local->is_new && record.shared != item.local->digest;
  // The target's retention may have removed it, and would take it for the newest image if it came back unasked.
  const bool has_changed = item.record.seen != item.pushed() || record.shared != item.local->digest;
  return was_pushed || (!theirs && has_changed) ? Action::write : Action::report_conflict;
}

ItemRecord before_write(const Item& item, const Value& theirs) {
  ItemRecord record = current_record(item);
  record.shared = theirs;
  record.sent = true;
  record.conflict = record.removable = false;
  record.theirs.reset();
  std::erase(record.sending, item.local->digest);
  if (record.sending.size() >= max_unconfirmed_writes) record.sending.erase(record.sending.begin());
  record.sending.push_back(item.local->digest);
  return record;
}

ItemRecord after_arrival(const Item& item) {
  ItemRecord record = without_problem(current_record(item));
  if (record.shared != item.value() && std::ranges::count(record.sending, item.local->digest) == 0) record.sent = false;
  record.shared = item.local->digest;
  record.sending.clear();
  record.manifests = item.local->manifests;
  record.removable = false;
  return record;
}

ItemRecord after_conflict(const Item& item, const Value& theirs, std::int64_t now_ms) {
  ItemRecord record = current_record(item);
  if (!record.conflict) record.since_ms = now_ms;
  record.conflict = true;
  record.theirs = theirs;
  record.removable = false;
  record.error.clear();
  return record;
}

ItemRecord after_error(const Item& item, std::string error, std::int64_t now_ms) {
  ItemRecord record = current_record(item);
  if (record.since_ms == 0) record.since_ms = now_ms;
  record.error = std::move(error);
  return record;
}

ItemRecord after_conflict_ended(const Item& item) {
  return without_problem(current_record(item));
}

ItemRecord after_loss(const Item& item) {
  ItemRecord record = current_record(item);
  if (record.shared != item.value()) return item.record;
  record = without_problem(std::move(record));
  record.shared.reset();
  record.sending = {item.local->digest};  // The target may still have it.
  return record;
}

ItemRecord after_keeping(const Item& item) {
  ItemRecord record = without_problem(current_record(item));
  record.skipped = true;
  record.removable = false;
  return record;
}

std::optional<ItemRecord> allow_deletion(const Item& item) {
  if (item.state != State::held) return std::nullopt;
  ItemRecord record = current_record(item);
  record.removable = true;
  return record;
}

std::optional<ItemRecord> keep_source(const Item& item) {
  if (item.state != State::conflict) return std::nullopt;
  ItemRecord record = accept_theirs(item);
  record.removable = !item.local;
  return record;
}

std::optional<ItemRecord> keep_target(const Item& item) {
  if (item.state != State::conflict && item.state != State::held && item.state != State::failed) return std::nullopt;
  ItemRecord record = item.state == State::conflict ? accept_theirs(item) : without_problem(current_record(item));
  record.skipped = true;
  return record;
}

std::optional<ItemRecord> keep_expired(const Item& item) {
  if (item.state != State::expired) return std::nullopt;
  return after_keeping(item);
}

std::optional<ItemRecord> complete_again(const Item& item) {
  if (item.state != State::replicated) return std::nullopt;
  ItemRecord record = item.record;
  record.manifests = 0;
  return record;
}

void admit_deletes(RuleRecord& rule, const Deletes& deletes, std::int64_t now_ms) {
  if (deletes.waiting == 0) rule.holds_deletes = false;
  if (deletes.waiting == 0 || rule.holds_deletes) return;
  if (now_ms - rule.window_ms >= delete_window.count()) {
    rule.window_ms = now_ms;
    rule.recent_deletes = 0;
  }
  const std::uint64_t total = rule.recent_deletes + deletes.waiting;
  rule.holds_deletes = total > std::min(deletes.limit, deletes.remaining);
  if (!rule.holds_deletes) rule.recent_deletes = total;
}

}  // namespace hansa::push_mirror
