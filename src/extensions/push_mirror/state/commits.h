// The commits of push mirrors. They have the errors of catalog::Catalog::submit().
//
// Thread safety: may be called on any executor. The arguments must outlive the tasks.
#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "extensions/push_mirror/rule.h"
#include "extensions/push_mirror/state/decisions.h"

namespace hansa::push_mirror {

// Writes the records of the items for the node that works on a rule.
class ItemWriter {
 public:
  ItemWriter(const Rule& rule, catalog::TaskLeadership leadership) : rule_(rule), leadership_(std::move(leadership)) {}

  // Replaces the record that `item` was read with, or deletes it, and updates `item`. Fails with
  // ErrorCode::precondition if the record has changed since, or if another node has taken over.
  io::Task<Result<void>> save(Item& item, std::optional<ItemRecord> record) const;

 private:
  const Rule& rule_;
  const catalog::TaskLeadership leadership_;
};

// Applies `edit` to the present state of each item, in several commits, and returns how many it has changed.
io::Task<Result<std::uint64_t>> edit_items(const Rule& rule, const std::vector<ItemId>& ids,
                                           std::optional<ItemRecord> (*edit)(const Item&));

// Applies `edit`, maybe several times, to the rule's record or to a new one. Returns the result.
io::Task<Result<RuleRecord>> edit_rule(const Rule& rule, std::function<void(RuleRecord&)> edit);

// Ends `leadership` unless its node has answered the challenge with this number.
io::Task<Result<void>> end_silent_leadership(const Rule& rule, catalog::TaskLeadership leadership,
                                             std::uint64_t challenge);

// Deletes the record of a rule, so that all its item records are ignored. Returns false if there was nothing to delete.
// `with_items` deletes the item records too. Pass it for a rule that is no longer configured, because that rule has no
// worker to do so.
io::Task<Result<bool>> end_epoch(catalog::Catalog& catalog, std::string rule, bool with_items);

}  // namespace hansa::push_mirror
