#include "catalog/query/purges.h"

#include <fmt/core.h>

#include "catalog/query/history.h"
#include "catalog/query/record_reads.h"
#include "catalog/records/activity_records.h"

namespace hansa::catalog {
namespace {

Result<bool> is_used_again(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const auto blob, view.blob(name, digest));
  if (blob && !blob->manifest) return blob->referenced;
  // The subject of a deleted referrer would still retain it.
  HANSA_TRY(const auto present, view.manifest(name, digest));
  if (!present) return false;
  return view.is_manifest_retained(name, digest);
}

Error purge_refusal(const oci::RepositoryName& name, const oci::Digest& digest) {
  return make_error(
             ErrorCode::denied, Subject::manifest,
             fmt::format("{} was purged from {}; to have it anyway, push it with a client", digest.text(), name.text()))
      .with_details({{"purged", digest.text()}});
}

}  // namespace

Result<std::set<oci::Digest>> logged_purges(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto rows, History(view).purges_of(name));
  std::set<oci::Digest> digests;
  for (const EntryRow& row : rows) {
    HANSA_TRY(const auto entry, find_record<ActivityRecord>(view, row.key));
    // A purge of the whole repository names no digest. It only frees space.
    if (const auto digest = oci::Digest::parse(entry ? entry->object : "")) digests.insert(*digest);
  }
  return digests;
}

Result<std::set<oci::Digest>> purged_digests(Snapshot& view, const oci::RepositoryName& name) {
  HANSA_TRY(const auto logged, logged_purges(view, name));
  std::set<oci::Digest> digests;
  for (const oci::Digest& digest : logged) {
    HANSA_TRY(const bool is_used, is_used_again(view, name, digest));
    if (!is_used) digests.insert(digest);
  }
  return digests;
}

Result<void> require_unpurged(Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                              const oci::Manifest* manifest) {
  HANSA_TRY(const auto purged, purged_digests(view, name));
  if (purged.contains(digest)) return purge_refusal(name, digest);
  if (purged.empty() || manifest == nullptr) return {};
  for (const auto* parts : {&manifest->blobs, &manifest->children}) {
    for (const oci::Descriptor& part : *parts) {
      if (purged.contains(part.digest)) return purge_refusal(name, part.digest);
    }
  }
  return {};
}

bool is_purge_refusal(const Error& error) {
  return error.details != nullptr && error.details->contains("purged");
}

}  // namespace hansa::catalog
