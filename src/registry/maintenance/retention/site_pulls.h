// How retention learns of the pulls at paired sites (docs/design/sites.md). An extension implements it.
//
// Thread safety: the methods may be called from any thread.
#pragma once

#include "catalog/catalog.h"

namespace hansa::maintenance {

// A removal must follow within this time of the moment up to which its decision has counted the pulls.
inline constexpr io::Duration max_age_of_pulls = std::chrono::minutes(5);

class SitePulls {
 public:
  virtual ~SitePulls() = default;
  // Returns false only if this registry has no paired site. It blocks for a short read.
  virtual bool is_paired(catalog::Catalog& catalog) const = 0;
  // Adds to this site's last pulls of the repository those that all other sites served before `since`. The view has
  // them afterwards. A recent `since` makes the sites wait for their next commit of pulls, so callers reuse it. After
  // an error, any image may be in use. A site that has failed after `since` is not asked again.
  virtual io::Task<Result<void>> fetch(oci::RepositoryName repository, io::BootTime since) = 0;
};

}  // namespace hansa::maintenance
