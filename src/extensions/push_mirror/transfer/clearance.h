// Clearance finds out whether a change may go to the target, before any of its bytes do (docs/design/sites.md).
//
// Thread safety: use it on one executor. Its arguments must outlive it and its tasks.
#pragma once

#include <chrono>
#include <map>

#include "extensions/push_mirror/paired/messages.h"
#include "extensions/push_mirror/state/commits.h"

namespace hansa::push_mirror {

// An image can reach a secondary before the namespace or the right that it needs. For this long, it stays pending.
inline constexpr io::Duration max_access_delay = std::chrono::seconds(6);
inline constexpr std::size_t max_delayed_items = 100'000;  // Further ones are reported at once.

class Clearance {
 public:
  Clearance(const Rule& rule, const ItemWriter& writer) : rule_(rule), writer_(writer) {}

  // Returns true if the item may be sent or deleted, and sets Item::statement. Returns false after it has recorded a
  // conflict, or that the target keeps the item. Fails if the target would not protect it.
  io::Task<Result<bool>> clear(Item& item, const ItemValue& at_target);
  // Returns true if a paired target lacks an item because of its retention, which is no conflict.
  io::Task<Result<bool>> has_expired_at_target(const Item& item);

 private:
  io::Task<Result<bool>> refuse(Item& item, const ItemValue& at_target, std::string site, std::string reason);
  bool may_still_wait(const ItemId& id);

  const Rule& rule_;
  const ItemWriter& writer_;
  std::map<ItemId, io::MonotonicTime> delayed_since_;
};

}  // namespace hansa::push_mirror
