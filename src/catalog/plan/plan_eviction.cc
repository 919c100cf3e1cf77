#include "catalog/plan/plan_eviction.h"

#include <algorithm>
#include <set>
#include <utility>

#include "catalog/plan/plan_parts.h"
#include "catalog/query/history.h"
#include "catalog/query/repository_kind.h"
#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

constexpr std::string_view eviction_prefix = key_name::eviction;
const std::string evicted_file_prefix = key_name::eviction + std::string("file/");

Plan plan_if_writing(Draft draft) {
  if (draft.writes() == 0) return Plan{};
  Plan plan = std::move(draft).plan();
  plan.repeatable = true;
  return plan;
}

Result<void> draft_evicted_file(const Planning& planning, const oci::Digest& digest, Draft& draft) {
  HANSA_TRY(const Revision mod, planning.view.mod_of(keys::evicted(digest)));
  draft.replace(keys::evicted(digest), mod, Marker{});
  return {};
}

Result<void> draft_blob_release(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                                bool in_cache, Draft& draft) {
  HANSA_TRY(const auto blob, planning.view.blob(name, digest));
  if (blob && (blob->referenced || blob->manifest)) return {};
  HANSA_TRY(const auto link, planning.view.link(name, digest));
  if (!in_cache && link && link->record.upstream.empty()) return {};  // A first push has uploaded the blob.
  // A `gone` link overrides older tombstones, and so must outlast them (H14). It does not keep the file.
  if (link && !link->record.gone) draft.erase(keys::link(name, digest), link->mod);
  return draft_evicted_file(planning, digest, draft);
}

// Returns false if the tombstone or the kind of its repository has changed.
Result<bool> compare_deleted_copy(const Planning& planning, const DeletedCopy& copy, Draft& draft) {
  const std::string key = keys::tombstone(copy.repository, copy.digest);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  draft.same(key, copy.mod);
  return mod == copy.mod ? is_cache(planning.view, copy.repository) : false;
}

}  // namespace

std::string keys::evicted(const oci::Digest& digest) {
  return std::string(evicted_file_prefix) + digest.text();
}

Result<std::vector<oci::Digest>> list_evicted(Snapshot& view, const std::optional<oci::Digest>& after,
                                              std::size_t limit) {
  HANSA_TRY(const auto rows, view.range(evicted_file_prefix, after ? keys::evicted(*after) : std::string(), limit));
  std::vector<oci::Digest> digests;
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(const auto digest, oci::Digest::parse(std::string_view(row.key).substr(evicted_file_prefix.size())));
    digests.push_back(digest);
  }
  return digests;
}

Result<std::optional<DeletedCopy>> find_deleted_copy(Snapshot& view, const oci::RepositoryName& name,
                                                     const oci::Digest& digest) {
  HANSA_TRY(const bool cached, is_cache(view, name));
  HANSA_TRY(const Revision mod, view.mod_of(keys::tombstone(name, digest)));
  if (!cached || mod == 0) return std::optional<DeletedCopy>();
  HANSA_TRY(const bool kept, History(view).keeps_tombstone(name, digest));
  HANSA_TRY(const auto references, view.references(name, digest));
  if (kept || !references) return std::optional<DeletedCopy>();
  const std::set<oci::Digest> blobs(references->blobs.begin(), references->blobs.end());
  return std::optional(DeletedCopy{name, digest, mod, {blobs.begin(), blobs.end()}});
}

Result<std::vector<DeletedCopy>> list_deleted_copies(Snapshot& view, std::string& cursor, std::size_t scan) {
  HANSA_TRY(const auto rows, view.range(key_name::tombstone, cursor, scan));
  cursor = rows.size() == scan ? rows.back().key : std::string();
  std::vector<DeletedCopy> copies;
  for (const meta::KeyValue& row : rows) {
    const KeyParts parts = split_key(row.key);
    HANSA_TRY(const auto name, oci::RepositoryName::parse(parts.repository));
    HANSA_TRY(const auto digest, oci::Digest::parse(parts.rest));
    HANSA_TRY(auto copy, find_deleted_copy(view, name, digest));
    if (copy) copies.push_back(*std::move(copy));
  }
  return copies;
}

Result<Plan> plan_release_blobs(const Planning& planning, const oci::RepositoryName& name,
                                std::span<const oci::Digest> blobs, const DeletedCopy* parent) {
  HANSA_TRY(const NameState state, name_state(planning.view, name));
  if (state.kind == RepositoryKind::hosted) return Plan{};
  HANSA_RETURN_IF_ERROR(require_loaded(planning, name));
  Draft draft(planning.operation);
  if (parent != nullptr) {
    HANSA_TRY(const bool unchanged, compare_deleted_copy(planning, *parent, draft));
    if (!unchanged) return Plan{};
  }
  for (const oci::Digest& digest : blobs) {
    HANSA_RETURN_IF_ERROR(draft_blob_release(planning, name, digest, state.kind.has_value(), draft));
  }
  if (draft.writes() > 0) HANSA_RETURN_IF_ERROR(add_delete_guards(planning, name, draft));
  return plan_if_writing(std::move(draft));
}

Result<Plan> plan_release_tombstone(const Planning& planning, const DeletedCopy& copy) {
  Draft draft(planning.operation);
  HANSA_TRY(const bool unchanged, compare_deleted_copy(planning, copy, draft));
  if (!unchanged) return Plan{};
  draft.remove(keys::tombstone(copy.repository, copy.digest));
  HANSA_RETURN_IF_ERROR(draft_evicted_file(planning, copy.digest, draft));
  HANSA_RETURN_IF_ERROR(add_delete_guards(planning, copy.repository, draft));
  return plan_if_writing(std::move(draft));
}

Result<Plan> plan_end_receipts(const Planning& planning, std::span<const oci::Digest> digests) {
  Draft draft(planning.operation);
  for (const oci::Digest& digest : digests) HANSA_RETURN_IF_ERROR(draft_evicted_file(planning, digest, draft));
  return plan_if_writing(std::move(draft));
}

Result<void> compare_eviction(const Planning& planning, const oci::Digest& digest, Revision seen, Plan& plan) {
  if (!plan.commit) return {};
  std::string key = keys::evicted(digest);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (mod != seen) {
    return make_error(ErrorCode::conflict, Subject::blob, "a replica may have been evicted; renew the receipts");
  }
  plan.commit->compares.push_back({std::move(key), seen, meta::Compare::Field::mod});
  return {};
}

Result<Plan> plan_sweep_eviction_records(const Planning& planning, const SweepAge& age, const std::string& after,
                                         std::string& next) {
  HANSA_TRY(const auto rows, planning.view.range(eviction_prefix, after, max_sweep_records));
  next = rows.size() == max_sweep_records ? rows.back().key : std::string();
  Draft draft(planning.operation);
  for (const meta::KeyValue& row : rows) {
    HANSA_TRY(const bool aged, planning.view.is_aged(row.mod, age));
    if (aged) draft.erase(row.key, row.mod);
  }
  return plan_if_writing(std::move(draft));
}

}  // namespace hansa::catalog
