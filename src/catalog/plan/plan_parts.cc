#include "catalog/plan/plan_parts.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/mutant.h"
#include "catalog/placement/placement.h"
#include "catalog/records/member_records.h"

namespace hansa::catalog {

std::int64_t wall_ms(const Planning& planning) {
  return io::unix_ms(planning.wall);
}

Result<Stored<TickRecord>> require_tick(const Planning& planning) {
  HANSA_TRY(auto tick, planning.view.tick());
  if (!tick)
    return make_error(ErrorCode::unavailable, "the catalog has no GC clock yet because bootstrap has not finished");
  return *std::move(tick);
}

Result<Stored<ClusterLayout>> require_layout(const Planning& planning) {
  HANSA_TRY(auto layout, planning.view.layout());
  if (!layout)
    return make_error(ErrorCode::unavailable,
                      "the catalog has no cluster layout yet because bootstrap has not finished");
  return *std::move(layout);
}

namespace {

// Fails if the loss of one zone would take all `counted` replicas, and the push could have avoided that.
Result<void> check_zones(const Planning& planning, const ClusterLayout& layout,
                         const std::vector<std::string>& counted) {
  const auto elsewhere = [&](const std::string& id) { return !share_zone(layout, counted.front(), id); };
  if (layout.attributes.empty() || std::ranges::any_of(counted, elsewhere)) return {};
  for (const std::string& id : layout.members) {
    if (!elsewhere(id)) continue;
    HANSA_TRY(const auto node, planning.view.node(id));
    if (!node || node->record.state != NodeState::active) continue;
    return make_error(ErrorCode::conflict, Subject::blob,
                      "all current receipts are from one zone; renew the receipts and retry");
  }
  return {};
}

}  // namespace

Result<void> compare_tick(const Planning& planning, Draft& draft) {
  HANSA_TRY(const auto tick, require_tick(planning));
  draft.same(std::string(keys::tick), tick.mod);
  return {};
}

Result<std::vector<std::string>> count_receipts(const Planning& planning, const std::vector<ReplicaReceipt>& receipts,
                                                Draft& draft) {
  HANSA_TRY(const auto tick, require_tick(planning));
  HANSA_TRY(const auto layout, require_layout(planning));
  if (!mutant(Mutant::expired_receipt_accepted)) draft.same(std::string(keys::tick), tick.mod);
  draft.same(std::string(keys::layout), layout.mod);
  std::vector<std::string> on;
  std::vector<std::string> counted;
  for (const ReplicaReceipt& receipt : receipts) {
    // The blob sweep may have removed the file since an older receipt was issued.
    if (receipt.tick + 1 < tick.record.number && !mutant(Mutant::expired_receipt_accepted)) continue;
    // From before a restore of the store, or from a tick that this view has not seen yet.
    if (receipt.tick > tick.record.number) continue;
    if (std::ranges::find(counted, receipt.node) != counted.end()) continue;
    HANSA_TRY(const auto node, planning.view.node(receipt.node));
    if (!node || node->record.disk != receipt.disk) continue;
    if (!counts_for_pushes(receipt.node, node->record, layout.record)) continue;
    draft.same(keys::node(receipt.node), node->mod);
    counted.push_back(receipt.node);
    on.push_back(receipt.node + "#" + receipt.disk);
  }
  if (counted.size() >= layout.record.write_copies) {
    HANSA_RETURN_IF_ERROR(check_zones(planning, layout.record, counted));
    return on;
  }
  if (mutant(Mutant::one_receipt_too_few) && !on.empty() && on.size() + 1 >= layout.record.write_copies) return on;
  return make_error(ErrorCode::conflict, Subject::blob,
                    fmt::format("{} of {} required replicas have a current receipt; renew the receipts and retry",
                                counted.size(), layout.record.write_copies));
}

namespace {

// Compares the delete guard and creates it if it is absent. Returns true if it was created.
Result<bool> compare_or_create_repository(const Planning& planning, const oci::RepositoryName& name, Draft& draft) {
  HANSA_TRY(const Revision mod, planning.view.mod_of(keys::delete_guard(name)));
  draft.same(keys::delete_guard(name), mod);
  if (mod != 0) return false;
  RepositoryRecord record;
  record.created_ms = wall_ms(planning);
  draft.put(keys::delete_guard(name), record);
  return true;
}

}  // namespace

Result<void> create_repository_if_absent(const Planning& planning, const oci::RepositoryName& name, Draft& draft) {
  HANSA_TRY(const Revision mod, planning.view.mod_of(keys::delete_guard(name)));
  if (mod != 0) return {};  // Links do not use the conflict keys, so no compare is needed.
  HANSA_RETURN_IF_ERROR(compare_or_create_repository(planning, name, draft));
  return {};
}

Result<void> add_push_guards(const Planning& planning, const oci::RepositoryName& name, Draft& draft) {
  if (mutant(Mutant::nemesis_control)) return create_repository_if_absent(planning, name, draft);
  HANSA_RETURN_IF_ERROR(compare_or_create_repository(planning, name, draft));
  if (!mutant(Mutant::push_guard_not_written)) draft.put(keys::push_guard(name), Marker{});
  return {};
}

Result<void> add_delete_guards(const Planning& planning, const oci::RepositoryName& name, Draft& draft) {
  HANSA_TRY(auto repository, planning.view.repository(name));
  if (!repository) repository.emplace();
  HANSA_TRY(const Revision push_guard_mod, planning.view.mod_of(keys::push_guard(name)));
  if (!mutant(Mutant::nemesis_control)) {
    draft.same(keys::delete_guard(name), repository->mod);
    if (!mutant(Mutant::push_guard_not_compared)) draft.same(keys::push_guard(name), push_guard_mod);
  }
  draft.put(keys::delete_guard(name), repository->record);
  return {};
}

Result<void> require_loaded(const Planning& planning, const oci::RepositoryName& name) {
  HANSA_TRY(const auto state, planning.view.repository_state(name));
  if (!state || state->unloaded == 0) return {};
  return make_error(ErrorCode::unavailable, Subject::repository,
                    "repository " + name.text() + " is still loading the references of its manifests; try again soon");
}

}  // namespace hansa::catalog
