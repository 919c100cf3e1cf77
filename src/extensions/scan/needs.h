// Finds the manifests that need a scan, by reading catalog snapshots.
//
// Thread safety: as for catalog::Snapshot.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/scan/ports.h"
#include "extensions/scan/schedule.h"
#include "extensions/scan/settings/settings.h"

namespace hansa::scan {

// The settings of this node that decide what it scans.
struct Rules {
  std::string options;  // Trivy::fingerprint().
  std::uint32_t max_attempts = 1;
  std::optional<SbomFormat> sbom;
};

// Returns the name of the task (jobs::TaskLeader) whose leader scans the manifest.
std::string claim_name(const oci::Digest& manifest);
// Returns the manifest that a key of the catalog names, unless it is in the internal repository.
std::optional<ImageToScan> target_of_key(std::string_view key);

struct TargetPage {
  std::vector<ImageToScan> targets;
  std::optional<std::string> next;  // The value of `after` for the next page; nullopt at the end.
};
// Lists the manifests of all repositories, including indexes and artifacts. The first page is after "".
Result<TargetPage> list_targets(catalog::Snapshot& view, std::string_view after);

// Returns nullopt while the registry has no vulnerability database.
Result<std::optional<Basis>> read_basis(catalog::Snapshot& view, const Rules& rules);
// Like next_scan(), but also returns nullopt for anything but a container image in the repository, and considers a
// missing SBOM.
Result<std::optional<std::int64_t>> scan_due(catalog::Snapshot& view, const ImageToScan& target, const Basis& basis,
                                             const Rules& rules);

// Records that these options prevail (Basis::options_prevail). The plan is empty if they do.
Result<catalog::Plan> plan_publish_options(const catalog::Planning& planning, const std::string& options);

}  // namespace hansa::scan
