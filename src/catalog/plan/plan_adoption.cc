#include "catalog/plan/plan_adoption.h"

#include <utility>

#include "catalog/plan/plan_parts.h"

namespace hansa::catalog {
namespace {

constexpr std::size_t max_adoptions = 1000;  // Maximum number of adoption records read.

// Every step of an adoption has the same effect when it is repeated.
Result<Plan> led_by(const Planning& planning, const TaskLeadership& task, Plan plan) {
  HANSA_TRY(const auto leader, planning.view.get(task.key));
  if (leader == nullptr || leader->create != task.create) {
    return make_error(ErrorCode::unavailable, "this node has lost the lease for the adoption of zot's bucket");
  }
  if (plan.commit) plan.commit->compares.push_back({task.key, task.create, meta::Compare::Field::create});
  plan.repeatable = true;
  return plan;
}

template <class Record>
Result<Plan> put_adoption_record(const Planning& planning, const std::string& key, Record record,
                                 const TaskLeadership& task) {
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  return led_by(planning, task, plan_replace(planning, key, mod, record));
}

}  // namespace

Result<std::optional<AdoptionState>> adoption_state(Snapshot& view, std::string_view store) {
  HANSA_TRY(const auto record, find_record<AdoptionRecord>(view, keys::adoption(store)));
  return record ? std::optional(record->state) : std::nullopt;
}

Result<std::optional<std::string>> unfinished_adoption(Snapshot& view) {
  HANSA_TRY(const auto rows, view.range(keys::adoptions, {}, max_adoptions));
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(const AdoptionRecord record, decode<AdoptionRecord>(row.value));
    HANSA_TRY(StoreKey parts, split_store_key(row.key));
    if (record.state == AdoptionState::running) return std::optional(std::move(parts.store));
  }
  return std::optional<std::string>();
}

Result<std::optional<AdoptedRecord>> adopted_repository(Snapshot& view, std::string_view store,
                                                        const oci::RepositoryName& name) {
  return find_record<AdoptedRecord>(view, keys::adopted(store, name));
}

Result<Plan> plan_adoption_state(const Planning& planning, std::string_view store, AdoptionState state,
                                 const TaskLeadership& task) {
  HANSA_TRY(const auto current, adoption_state(planning.view, store));
  if (current == state) return led_by(planning, task, Plan{});
  if (current == AdoptionState::released) {
    return make_error(ErrorCode::precondition, "the originals of store " + std::string(store) +
                                                   " have been removed, so it cannot be imported again; copy newer "
                                                   "images with a registry client");
  }
  AdoptionRecord record;
  record.state = state;
  return put_adoption_record(planning, keys::adoption(store), std::move(record), task);
}

Result<Plan> plan_adopt_blobs(const Planning& planning, std::string_view store, const oci::RepositoryName& name,
                              std::span<const AdoptedBlob> blobs, const TaskLeadership& task) {
  Draft draft(planning.operation);
  for (const AdoptedBlob& blob : blobs) {
    HANSA_TRY(const auto link, planning.view.link(name, blob.digest));
    HANSA_TRY(const auto entry, object_in(planning.view, store, blob.digest));
    const bool usable = entry && !entry->record.damaged;
    if (usable && link && !link->record.gone) continue;
    HANSA_RETURN_IF_ERROR(guard_object(planning, name, blob.digest, {std::string(store), blob.object}, draft));
    LinkRecord record;
    record.size = usable ? entry->record.object.size : blob.object.size;
    draft.replace(keys::link(name, blob.digest), link ? link->mod : 0, record);
  }
  if (draft.writes() == 0) return Plan{};
  HANSA_RETURN_IF_ERROR(compare_tick(planning, draft));
  HANSA_RETURN_IF_ERROR(create_repository_if_absent(planning, name, draft));
  return led_by(planning, task, std::move(draft).plan());
}

Result<Plan> plan_adopt_manifest(const Planning& planning, const ManifestPut& put, const TaskLeadership& task) {
  HANSA_TRY(Plan plan, plan_put_manifest(planning, put));
  plan.cause = cause::import;
  return led_by(planning, task, std::move(plan));
}

Result<Plan> plan_repository_adopted(const Planning& planning, std::string_view store, const oci::RepositoryName& name,
                                     AdoptedRecord record, const TaskLeadership& task) {
  return put_adoption_record(planning, keys::adopted(store, name), std::move(record), task);
}

Result<Plan> plan_object_moved(const Planning& planning, const ObjectId& id, const BucketObject& object,
                               const TaskLeadership& task) {
  HANSA_TRY(const auto entry, object_in(planning.view, id.store, id.digest));
  if (!entry || entry->record.object.key != id.key) return Plan{};
  ObjectRecord record;
  record.object = object;
  return put_adoption_record(planning, keys::object(id.store, id.digest), std::move(record), task);
}

}  // namespace hansa::catalog
