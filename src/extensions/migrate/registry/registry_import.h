// RegistryImport imports from a running registry through the distribution API (ADR 118). It plans the whole source,
// transfers what the destination lacks, and plans again to compare the tags. It keeps no state of its own, so it can be
// interrupted at any time and repeated.
//
// An image or a repository that fails becomes a problem in the result. A call fails only if it is cancelled, if the
// source cannot be listed or fails as a whole, or if the destination cannot tell whether a repository is a cache.
//
// Thread safety: use it on the executor of the source and the destination, one call at a time.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "extensions/migrate/importer/progress.h"
#include "extensions/migrate/layout/importer.h"
#include "extensions/migrate/registry/repository_plan.h"

namespace hansa::importer {

struct RegistryPlan {
  std::vector<RepositoryPlan> repositories;
  std::vector<std::string> problems;            // Sorted. They include those of the repositories.
  std::vector<std::string> deleted_at_source;   // As "repository:tag".
  std::vector<std::string> without_tags;        // The repositories in which nothing was found.
  std::set<std::string> cache_patterns;         // They match the repositories that are caches at the destination.
  std::map<std::string, std::size_t> excluded;  // The number of repositories that each pattern has matched.
  std::size_t source_tags = 0;
  std::size_t equal_tags = 0;
  // What is to be transferred. A blob counts once, and not at all if it can be mounted.
  std::size_t tags = 0;
  std::size_t manifests = 0;
  std::size_t blobs = 0;
  std::uint64_t bytes = 0;
};

struct RegistryReport {
  ImportReport imported;    // Its problems name everything that the destination still lacks.
  RegistryPlan comparison;  // The plan of the tags after the transfer.
};

class RegistryImport {
 public:
  // The references must outlive this object.
  RegistryImport(SourceRegistry& source, Destination& destination, ImportProgress& progress, Logger& log,
                 RegistryImportOptions options)
      : source_(source), destination_(destination), progress_(progress), log_(log), options_(std::move(options)) {}

  // Writes no image and reads no blob.
  io::Task<Result<RegistryPlan>> plan();
  // `planned` must outlive the task.
  io::Task<Result<RegistryReport>> run(const RegistryPlan& planned);

 private:
  using ImageName = std::pair<oci::RepositoryName, oci::Digest>;

  io::Task<Result<RegistryPlan>> survey(std::string step, PlanScope scope);
  io::Task<Result<Selection>> select(RegistryPlan& plan);
  io::Task<Result<Selection>> read_catalog(std::set<std::string>& invalid);
  io::Task<Result<std::vector<oci::RepositoryName>>> unlisted_repositories(const Selection& listed);
  io::Task<Result<ImportReport>> transfer(const RegistryPlan& planned, std::set<ImageName>& failed);
  io::Task<Result<void>> check_kind(oci::RepositoryName name);
  io::Task<Result<void>> check_running();

  SourceRegistry& source_;
  Destination& destination_;
  ImportProgress& progress_;
  Logger& log_;
  const RegistryImportOptions options_;
  std::set<oci::RepositoryName> checked_;
  std::set<oci::RepositoryName> caches_;  // Among `checked_`.
};

}  // namespace hansa::importer
