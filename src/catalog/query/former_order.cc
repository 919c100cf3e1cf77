#include "catalog/query/former_order.h"

#include <algorithm>

#include "catalog/query/history.h"

namespace hansa::catalog {

Result<PushOrder> former_order(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const auto present, view.manifest_record(name, digest));
  if (present) return push_order_of(present->record, present->mod);
  HANSA_TRY(const auto deleted, view.tombstone(name, digest));
  if (!deleted) return PushOrder{view.revision(), 0};
  return push_order_of(deleted->record.manifest, deleted->record.deleted_at(deleted->mod));
}

Result<PushOrder> former_order(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                               const oci::Tag& tag) {
  HANSA_TRY(const PushOrder of_manifest, former_order(view, name, digest));
  HANSA_TRY(const auto changes, History(view).last_loss(name, tag.text(), digest));
  if (changes.empty()) return of_manifest;
  HANSA_TRY(const auto loss, view.get(changes.front().key));
  HANSA_TRY(const ActivityRecord entry, decode<ActivityRecord>(loss->value));
  for (const TagChange& change : entry.changes) {
    const auto position = static_cast<std::size_t>(std::ranges::find(change.tags, tag) - change.tags.begin());
    if (position < change.pushed.size()) return change.pushed[position];
  }
  // The entry has too many tags. The change before it has set the tag.
  HANSA_TRY(const auto setting, view.get(changes.back().key));
  return std::min(of_manifest, PushOrder{setting->create, 0});
}

Result<PushTime> former_push_time(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                  const oci::Tag& tag) {
  HANSA_TRY(const auto changes, History(view).last_loss(name, tag.text(), digest));
  if (!changes.empty()) {
    HANSA_TRY(const auto loss, view.get(changes.front().key));
    HANSA_TRY(const ActivityRecord entry, decode<ActivityRecord>(loss->value));
    for (const TagChange& change : entry.changes) {
      const auto position = static_cast<std::size_t>(std::ranges::find(change.tags, tag) - change.tags.begin());
      if (position < change.push_times.size()) return change.push_times[position];
    }
  }
  HANSA_TRY(const auto present, view.manifest_record(name, digest));
  if (present) return push_time_of(present->record);
  HANSA_TRY(const auto deleted, view.tombstone(name, digest));
  return deleted ? push_time_of(deleted->record.manifest) : PushTime{};
}

}  // namespace hansa::catalog
