// Compares one repository of a running registry with the destination, and plans what is to be written (ADR 118).
//
// Thread safety: use it on the executor of the source and the destination.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/oci/glob.h"
#include "extensions/migrate/importer/destination.h"
#include "extensions/migrate/registry/selection.h"
#include "extensions/migrate/registry/source_registry.h"

namespace hansa::importer {

// The work that holds a turn has time limits of its own, but a large blob on a slow link may take days.
inline constexpr io::Duration max_import_turn_wait = std::chrono::days(30);
inline constexpr std::size_t max_planned_manifests = 2'000'000;  // In one repository.

struct RegistryImportOptions {
  std::optional<Selection> names = {};   // Replaces the catalog.
  std::vector<oci::Glob> excluded = {};  // Repositories to leave out.
  bool overwrite = false;                // Also write what a client has pushed or deleted at the destination.
  bool accepts_wider_access = false;
  bool collects_untagged = false;  // Omit the images that only the tag of their signature names.
};

// A manifest to write, after the children that it lists.
struct PlannedImage {
  std::map<oci::Tag, std::optional<oci::Digest>> tags;  // With the values that they have at the destination.
  bool is_attachment = false;
};

struct PlannedBlob {
  std::uint64_t size = 0;                            // In bytes, as a manifest declares it.
  std::optional<oci::RepositoryName> location = {};  // See LookupAnswer::locations.
};

struct RepositoryPlan {
  oci::RepositoryName name;
  std::map<oci::Digest, PlannedImage> images = {};
  std::map<oci::Digest, PlannedBlob> blobs = {};  // Those of `images` and their children.
  std::size_t manifests = 0;                      // Likewise.
  std::size_t source_tags = 0;
  std::size_t equal_tags = 0;
  std::vector<oci::Tag> deleted_at_source = {};  // An earlier run wrote them.
  std::set<oci::Digest> withheld = {};           // They must not be written. `problems` says why.
  std::vector<std::string> problems = {};        // What will not arrive, and why.
};

enum class PlanScope : std::uint8_t {
  everything,
  tags,  // With the listed digests and the children of indexes. It saves a request for the referrers of each manifest.
};

// The references must outlive the task.
struct PlanPorts {
  SourceRegistry& source;
  Destination& destination;
  const RegistryImportOptions& options;
  io::Semaphore& turns;  // Limits the concurrent requests of all repositories.
};

// Writes no image and reads no blob. Errors become problems of the plan. The plan is incomplete after a cancellation.
io::Task<RepositoryPlan> plan_repository(PlanPorts ports, oci::RepositoryName name, RepositorySelection selection,
                                         PlanScope scope);

// Returns true if an import from `source` has written one of the repository's tags.
io::Task<Result<bool>> has_imported_tags(Destination& destination, oci::RepositoryName name,
                                         const SourceRegistry& source);

}  // namespace hansa::importer
