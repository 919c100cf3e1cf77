// IdleRepositories remembers the repositories that a collection cycle may skip (ADR 111).
//
// A repository is *idle* if nothing in it can become garbage within a day unless its records or its retention policy
// change. For example, a repository of old tagged images under "keep the last ten" is idle until its next push. One
// with a deleted image, or with a tag whose pushedWithin ends tomorrow, is not.
//
// Each verdict expires within a day, so every repository is still collected daily. A wrong verdict can only delay a
// removal.
//
// Thread safety: call the methods while holding the CollectionLock. They block, and fail with the errors of the view.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "catalog/catalog.h"
#include "registry/maintenance/options.h"

namespace hansa::maintenance {

inline constexpr std::size_t max_idle_verdicts = 200'000;  // Further repositories are collected in every cycle.

class IdleRepositories {
 public:
  // Both arguments must outlive this object.
  IdleRepositories(catalog::Catalog& catalog, const Options& options) : catalog_(catalog), options_(options) {}

  // Drops the expired verdicts. Call it at the start of a cycle.
  Result<void> expire();
  // Returns true if examine() has found the repository idle, and neither it nor its policy has changed since.
  Result<bool> contains(const oci::RepositoryName& name) const;
  // Decides whether a repository is idle. Call it after the repository has been collected.
  Result<void> examine(const oci::RepositoryName& name);

 private:
  struct Version {
    catalog::Revision records = 0;  // 0 if the counters of the repository already show that it is not idle.
    catalog::Revision policy = 0;
    bool operator==(const Version&) const = default;
  };
  struct Verdict {
    Version version;
    std::int64_t until_ms = 0;  // On the GC clock.
    bool is_idle = false;
  };
  Result<Version> version_of(const oci::RepositoryName& name) const;
  Result<bool> has_aging_records(const oci::RepositoryName& name) const;
  Result<bool> has_tags_due(const oci::RepositoryName& name) const;

  catalog::Catalog& catalog_;
  const Options& options_;
  std::unordered_map<std::string, Verdict> verdicts_;  // By the name of the repository.
};

}  // namespace hansa::maintenance
