#include "catalog/plan/plan_redundant.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "catalog/plan/record_writes.h"
#include "catalog/query/covered_links.h"
#include "catalog/records/key_names.h"

namespace hansa::catalog {
namespace {

// No conflict key is needed. A push that has seen the link loses the blob only if the manifest is removed too, and that
// removal writes the delete guard (H5).
Result<void> add_covered_link(Snapshot& view, const oci::RepositoryName& name, const std::string& key,
                              const SweepAge& grace, meta::Commit& commit) {
  const auto blob = oci::Digest::parse(split_key(key).rest);
  if (!blob) return {};
  HANSA_TRY(const auto cover, CoveredLinks(view).cover_of(name, *blob, grace));
  if (!cover) return {};
  HANSA_TRY(const Revision mod, view.mod_of(key));
  commit.compares.push_back({.key = key, .equals = mod});
  commit.deletes.push_back(key);
  std::string manifest = keys::manifest(name, cover->digest);
  if (std::ranges::count(commit.compares, manifest, &meta::Compare::key) == 0) {
    commit.compares.push_back({std::move(manifest), cover->create, meta::Compare::Field::create});
  }
  return {};
}

Result<void> add_ended_push(Snapshot& view, const oci::RepositoryName& /*name*/, const std::string& key,
                            const SweepAge& grace, meta::Commit& commit) {
  HANSA_TRY(const auto push, find_stored<RunningPushRecord>(view, key));
  if (!push) return {};
  HANSA_TRY(const bool has_ended, view.is_aged(push->record.last_arrival, grace));
  if (has_ended) erase_record(commit, key, push->mod);
  return {};
}

// Returns true if the repository has content, or any record of content that has gone or is arriving.
Result<bool> has_content_records(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto state, view.repository_state(name));
  if (state && state->populated()) return true;
  constexpr std::pair<const char*, char> stored_names[] = {{key_name::manifest, '@'},    {key_name::tombstone, '@'},
                                                           {key_name::link, '@'},        {key_name::incomplete, '@'},
                                                           {key_name::pull_page, '@'},   {key_name::tag, ':'},
                                                           {key_name::expired_tag, ':'}, {key_name::pending_tag, ':'}};
  for (const auto& [prefix, separator] : stored_names) {
    HANSA_TRY(const bool found, has_records(view, prefix + name.text() + separator));
    if (found) return true;
  }
  return false;
}

// Absent keys are compared too, because a concurrent push may be the first to write the push guard (H5).
Result<void> add_empty_repository(Snapshot& view, const oci::RepositoryName& name, const std::string& /*key*/,
                                  const SweepAge& grace, meta::Commit& commit) {
  HANSA_TRY(const bool has_content, has_content_records(view, name));
  if (has_content) return {};
  meta::Compare records[] = {{.key = keys::delete_guard(name)},
                             {.key = keys::push_guard(name)},
                             {.key = keys::stats(name)},
                             {.key = key_name::description + name.text()}};
  Revision changed = 0;
  for (meta::Compare& record : records) {
    HANSA_TRY(record.equals, view.mod_of(record.key));
    changed = std::max(changed, record.equals);
  }
  HANSA_TRY(const std::uint64_t ticks, view.age(changed));
  HANSA_TRY(const std::int64_t measured_ms, view.measured_age(changed));
  if (ticks < grace.ticks || measured_ms < empty_repository_graces * grace.measured_ms) return {};
  for (const meta::Compare& record : records) {
    if (record.equals != 0) commit.deletes.push_back(record.key);
    if (mutant(Mutant::repository_removed_despite_push) && record.key == keys::push_guard(name)) continue;
    commit.compares.push_back(record);
  }
  return {};
}

constexpr std::size_t empty_repositories_per_commit = 25;  // Each takes four compares and up to four deletes.

constexpr RedundantKind all_redundant_kinds[] = {
    {key_name::link, max_sweep_records, add_covered_link},
    {key_name::pushing, max_sweep_records, add_ended_push},
    {key_name::repository, empty_repositories_per_commit, add_empty_repository},
    {key_name::stats, empty_repositories_per_commit,
     add_empty_repository},  // Pull counts can arrive after the removal.
};

}  // namespace

Result<oci::RepositoryName> RedundantKind::repository_of(std::string_view key) const {
  key.remove_prefix(prefix.size());
  return oci::RepositoryName::parse(key.substr(0, key.find('@')));
}

std::span<const RedundantKind> redundant_kinds() {
  return all_redundant_kinds;
}

Result<Plan> plan_remove_redundant(const Planning& planning, const RedundantKind& kind,
                                   std::span<const std::string> candidates, const SweepAge& grace,
                                   const std::optional<TaskLeadership>& task) {
  meta::Commit commit = empty_commit(planning);
  for (const std::string& key : candidates) {
    HANSA_TRY(const oci::RepositoryName name, kind.repository_of(key));
    HANSA_RETURN_IF_ERROR(kind.add_removal(planning.view, name, key, grace, commit));
  }
  if (commit.deletes.empty() || mutant(Mutant::redundant_records_stay)) return Plan{};
  if (task) commit.compares.push_back({task->key, task->create, meta::Compare::Field::create});
  return plan_of(std::move(commit));
}

}  // namespace hansa::catalog
