#include "catalog/plan/format_plan.h"

#include <fmt/core.h>

#include <string>
#include <utility>

#include "catalog/plan/member_plan.h"
#include "catalog/plan/plan_parts.h"

#include "base/strings.h"

namespace hansa::catalog {

Result<std::uint32_t> format_of(Snapshot& view) {
  HANSA_TRY(const auto record, find_record<FormatRecord>(view, format_key));
  if (record) return record->number;
  HANSA_TRY(const bool exists, has_record(view, keys::layout));
  return exists ? 0U : first_format;
}

Result<void> require_format(const Planning& planning, const NodeRecord& node, Draft& draft) {
  HANSA_TRY(const std::uint32_t format, format_of(planning.view));
  HANSA_RETURN_IF_ERROR(check_format("the metadata", format, node.format));
  HANSA_TRY(const Revision mod, planning.view.mod_of(format_key));
  draft.same(std::string(format_key), mod);
  return {};
}

void put_initial_format(const Planning& planning, std::uint32_t format, Draft& draft) {
  FormatRecord record;
  record.number = format;
  record.registry = planning.operation;
  draft.replace(format_key, 0, record);
}

Result<Plan> plan_raise_format(const Planning& planning, std::uint32_t format) {
  HANSA_TRY(const std::uint32_t current, format_of(planning.view));
  if (current >= format) return Plan{};
  std::string lacking;
  HANSA_TRY(const auto nodes, planning.view.nodes());
  for (const Member& node : nodes) {
    if (node.record.format >= format || node.record.state == NodeState::gone) continue;
    strings::append_item(lacking, ", ", node.id + " (version " + node.record.version + ")");
  }
  if (!lacking.empty()) {
    return make_error(
        ErrorCode::precondition,
        fmt::format("these members do not support format {}: {}; upgrade them, or forget those that are lost", format,
                    lacking));
  }
  Draft draft(planning.operation);
  // Every registration in a cluster writes this guard. Comparing the records would miss a new node.
  HANSA_TRY(const Revision guard, planning.view.mod_of(address_guard));
  draft.same(std::string(address_guard), guard);
  HANSA_TRY(auto stored, find_or_default<FormatRecord>(planning.view, format_key));
  stored.record.number = format;
  draft.replace(format_key, stored.mod, stored.record);
  return std::move(draft).plan();
}

}  // namespace hansa::catalog
