// The records of push mirrors. The conventions of catalog/records/records.h apply. Backups omit them, so a restored
// registry shares nothing with its targets, and can neither delete nor move a tag there.
//
//   push-mirror/rule/RULE                        RuleRecord
//   push-mirror/item/RULE/REPOSITORY:REFERENCE   ItemRecord
//   push-mirror/role-change                      catalog::Marker
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/records/records.h"

namespace hansa::push_mirror {

// An *item* is what a rule replicates as one unit: a tag, a referrer, or a purged manifest that the target is to lose.
// The reference of the last two is their digest.
struct ItemId {
  oci::RepositoryName repository;
  oci::Reference reference;
  auto operator<=>(const ItemId&) const = default;
  const oci::Tag* tag() const { return std::get_if<oci::Tag>(&reference); }
  std::string text() const { return repository.text() + (tag() != nullptr ? ":" : "@") + oci::to_string(reference); }
};

// The digest that an item has at one site, or nullopt if the site does not have the item.
using ItemValue = std::optional<oci::Digest>;

// What all nodes need to know about one rule. The create revision of this record is the rule's *epoch*. An ItemRecord
// of another epoch is ignored, so `hansa push-mirrors reset` only has to delete this record. Times are Unix times.
//
// A later write of push-mirror/role-change begins a new epoch too. While a site follows, another one writes to the
// target, and this one may discard tags that no client deleted. It must not send those removals after a promotion.
struct RuleRecord : catalog::RecordBase {
  static const catalog::Codec<RuleRecord> codec;
  std::int64_t started_ms = 0;        // When the epoch began.
  std::string mapping;                // A hash of the settings that decide which tags go where.
  catalog::Revision remapped_at = 0;  // The revision at which `mapping` last changed, or 0.
  std::string node;                   // The node that last worked on the rule.
  std::string error;                  // Why the target cannot be reached, or empty.

  catalog::Revision inherited_epoch = 0;  // The last epoch in which a promoted site has recorded all its items.

  // A member that cannot reach `node` increments `challenges`. The node shows that it is alive by copying the number
  // to `answered_challenges`. If it does not, another member takes over.
  std::uint64_t challenges = 0;
  std::uint64_t answered_challenges = 0;

  std::int64_t checked_ms = 0;         // When the last complete check of the target began.
  std::uint64_t checks_requested = 0;  // A check is due while this is greater than `checks_done`.
  std::uint64_t checks_done = 0;

  std::int64_t window_start_ms = 0;
  std::uint64_t recent_deletes = 0;  // The deletes that were approved automatically since `window_start_ms`.
  bool holds_deletes = false;        // There were too many, so all further deletes wait for an administrator.
};

// What this site, the source, knows about one item at the target (docs/design/push-mirrors.md).
struct ItemRecord : catalog::RecordBase {
  static const catalog::Codec<ItemRecord> codec;
  // The record is ignored unless these three match the rule and the repository as they are now.
  catalog::Revision epoch = 0;
  std::string location;  // The URL of the repository at the target.
  // The revision of the repository's KindRecord. If it has changed, the repository may have been a cache meanwhile,
  // and an eviction or the removal of that cache would look like a delete.
  catalog::Revision hosted_at = 0;

  // The source may replace these values at the target, and any other value there is a conflict. The first is the last
  // value that both sites had. The others are recorded before they are written, because the answer can be lost.
  ItemValue last_synced;
  std::vector<oci::Digest> unconfirmed_writes;

  bool written_by_source = false;  // False if the target had the value before the source could send it.
  bool from_other_site = false;    // The push mirror of another site brought the value to the source.
  // How many manifests of `last_synced` have arrived. If an index gets more children later, it is sent again.
  std::uint64_t synced_manifests = 0;
  ItemValue subject;    // The subject of a referrer, which is needed after the referrer was deleted here.
  bool purged = false;  // The item is a manifest that was purged here. The record ends when the target lacks it.

  // The revision of the push that the record describes, or 0 if it describes the item's deletion. The next push or
  // deletion clears the conflict, the error, `in_doubt` and `keeps_target`.
  catalog::Revision source_push = 0;
  bool conflict = false;
  ItemValue conflicting_value;  // What the target had when the conflict was found.
  bool in_doubt = false;        // A lost primary may have deleted the item, so its absence at the target is a conflict.
  bool keeps_target = false;    // The target keeps what it has, by an administrator's choice or after retention.
  bool delete_approved = false;  // The source may delete the item at the target, and may have done so already.
  std::string error;             // Why the last attempt failed, or empty.
  std::int64_t since_ms = 0;     // The Unix time at which the conflict or the first error was found.
};

std::string rule_key(std::string_view rule);
std::string items_prefix(std::string_view rule);
std::string item_key(std::string_view rule, const ItemId& id);
// Takes the part of a key that follows items_prefix().
Result<ItemId> parse_item_key(std::string_view rest);

}  // namespace hansa::push_mirror
