// The state of a manifest's vulnerability scan, read from a catalog snapshot without any other I/O. Every node can
// answer, with or without trivy.
//
// Results are stored by manifest digest (records.h), so they show in the metadata feed as follows:
// - A change of keys::result(digest) changes the status of that image manifest in all repositories, and of the indexes
//   that list it. keys::digest_of_result() recognises such a key.
// - A change of a key below keys::database_prefix may turn `not_scanned` into `pending`, and changes `outdated`.
//
// Thread safety: as for catalog::Snapshot. The caller checks that the client may read the repository.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/query/snapshot.h"
#include "extensions/scan/results/records.h"

namespace hansa::scan {

// An index with more manifests, or with more than oci::max_image_depth levels, has the state `failed`.
inline constexpr std::size_t max_index_manifests = 1024;

enum class State : std::uint8_t {
  not_scanned,    // The registry has no vulnerability database yet, or the repository lacks the manifest.
  pending,        // The scan is waiting or running, or the mirror is still fetching the layers.
  failed,         // There is no result, and the last attempt failed. It may be tried again.
  not_scannable,  // The manifest is not a container image, for example a signature or a chart.
  scanned,
};
std::string_view to_string(State state);  // Returns the name of the enumerator.

struct ScannedManifest {
  oci::Digest manifest;
  Summary summary;
};

struct Status {
  State state = State::not_scanned;
  // Explains every state except `scanned`, for clients. With `scanned`, it is empty unless a later scan has failed.
  std::string reason;
  // The findings so far. They are complete only with `scanned`. For an index, each number is the greatest among the
  // platforms, so highest() is exact; merge_reports() and count_findings() give the size of the union.
  Counts counts;
  // The results behind `counts`: at most one for an image, and one for each scanned platform of an index.
  std::vector<ScannedManifest> results;
  bool outdated = false;     // A result comes from an earlier database. It is shown until the new one exists.
  std::string warning = {};  // The first Summary::warning among the results. A lack of findings then proves nothing.
};

// Returns the status of an image manifest or an index. An index has the first of these states that any of its platforms
// has: failed, not_scanned, pending, scanned, not_scannable. Platforms that the repository lacks do not count. Reads
// about three records for each platform. Fails only with the errors of the snapshot.
Result<Status> read_status(catalog::Snapshot& view, const oci::RepositoryName& repository, const oci::Digest& digest);

// Returns why trivy cannot scan a manifest with these references, or nullopt if it can.
std::optional<std::string> why_not_scannable(const std::vector<catalog::ReferenceItem>& references);

}  // namespace hansa::scan
