#include "cluster/read_lease/plans.h"

#include <utility>

#include "catalog/plan/plan_parts.h"
#include "catalog/records/member_records.h"

namespace hansa::read_lease {

std::string reader_key(const std::string& boot) {
  return std::string(catalog::reader_prefix).append(boot);
}

Result<catalog::Plan> plan_enroll(const catalog::Planning& planning, const std::string& boot, const std::string& node,
                                  io::Duration span) {
  const std::string key = reader_key(boot);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (mod != 0) return catalog::Plan{};
  catalog::ReaderRecord record;
  record.operation = planning.operation;
  record.node = node;
  record.span = span;
  catalog::Draft draft(planning.operation);
  draft.same(key, 0).put(key, encode(record));
  return std::move(draft).plan();
}

Result<catalog::Plan> plan_revoke(const catalog::Planning& planning, const Reader& reader) {
  const std::string key = reader_key(reader.boot);
  HANSA_TRY(const auto stored, planning.view.get(key));
  if (stored == nullptr || stored->create != reader.create) return catalog::Plan{};
  catalog::ReaderRecord record = catalog::decode_reader(stored->value).value_or(catalog::ReaderRecord());
  if (record.revoked) return catalog::Plan{};
  record.operation = planning.operation;
  record.span = reader.span;
  record.revoked = true;
  catalog::Draft draft(planning.operation);
  draft.same(key, stored->mod).put(key, encode(record));
  return std::move(draft).plan();
}

Result<catalog::Plan> plan_remove(const catalog::Planning& planning, const Reader& reader) {
  const std::string key = reader_key(reader.boot);
  HANSA_TRY(const auto stored, planning.view.get(key));
  if (stored == nullptr || stored->create != reader.create) return catalog::Plan{};
  catalog::Draft draft(planning.operation);
  draft.same(key, stored->mod).remove(key);
  return std::move(draft).plan();
}

io::Task<Result<bool>> submit_for(catalog::Catalog& catalog, Reader reader, decltype(&plan_remove) plan) {
  const std::string key = reader_key(reader.boot);
  catalog::Planner planner = [&reader, plan](const catalog::Planning& planning) { return plan(planning, reader); };
  HANSA_CO_TRY(const auto done, co_await catalog.submit(std::move(planner), catalog::Weight::light, key));
  co_return done.changed;
}

}  // namespace hansa::read_lease
