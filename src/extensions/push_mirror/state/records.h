// The records of push mirrors. The conventions of catalog/records/records.h apply. Backups omit them, so a restored
// registry shares nothing with its targets, and can neither delete nor move a tag there.
//
//   push-mirror/rule/RULE                        RuleRecord
//   push-mirror/item/RULE/REPOSITORY:REFERENCE   ItemRecord
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/records/records.h"

namespace hansa::push_mirror {

// An *item* is what a rule replicates as one unit: a tag, or a referrer, whose reference is its digest.
struct ItemId {
  oci::RepositoryName repository;
  oci::Reference reference;
  auto operator<=>(const ItemId&) const = default;
  const oci::Tag* tag() const { return std::get_if<oci::Tag>(&reference); }
  std::string text() const { return repository.text() + (tag() != nullptr ? ":" : "@") + oci::to_string(reference); }
};

// The value of an item at one site. It is unset if the site does not have the item.
using Value = std::optional<oci::Digest>;

// The create revision of this record is the rule's *epoch*. Deleting the record voids all ItemRecords at once.
struct RuleRecord : catalog::RecordBase {
  std::int64_t started_ms = 0;
  std::string mapping;             // What the rule sends where, as the last node that worked on it had it.
  catalog::Revision remapped = 0;  // When that last changed, or 0.
  std::string node;                // The last one that worked on the rule.
  std::string error;               // Why the target cannot be reached, or empty.
  // Other nodes count their doubts that it is alive, and it answers by copying the count.
  std::uint64_t challenges = 0;
  std::uint64_t answered = 0;
  std::int64_t checked_ms = 0;         // The start of the last complete check of the target.
  std::uint64_t checks_requested = 0;  // A check is due while this is greater than `checks_done`.
  std::uint64_t checks_done = 0;
  std::int64_t window_ms = 0;  // The start of the time in which `recent_deletes` were allowed.
  std::uint64_t recent_deletes = 0;
  bool holds_deletes = false;  // They wait for a confirmation.
};

struct ItemRecord : catalog::RecordBase {
  catalog::Revision epoch = 0;
  std::string location;  // Of the repository at the target. The record is void for another one.
  Value shared;          // The last value that both sites had.
  // Values that this site may have written since. Each is recorded before the write, whose outcome can be lost.
  std::vector<oci::Digest> sending;
  bool sent = false;            // This site wrote the value there. Otherwise the target had it first.
  bool forwarded = false;       // This site got the value from another site.
  std::uint64_t manifests = 0;  // How many manifests of `shared` were sent. An index can get its children later.
  catalog::Revision seen = 0;   // The push at this site to which the members below apply, or 0 for its deletion.
  Value subject;                // Of a referrer.
  bool conflict = false;
  Value theirs;            // The target's value in a conflict.
  bool skipped = false;    // It was decided that the target keeps what it has.
  bool removable = false;  // The deletion at the target is allowed, and may have happened.
  std::string error;
  std::int64_t since_ms = 0;  // When the conflict or the first of the errors was found.
};

std::string rule_key(std::string_view rule);
std::string items_prefix(std::string_view rule);
std::string item_key(std::string_view rule, const ItemId& id);
// Takes the part of a key that follows items_prefix().
Result<ItemId> parse_item_key(std::string_view rest);

std::string encode_record(const RuleRecord& record);
std::string encode_record(const ItemRecord& record);
Result<RuleRecord> decode_rule(std::string_view value);
Result<ItemRecord> decode_item(std::string_view value);

}  // namespace hansa::push_mirror
