#include "catalog/object_use.h"

#include "catalog/query/objects.h"

namespace hansa::catalog {
namespace {

// Returns true for errors that only a planner or the check of a commit's limits returns. Catalog::submit() reports them
// only when none of its attempts can still apply, and the view shows those that did.
bool is_final_rejection(ErrorCode code) {
  switch (code) {
    case ErrorCode::conflict:
    case ErrorCode::denied:
    case ErrorCode::exists:
    case ErrorCode::invalid:
    case ErrorCode::missing_reference:
    case ErrorCode::precondition:
    case ErrorCode::too_many:
    case ErrorCode::unauthenticated: return true;
    default: return false;
  }
}

Result<ObjectUse> recorded_use(Catalog& catalog, const Result<Submitted>& outcome, const oci::Digest& digest,
                               const ObjectSource& source) {
  HANSA_TRY(Snapshot now, catalog.snapshot());
  HANSA_TRY(const auto entry, object_in(now, source.store, digest));
  HANSA_TRY(const Revision trashed, now.mod_of(keys::trash(source.store, source.uploaded->key)));
  if (trashed != 0 || (entry && entry->record.object.key == source.uploaded->key)) return ObjectUse::used;
  const bool decided = outcome ? now.revision() >= outcome->revision : is_final_rejection(outcome.error().code);
  return decided ? ObjectUse::unused : ObjectUse::unknown;
}

}  // namespace

ObjectUse object_use(Catalog& catalog, const Result<Submitted>& outcome, const oci::Digest& digest,
                     const ObjectSource& source) {
  return recorded_use(catalog, outcome, digest, source).value_or(ObjectUse::unknown);
}

}  // namespace hansa::catalog
